#!/bin/sh
# Installs the packages of examples/wallet, with this clone as its ecdsa-mpc.
cd "$(dirname "$0")/../examples/wallet" || exit
cmp -s package-lock.json node_modules/.stamp && exit
echo "ecdsa-mpc: installing Vite, viem and ws in $PWD" >&2
npm ci --ignore-scripts --include=optional --bin-links --global=false --no-audit --no-fund --loglevel=error >&2 &&
  ln -s ../../.. node_modules/ecdsa-mpc && cp package-lock.json node_modules/.stamp
