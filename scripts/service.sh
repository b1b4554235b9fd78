#!/usr/bin/env bash
# Has systemd run the daemon of a party, now and after each start of the machine: `sudo service.sh alice`, after `ecdsa-mpc init`.
# From then on systemd keeps the party's passphrase, sealed to this machine.
set -euo pipefail

party=${1:?name the party, such as alice}
PATH=$PATH:/usr/local/bin
home=/var/lib/ecdsa-mpc
passphrase=$home/passphrase
sealed=/etc/credstore.encrypted/ecdsa-mpc-$party
unit=$(dirname "$(realpath "$0")")/ecdsa-mpc@.service

# Root touches no file of the party's user, who could have put a link to another file there.
as_user() { runuser --user ecdsa-mpc -- "$@"; }

if as_user test -e "$passphrase"; then
  trap 'rm -f "$sealed.new"; echo "$passphrase was not sealed, and stays where it is" >&2' EXIT
  # A drop-in may name a state folder elsewhere. The passphrase cannot be tested then, so an earlier one is kept.
  backup=numbered
  if as_user test -e "$home/state"; then
    (cd / && as_user ecdsa-mpc passphrase check --self "$party" --config "$home/cluster.json" --passphrase-file "$passphrase")
    backup=none
  fi
  mkdir -p -m 700 "$(dirname "$sealed")"
  # The bytes pass through no variable, which would drop zero bytes and last newlines.
  as_user cat "$passphrase" | systemd-creds encrypt --name=ecdsa-mpc-passphrase - "$sealed.new"
  systemd-creds decrypt --name=ecdsa-mpc-passphrase "$sealed.new" - | as_user cmp -s - "$passphrase"
  sync "$sealed.new"
  mv --backup=$backup "$sealed.new" "$sealed"
  sync -f "$sealed"
  trap - EXIT
  as_user shred -u "$passphrase"
elif [[ ! -e $sealed ]]; then
  echo "$passphrase does not exist: put the passphrase of $party there" >&2
  exit 1
fi
systemctl link "$unit"
systemctl enable "ecdsa-mpc@$party"
systemctl restart "ecdsa-mpc@$party"
echo "The daemon of $party runs. What it says: journalctl -u ecdsa-mpc@$party"
