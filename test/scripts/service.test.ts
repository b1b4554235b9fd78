// scripts/service.sh runs as root, and reads a folder that belongs to the party's user.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { REPOSITORY } from '../support/processes/command.js';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

test('each party keeps its own passphrase, and root follows no link of their user', {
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
    ! ${service} carol

    cp /etc/shadow /root/before
    as_user ln -s /etc/shadow passphrase
    ! ${service} dave
    cmp /etc/shadow /root/before
    [ ! -e /etc/credstore.encrypted/ecdsa-mpc-dave ]
    echo sound`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.match(stderr, /passphrase does not exist: put the passphrase of carol there/);
  assert.match(stdout, /^sound$/m);
});
