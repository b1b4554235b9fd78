#!/usr/bin/env bash
# `make trial`: lets one person try out how people approve what is signed. Four daemons with their consoles run on this
# machine, in a folder of their own, until Ctrl-C. The script prints the commands that it runs: on real machines people type
# the same, as docs/approvals.md says.
set -euo pipefail
umask 077

program=$(cd "$(dirname "$0")" && pwd)/ecdsa-mpc.js
parties='alice bob charlie dave'
folder=$(mktemp -d "${TMPDIR:-/tmp}/ecdsa-mpc-trial.XXXXXX")
cd "$folder"

end() {
  trap - EXIT
  trap '' INT TERM HUP
  printf '\nEnding, and deleting %s\n' "$folder"
  # shellcheck disable=SC2046 # each process is a word
  kill $(jobs -p) 2>/dev/null || true
  wait
  rm -r "$folder"
}
trap end EXIT
trap 'exit 130' INT TERM HUP

# In the background, since a trap waits for the end of a command in the foreground.
mpc() { node "$program" "$@" & wait $!; }
# Prints a command, and runs it. What it prints is shown if it fails.
run() {
  echo "  ecdsa-mpc $*"
  mpc "$@" >log 2>&1 || { cat log >&2; exit 1; }
}

echo 'Making four parties, each with a folder, a TLS key and settings:'
head -c 24 /dev/urandom | base64 >passphrase
export ECDSA_MPC_PASSPHRASE_FILE=$folder/passphrase
for party in $parties; do run init --self "$party"; done
run certs

echo 'Making a key, while somebody sits at each machine:'
makers=()
for party in $parties; do
  echo "  ecdsa-mpc keygen --name treasury --curve secp256k1 --kinds ethereum,text --self $party"
  node "$program" keygen --name treasury --curve secp256k1 --kinds ethereum,text --self "$party" >"$party.log" 2>&1 &
  makers+=($!)
done
for maker in "${makers[@]}"; do wait "$maker" || { cat ./*.log >&2; exit 1; }; done

echo 'Starting the daemons. From now on, people approve what happens:'
for party in $parties; do
  sed 's/"manual"/"policy"/' "state/$party/settings.json" >settings
  mv settings "state/$party/settings.json"
  echo "  ecdsa-mpc serve --self $party"
  node "$program" serve --self "$party" >"$party.log" 2>&1 &
  until grep -q Serving "$party.log"; do
    kill -0 $! 2>/dev/null || { cat "$party.log" >&2; exit 1; }
    sleep 0.2
  done
done

echo 'Saying who approves what. The draft demands two people, and here is only one:'
run approvals init approvals.json
sed 's/"approvals": 2/"approvals": 1/' approvals.json >for-one.json
for party in $parties; do run approvals install for-one.json --self "$party"; done

link() { node "$program" console --self "$1"; }
cat <<END

Your turn:
1. Open the console of alice, and make a passkey for yourself, on this device, a phone or a security key:
     $(link alice)
2. Confirm it at the console of bob:
     $(link bob)

END
until node "$program" approvals show --self charlie --json | grep -q '"confirmedAt":\["'; do sleep 1; done

echo 'All parties know your passkey. Putting you into the approval policy:'
run approvals init with-you.json --self alice
for party in $parties; do run approvals install with-you.json --self "$party"; done

# 0.25 ETH to 0x3535353535353535353535353535353535353535, as a wallet program writes it.
printf '\x02\xf0\x01\x07\x84\x3b\x9a\xca\x00\x85\x06\xfc\x23\xac\x00\x82\x52\x08\x94' >payment
printf '55555555555555555555' >>payment
printf '\x88\x03\x78\x2d\xac\xe9\xd9\x00\x00\x80\xc0' >>payment
echo 'Asking for a signature:'
echo '  ecdsa-mpc sign --self alice --kind ethereum --message-file payment --format ethereum'
printf '\n3. A payment waits for you at each console. Look at it, and approve it.\n\n'
mpc sign --self alice --kind ethereum --message-file payment --format ethereum

cat <<END

The four parties have signed what you have approved, and nobody holds the key. Look around in the consoles, or ask for more in
another terminal:
  cd $folder
  node $program sign --self alice --kind text --message 'hello'
Ctrl-C ends the trial.
END
wait
