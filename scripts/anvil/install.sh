#!/bin/sh
# Installs Foundry's anvil into node_modules beside this file, for `make trial`. It has its own lock file, so
# that it is no dependency of ecdsa-mpc.
cd "$(dirname "$0")" || exit
# npm succeeds without an optional package that it cannot fetch, so the stamp alone proves nothing.
[ -x node_modules/.bin/anvil ] && cmp -s package-lock.json node_modules/.stamp && exit
echo "ecdsa-mpc: installing anvil, a local Ethereum node, in $PWD" >&2
# Without retries, a machine without network gets on to the trial at once.
npm ci --ignore-scripts --include=optional --bin-links --global=false --fetch-retries=0 \
  --no-audit --no-fund --loglevel=error >&2 && cp package-lock.json node_modules/.stamp
