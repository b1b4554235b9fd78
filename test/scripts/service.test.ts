// Tests scripts/service.sh, which runs as root but reads a folder that belongs to the party's unprivileged
// user.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { REPOSITORY } from '../support/processes/command.js';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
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
      ${service} $party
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
    mkdir /opt/checkout
    mount --bind ${REPOSITORY} /opt/checkout
    cp ${process.execPath} /opt/node-copy
    printf '#!/bin/sh\\nexec /opt/node-copy /opt/checkout/dist/cli/main.js "$@"' >/usr/local/bin/ecdsa-mpc
    chmod 755 /usr/local/bin/ecdsa-mpc /opt/node-copy
    give() { install -m 600 -o ecdsa-mpc "$1" passphrase; }
    is_sealed() { systemd-creds decrypt --name=ecdsa-mpc-passphrase /etc/credstore.encrypted/ecdsa-mpc-alice - | cmp - /root/binary; }
    is_refused() { if ${service} "$1"; then exit 1; fi; [ -s passphrase ]; is_sealed; }
    printf '\\xc3\\x28 zero \\x00 and newlines\\n\\n' >/root/binary
    give /root/binary
    as_user ecdsa-mpc init --self alice --passphrase-file passphrase
    ${service} alice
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
  assert.match(stdout, /^sound$/m);
});
