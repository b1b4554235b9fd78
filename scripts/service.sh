#!/usr/bin/env bash
# Has systemd run the daemon of a party, now and after each start of the machine: `sudo service.sh alice`, after `ecdsa-mpc init`.
# From then on systemd keeps the party's passphrase, sealed to this machine. The script asks for the operator's own copy of the
# passphrase, or reads it from `--copy FILE`, and shreds the passphrase file only if the two are equal.
set -euo pipefail
# A trace would print the passphrase.
set +x

fail() {
  echo "$1" >&2
  exit 1
}

party=${1:?name the party, such as alice}
[[ $party != -* && ($# = 1 || ($# = 3 && $2 = --copy && -n $3)) ]] || fail 'usage: service.sh PARTY [--copy FILE]'
copy=${3:-}
PATH=$PATH:/usr/local/bin
home=/var/lib/ecdsa-mpc
passphrase=$home/passphrase
sealed=/etc/credstore.encrypted/ecdsa-mpc-$party
unit=$(dirname "$(realpath "$0")")/ecdsa-mpc@.service

# Root touches no file of the party's user, who could have put a link to another file there.
as_user() { runuser --user ecdsa-mpc -- "$@"; }
unseal() { systemd-creds decrypt --name=ecdsa-mpc-passphrase "$1" -; }
# The passphrase is kept in Base64, because a variable would drop zero bytes and last newlines.
plain() { printf %s "$encoded" | base64 -d; }
# The daemon ignores the last line end of a passphrase, so a copy may differ in that.
trimmed() { LC_ALL=C sed -z '$ s/\r\?\n$//'; }
is_passphrase() { trimmed | cmp -s - <(plain | trimmed); }

# Seals the passphrase to the PCRs $1, and tests the result.
seal() {
  plain | systemd-creds encrypt --name=ecdsa-mpc-passphrase --tpm2-pcrs="$1" - "$sealed.new" &&
    unseal "$sealed.new" | cmp -s - <(plain)
}

# Succeeds if the operator shows a copy of the passphrase.
has_copy() {
  local typed
  if [[ -n $copy ]]; then
    is_passphrase <"$copy"
    return
  fi
  [[ -t 0 ]] || return 1
  echo "Keep a copy of the passphrase away from this machine, such as in a password manager. To see it: $show" >&2
  # The time limit lets a deployment tool go on, if it runs this script on a terminal.
  while IFS= read -r -s -t 120 -p 'Paste your copy, or press Enter to do this later: ' typed && [[ -n $typed ]]; do
    echo >&2
    printf %s "$typed" | is_passphrase && return
    echo 'That is not the passphrase.' >&2
  done
  echo >&2
  return 1
}

if [[ -n $copy ]]; then
  [[ -r $copy && ! -d $copy ]] || fail 'the file after --copy cannot be read'
  [[ ! $copy -ef $passphrase ]] || fail "$passphrase will be shredded, so it is no copy"
fi

backup=none
if as_user test -e "$passphrase"; then
  has_file=true
  show="sudo -u ecdsa-mpc cat $passphrase"
  trap 'rm -f "$sealed.new"; echo "$passphrase was not sealed, and stays where it is" >&2' EXIT
  if as_user test -e "$home/state"; then
    (cd / && as_user ecdsa-mpc passphrase check --self "$party" --config "$home/cluster.json" --passphrase-file "$passphrase")
  else
    # A drop-in may name a state folder elsewhere. The passphrase cannot be tested then, so an earlier one is kept.
    backup=numbered
  fi
  encoded=$(as_user cat "$passphrase" | base64)
elif [[ -e $sealed ]]; then
  # The credential may be bound to PCR 7, so it is sealed anew.
  has_file=false
  show="sudo systemd-creds decrypt --name=ecdsa-mpc-passphrase $sealed -"
  encoded=$(unseal "$sealed" | base64) ||
    fail "this machine cannot unseal $sealed: put your copy of the passphrase into $passphrase, and run this script again. Without a copy, recover $party from its backups"
  trap 'rm -f "$sealed.new"; echo "$sealed was not sealed anew, and stays as it is" >&2' EXIT
else
  fail "$passphrase does not exist: put the passphrase of $party there"
fi
mkdir -p -m 700 "$(dirname "$sealed")"
# By default systemd binds a credential to PCR 7 of the TPM, which every update of Secure Boot changes. So bind it to no PCR.
# systemd 252 cannot open such a credential. There, bind it to PCR 23, into which neither firmware nor systemd measures anything.
seal '' 2>/dev/null || SYSTEMD_LOG_LEVEL=err seal 23
sync "$sealed.new"
mv --backup=$backup "$sealed.new" "$sealed"
sync -f "$sealed"
trap - EXIT

systemctl link "$unit"
systemctl enable "ecdsa-mpc@$party"
systemctl restart "ecdsa-mpc@$party"
log="journalctl -u ecdsa-mpc@$party"
# In a chroot, as when an image is built, systemctl starts nothing and prints no state.
if [[ -z $(systemctl is-active "ecdsa-mpc@$party" 2>/dev/null) ]]; then
  echo "systemd is not running here, so the daemon of $party starts with the machine."
# `restart` succeeds as soon as the process exists. `reload` waits for the daemon's answer, and has the options of the unit and its drop-ins.
# That answer may come from a daemon that was started by hand. The service then soon fails, because the state folder is locked.
elif systemctl reload "ecdsa-mpc@$party" && sleep 3 && systemctl is-active --quiet "ecdsa-mpc@$party"; then
  echo "The daemon of $party runs. What it says: $log"
else
  fail "the daemon of $party has not started. See why with \`$log\`, and then run this script again"
fi

if has_copy; then
  if $has_file; then as_user shred -u "$passphrase"; fi
  echo 'Your copy of the passphrase is correct. This machine keeps only the sealed one.'
  exit
fi
if $has_file; then echo "warning: $passphrase is not shredded, so whoever copies this disk can read the shares" >&2; fi
[[ -z $copy ]] || fail "$copy does not hold the passphrase of $party"
cat >&2 <<END
warning: no copy of the passphrase was checked, and the sealed one is lost with this machine's TPM or system disk.
  1. Show it, and store it away from this machine: $show
  2. Run this script again on a terminal, or with --copy FILE.
END
