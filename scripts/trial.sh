#!/usr/bin/env bash
# `make trial`: lets one person try out how people approve what is signed. Four daemons with their consoles run on this
# machine, in a folder of their own, until Ctrl-C. The script prints the commands that it runs: on real machines people type
# the same, as docs/approvals/approvers.md says.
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

echo 'Saying who approves what. A real team demands two people, and here is only one:'
acme=3535353535353535353535353535353535353535
hosting=4242424242424242424242424242424242424242
stranger=6666666666666666666666666666666666666666
cat >first.json <<END
{
  "version": 1,
  "previous": null,
  "rpId": "localhost",
  "consoles": {
    "alice": "http://localhost:9001", "bob": "http://localhost:9002",
    "charlie": "http://localhost:9003", "dave": "http://localhost:9004"
  },
  "people": {},
  "lists": {
    "suppliers": [{ "address": "0x$acme", "name": "Acme Ltd" }, { "address": "0x$hosting", "name": "Example Hosting" }]
  },
  "tokens": [{ "chain": 1, "address": "0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48", "symbol": "USDC", "decimals": 6 }],
  "rules": [
    { "name": "small payments", "operation": "sign", "key": "treasury", "chain": 1, "asset": "ETH", "function": "transfer",
      "to": "@suppliers", "amount": "0.1", "perDay": "0.5", "feesPerDay": "0.01", "approvals": 0 },
    { "name": "large payments", "operation": "sign", "key": "treasury", "chain": 1, "asset": "ETH", "function": "transfer",
      "to": "@suppliers", "perDay": "2", "fee": "0.005", "approvals": 1 },
    { "name": "texts", "operation": "sign", "kind": "text", "approvals": 1 },
    { "name": "new keys", "operation": "keygen", "approvals": 0 },
    { "name": "changes of this file", "operation": "approvals", "approvals": 1 }
  ]
}
END
for party in $parties; do run approvals install first.json --self "$party"; done

# Writes a payment of ETH to the file payment-NONCE, as a wallet program does: its nonce, the payee, and the amount in wei, at least 2^56.
payment() {
  local hex
  hex=$(printf '02f001%02x843b9aca008506fc23ac0082520894%s88%016x80c0' "$1" "$2" "$3")
  # shellcheck disable=SC2001 # a substitution of the shell cannot repeat its match
  printf '%b' "$(sed 's/../\\x&/g' <<<"$hex")" >"payment-$1"
}
# Asks for a payment: the party that asks, the note, and the arguments of `payment`.
pay() {
  payment "${@:3}"
  mpc sign --self "$1" --key treasury --kind ethereum --message-file "payment-$3" --format ethereum --note "$2"
}
# Gives the consoles something to show. The rules allow four of the payments, and reject the one to a stranger.
earlier_work() {
  trap 'kill $(jobs -p) 2>/dev/null; wait; exit' TERM
  pay alice 'Invoice 1041' 1 $acme 80000000000000000
  pay bob 'Servers, last month' 2 $hosting 95000000000000000
  if pay charlie 'Urgent: new bank details' 3 $stranger 90000000000000000; then return 1; fi
  pay alice 'Invoice 1042' 3 $acme 75000000000000000
  pay bob 'Servers, this month' 4 $hosting 100000000000000000
  mpc keygen --self alice --name savings --curve secp256k1 --kinds bitcoin
  mpc keygen --self alice --name releases --kinds text
}
echo 'Meanwhile the parties ask for five payments that need no person, and make two more keys.'
earlier_work >earlier.log 2>&1 &
earlier=$!

link() { node "$program" console --self "$1"; }
cat <<END

Your turn:
1. Open the console of alice. Under "People and rules", make a passkey for yourself, on this device, a phone or a security key:
     $(link alice)
2. Confirm it at the console of bob:
     $(link bob)

END
until node "$program" approvals show --self charlie --json | grep -q '"confirmedAt":\["'; do sleep 1; done

echo 'All parties know your passkey. Putting you into the approval policy:'
run approvals init with-you.json --self alice
for party in $parties; do run approvals install with-you.json --self "$party"; done

echo 'Asking for a signature:'
echo "  ecdsa-mpc sign --self alice --key treasury --kind ethereum --message-file payment-5 --format ethereum --note 'Invoice 1043'"
printf '\n3. A payment waits for you at each console. Look at it, and approve it.\n\n'
pay alice 'Invoice 1043' 5 $acme 250000000000000000
wait $earlier || { cat earlier.log >&2; exit 1; }

cat <<END

The four parties have signed what you have approved, and nobody holds the key.
4. Sign in at http://localhost:9003 with your name and passkey. Look at the history and the keys. Under "People and rules", see
   what is left of each limit, and add a payee.
Or ask for more in another terminal:
  cd $folder
  node $program sign --self alice --key releases --kind text --message 'hello'
Ctrl-C ends the trial.
END
wait
