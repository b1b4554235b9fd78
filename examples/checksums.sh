#!/bin/sh
# Signs files of any size by the list of their checksums, and verifies them as their users will:
#   examples/checksums.sh PARTY KEY FILE...
# The key signs `text`, so its approvers read each name and digest. The command `ecdsa-mpc` must be in the PATH.
# SHA256SUMS, SHA256SUMS.sig and release.pem are replaced at the end, when all is verified. An earlier failure leaves them as they are.
set -eu
fail() { echo "$1" >&2; exit 2; }
[ $# -ge 3 ] || fail 'usage: checksums.sh PARTY KEY FILE...'
party=$1 key=$2
shift 2
for made in SHA256SUMS SHA256SUMS.sig release.pem; do
  [ ! -d $made ] || fail "$made is a folder: move it away"
done
for file; do
  if [ "$file" -ef SHA256SUMS ] || [ "$file" -ef SHA256SUMS.sig ]; then fail "$file will be replaced: leave it out of the files"; fi
done
new=$(mktemp -d .checksums.XXXXXX)
trap 'rm -rf "$new"' EXIT
trap 'exit 130' HUP INT TERM

sha256sum -- "$@" >"$new/SHA256SUMS"
ecdsa-mpc keys export-public "$key" --self "$party" --out "$new/release.pem"
[ ! -e release.pem ] || cmp -s release.pem "$new/release.pem" || fail "release.pem is not the public key of $key: move it away, or name its key"
ecdsa-mpc sign --self "$party" --key "$key" --kind text --message-file "$new/SHA256SUMS" --out "$new/SHA256SUMS.sig"

# Publish SHA256SUMS and SHA256SUMS.sig beside the files. Users need release.pem from a place that they trust, and one of two programs.
openssl dgst -sha256 -verify "$new/release.pem" -signature "$new/SHA256SUMS.sig" "$new/SHA256SUMS"
if command -v cosign >/dev/null; then
  cosign verify-blob --key "$new/release.pem" --signature "$new/SHA256SUMS.sig" --insecure-ignore-tlog "$new/SHA256SUMS"
fi
sha256sum --check "$new/SHA256SUMS"
mv -f "$new"/* .
echo 'made SHA256SUMS, SHA256SUMS.sig and release.pem'
