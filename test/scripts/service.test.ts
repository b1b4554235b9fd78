// Tests scripts/service.sh, which runs as root but reads a folder that belongs to the party's unprivileged
// user.
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

test("seals each party's passphrase, verifies it before shredding its file, and follows no link as root", {
  skip: NO_COPY || (!existsSync('/usr/bin/systemd-creds') && 'systemd is not installed'),
}, async () => {
  const service = join(REPOSITORY, 'scripts', 'service.sh');
  const script = `
    export SYSTEMD_OFFLINE=1
    useradd --system --user-group --create-home --home-dir /var/lib/ecdsa-mpc ecdsa-mpc
    cd /var/lib/ecdsa-mpc
    as_user() { runuser --user ecdsa-mpc -- "$@"; }
    for party in alice bob; do
      echo "of $party" | as_user tee passphrase
      ${service} $party --copy <(printf "of $party")
      [ ! -e passphrase ]
    done
    for party in alice bob; do
      systemd-creds decrypt --name=ecdsa-mpc-passphrase /etc/credstore.encrypted/ecdsa-mpc-$party - | grep -x "of $party"
    done
    if ${service} carol; then exit 1; fi

    cp /etc/shadow /root/before
    as_user ln -s /etc/shadow passphrase
    if ${service} dave; then exit 1; fi
    cmp /etc/shadow /root/before
    [ ! -e /etc/credstore.encrypted/ecdsa-mpc-dave ]
    rm passphrase

    # The user of the party may be unable to enter the folders above the checkout and Node.js.
    rm -f /usr/local/bin/ecdsa-mpc
    mkdir /opt/checkout /opt/node-prefix
    mount --bind ${REPOSITORY} /opt/checkout
    # Some builds of Node.js load libraries from beside their folder.
    mount --bind ${join(process.execPath, '../..')} /opt/node-prefix
    printf '#!/bin/sh\\nexec /opt/node-prefix/bin/node /opt/checkout/dist/apps/cli/main.js "$@"' >/usr/local/bin/ecdsa-mpc
    chmod 755 /usr/local/bin/ecdsa-mpc
    give() { install -m 600 -o ecdsa-mpc "$1" passphrase; }
    is_sealed() { systemd-creds decrypt --name=ecdsa-mpc-passphrase /etc/credstore.encrypted/ecdsa-mpc-alice - | cmp - /root/binary; }
    is_refused() { if ${service} "$1"; then exit 1; fi; [ -s passphrase ]; is_sealed; }
    printf '\\xc3\\x28 zero \\x00 and newlines\\n\\n' >/root/binary
    give /root/binary
    as_user ecdsa-mpc init --self alice --passphrase-file passphrase
    # The file stays until the operator has shown a copy.
    ${service} alice </dev/null
    for wrong in /etc/hostname passphrase /root/missing; do
      if ${service} alice --copy $wrong; then exit 1; fi
    done
    cmp passphrase /root/binary
    ${service} alice --copy /root/binary
    [ ! -e passphrase ]
    is_sealed

    echo 'another passphrase' >/root/other
    give /root/other
    is_refused alice
    give /root/binary
    is_refused alcie
    mkdir /opt/garbling
    printf '#!/bin/sh\\nif [ $1 = encrypt ]; then tr z Z; fi | /usr/bin/systemd-creds "$@"' >/opt/garbling/systemd-creds
    chmod 755 /opt/garbling/systemd-creds
    PATH=/opt/garbling:$PATH is_refused alice
    echo sound`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.match(stderr, /passphrase does not exist: put the passphrase of carol there/);
  assert.match(stderr, /passphrase is not shredded.*\nwarning: no copy of the passphrase was checked/);
  assert.match(stdout, /^sound$/m);
});

/** Stands in for systemd, whose `restart` succeeds even if the daemon exits at once. */
const SYSTEMCTL = `#!/bin/sh
case $1 in
  reload) exit $RELOAD_STATUS ;;
  is-active) [ $2 = --quiet ] || echo $UNIT_STATE; [ $UNIT_STATE = active ] ;;
esac
`;

test('says that the daemon runs, and shreds the passphrase, only if the service has answered', {
  skip: NO_COPY || (!existsSync('/usr/bin/systemd-creds') && 'systemd is not installed'),
}, async () => {
  const service = `${join(REPOSITORY, 'scripts', 'service.sh')} alice --copy <(echo secret)`;
  writeFileSync(join(folder, 'systemctl'), SYSTEMCTL);
  const script = `
    export PATH=/opt/systemd:$PATH
    useradd --system --user-group --create-home --home-dir /var/lib/ecdsa-mpc ecdsa-mpc
    cd /var/lib/ecdsa-mpc
    install -D ${join(folder, 'systemctl')} /opt/systemd/systemctl
    echo secret | install -m 600 -o ecdsa-mpc /dev/stdin passphrase
    if RELOAD_STATUS=1 UNIT_STATE=active ${service}; then exit 1; fi
    if RELOAD_STATUS=0 UNIT_STATE=activating ${service}; then exit 1; fi
    [ -s passphrase ]
    echo repaired
    RELOAD_STATUS=0 UNIT_STATE=active ${service}
    [ ! -e passphrase ]`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /^repaired\nThe daemon of alice runs/);
  assert.equal(stderr.match(/has not started.*journalctl -u ecdsa-mpc@alice/g)?.length, 2);
});

/**
 * Runs `systemd-creds` with an emulated TPM. The emulator has no resource manager that would free sessions,
 * so it boots for each call. As firmware does, the script then extends PCR 7 with the state of Secure Boot.
 */
const WITH_TPM = `#!/bin/bash
input=$(if [ $1 = encrypt ]; then base64; fi)
swtpm socket --tpm2 --tpmstate dir=/opt/tpm --flags not-need-init,startup-clear \\
  --server type=tcp,port=2321,bindaddr=127.0.0.1 --ctrl type=tcp,port=2322,bindaddr=127.0.0.1 </dev/null &>/dev/null &
tpm=$!
tell() { printf "$@" | basenc -d --base16 >&3 && head -c 10 <&3 >/dev/null; }
# Without TPM2_Shutdown, the TPM counts each boot as a guessed password, and soon locks.
trap 'tell 80010000000C000001450000 3<>/dev/tcp/127.0.0.1/2321; kill $tpm; wait $tpm' EXIT
until { true 3<>/dev/tcp/127.0.0.1/2321; } 2>/dev/null; do kill -0 $tpm || exit; sleep 0.05; done
tell 80020000004100000182000000070000000940000009000000000000000001000B%064d $(</opt/tpm/secure-boot) 3<>/dev/tcp/127.0.0.1/2321
base64 -d <<<$input | /usr/bin/systemd-creds --with-key=tpm2 --tpm2-device=swtpm:host=127.0.0.1,port=2321 "$@"
`;

test('a sealed passphrase survives a Secure Boot update, also one that was bound to PCR 7 at first', {
  skip:
    NO_COPY || (!['systemd-creds', 'swtpm'].every((name) => existsSync(`/usr/bin/${name}`)) && 'needs swtpm'),
}, async () => {
  const service = join(REPOSITORY, 'scripts', 'service.sh');
  writeFileSync(join(folder, 'systemd-creds'), WITH_TPM);
  const script = `
    export SYSTEMD_OFFLINE=1 PATH=/opt/tpm:$PATH
    useradd --system --user-group --create-home --home-dir /var/lib/ecdsa-mpc ecdsa-mpc
    cd /var/lib/ecdsa-mpc
    mkdir -p /opt/tpm /etc/credstore.encrypted
    install ${join(folder, 'systemd-creds')} /opt/tpm
    echo 11 >/opt/tpm/secure-boot
    opens() { systemd-creds decrypt --name=ecdsa-mpc-passphrase /etc/credstore.encrypted/ecdsa-mpc-$1 - | grep -x "of $1"; }
    for party in bob carol; do
      echo "of $party" | systemd-creds encrypt --name=ecdsa-mpc-passphrase --tpm2-pcrs=7 - /etc/credstore.encrypted/ecdsa-mpc-$party
    done
    ${service} bob </dev/null
    echo 'of alice' | install -m 600 -o ecdsa-mpc /dev/stdin passphrase
    printf 'wrong\nof alice\n' | script -qec '${service} alice' /dev/null
    [ ! -e passphrase ]

    echo 22 >/opt/tpm/secure-boot
    opens alice
    opens bob
    if ${service} carol; then exit 1; fi
    echo 'of carol' | install -m 600 -o ecdsa-mpc /dev/stdin passphrase
    ${service} carol --copy <(echo 'of carol')
    opens carol`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /That is not the passphrase/);
  assert.match(stderr, /cannot unseal \S+carol: put your copy of the passphrase into/);
});
