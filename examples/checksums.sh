#!/bin/sh
# Signs files of any size by the list of their checksums, and verifies them as their users will:
#   examples/checksums.sh PARTY KEY FILE...
# The key signs `text`, so its approvers read each name and digest. The command `ecdsa-mpc` must be in the PATH.
set -eu
party=$1 key=$2
shift 2
sha256sum -- "$@" >SHA256SUMS
ecdsa-mpc sign --self "$party" --key "$key" --kind text --message-file SHA256SUMS --out SHA256SUMS.sig
ecdsa-mpc keys export-public "$key" --self "$party" --out release.pem

# Publish SHA256SUMS and SHA256SUMS.sig beside the files. Users need release.pem from a place that they trust, and one of two programs.
openssl dgst -sha256 -verify release.pem -signature SHA256SUMS.sig SHA256SUMS
if command -v cosign >/dev/null; then
  cosign verify-blob --key release.pem --signature SHA256SUMS.sig --insecure-ignore-tlog SHA256SUMS
fi
sha256sum --check SHA256SUMS
