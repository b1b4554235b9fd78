// Checks that the manifests in examples/kubernetes match the types of the Kubernetes API, and that their pod
// behaves as docs/deploy/services.md describes, as far as that can be tested without a kubelet.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { LAUNCHER } from '../support/processes/command.js';
import { installed } from '../support/programs/installed.js';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
import { MANIFESTS, POD_FUNCTIONS } from '../support/programs/pod.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { TORTURE } from '../support/torture.js';

const { folder, remove } = temporaryFolder();
after(remove);

const VERSIONS = {
  ConfigMap: 'v1',
  Service: 'v1',
  NetworkPolicy: 'networking.k8s.io/v1',
  StatefulSet: 'apps/v1',
};

test('the manifests have no unknown or missing fields, and all values have the right types', () => {
  const models = join(installed('kubernetes'), 'node_modules/@kubernetes/client-node/dist/gen/models');
  /** Applies `edit` to the manifests, type-checks them, and returns the compiler's errors. */
  const typeErrorsOf = (edit = (json: string): string => json): string => {
    const lines = MANIFESTS.map(
      (manifest, index) =>
        `export const m${index}: import('${models}/V1${manifest.kind}.js').V1${manifest.kind} = ${edit(JSON.stringify(manifest))};`,
    );
    writeFileSync(join(folder, 'manifests.mts'), lines.join('\n'));
    const args = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext', 'manifests.mts'];
    const { status, stdout, stderr } = spawnSync(join(REPOSITORY, 'node_modules/.bin/tsc'), args, {
      cwd: folder,
      encoding: 'utf8',
    });
    return status === 0 ? '' : `${status} ${stdout}${stderr}`;
  };
  assert.equal(typeErrorsOf(), '');
  for (const { kind, apiVersion } of MANIFESTS)
    assert.equal(apiVersion, VERSIONS[kind as keyof typeof VERSIONS]);
  if (!TORTURE) return;
  const faults = typeErrorsOf((json) =>
    json
      .replace('"fsGroup"', '"fsGrup"')
      .replace('"replicas":1', '"replicas":"1"')
      .replace('"name":"daemon",', ''),
  );
  for (const fault of [/fsGrup.* does not exist/, /not assignable to type 'number'/, /'name'+ is missing/])
    assert.match(faults, fault);
});

test('the pod waits for confirmation that it is new, starts, reloads, restarts, renews and recovers', {
  skip: (!TORTURE && 'only in the long form') || NO_COPY,
}, async () => {
  const page = readFileSync(join(REPOSITORY, 'docs/deploy/services.md'), 'utf8').split('## Kubernetes')[1]!;
  const [functions, create, isNew, commands, reload, copy, request, renew, install, moveIn] = [
    ...page.matchAll(/^```sh\n(.*?)^```/gms),
  ].map(([, text]) => text);
  const script = `
    ln -s ${LAUNCHER} /usr/local/bin/ecdsa-mpc
    printf '127.0.0.1 localhost\\n127.0.0.5 mpc-a.example.org\\n' >/etc/hosts
    ${POD_FUNCTIONS}
    trap 'cat /run/pod/log' EXIT
    wait_for() { for _ in $(seq 300); do if "$@" >/dev/null 2>&1; then return; fi; kill -0 $CONTAINER; sleep 1; done; "$@"; exit 1; }
    mkdir /srv/parties; cd /srv/parties
    export ECDSA_MPC_PASSPHRASE_FILE=$PWD/passphrase
    ecdsa-mpc init --self alice --passphrase-file passphrase --parties alice=mpc-a.example.org:8001,bob=127.0.0.6:8002
    ecdsa-mpc init --self bob --no-backup
    ecdsa-mpc certs
    ecdsa-mpc backup keygen --type p256
    mkdir /srv/safe; mv recovery.key.pem /srv/safe

    ${functions}
    ${create}
    wait_for grep 'There is no state folder' /run/pod/log
    test -z "$(ls /run/pod/state)"
    ${isNew}
    wait $CONTAINER
    start_daemon
    wait_for startupProbe
    livenessProbe
    readinessProbe
    echo 'step: ready without a peer'
    if in_daemon touch /tmp/file; then exit 1; fi

    ecdsa-mpc serve --self bob >/dev/null &
    ${commands}
    mpc backup setup recovery.pub.pem --folder /var/lib/ecdsa-mpc/other 2>&1 || true
    is_linked() { mpc status --json | grep '"up":true'; }
    wait_for is_linked
    mpc approvals setup ann bea --timeout 1s || true

    sed -i 's/"policy"/"auto"/' /run/pod/configmap-*/settings.json
    project
    ${reload}
    mpc status --json | grep '"approval":"auto"'
    echo 'step: reloaded'

    grep '"pid":1,"host":"alice-0"' /run/pod/state/alice/lock.*
    kill -KILL $(first_process); wait $CONTAINER || true
    open_to_group
    start_daemon
    if wait $CONTAINER; then exit 1; fi
    start_prepare; wait $CONTAINER
    start_daemon
    wait_for startupProbe
    wait_for is_linked
    echo 'step: back after a kill'

    at_ca() { (cd /srv/parties; "$@"); }
    mkdir /srv/renewal; cd /srv/renewal
    ${request}
    at_ca ecdsa-mpc certs sign $PWD/certs/alice.csr --days 30
    cp ../parties/certs/alice-cert.pem .
    ${renew}
    project
    ${reload}
    expires=$(date -u +%F -d "$(openssl x509 -in alice-cert.pem -noout -enddate | cut -d = -f 2)")
    mpc status | grep "^Certificate: *until $expires"
    echo 'step: renewed'

    at_ca ecdsa-mpc keygen --self bob --name notes --kinds text
    wait_for sh -c 'ls /run/pod/state/backups/*.manifest /run/pod/state/backups/alice.configuration'
    mkdir /srv/recovery; cd /srv/recovery
    kill -STOP $(first_process)
    ${copy}
    kill -KILL $(first_process); wait $CONTAINER || true
    rm -r /run/pod/state/* /run/pod/secret-* /run/pod/configmap-*
    ecdsa-mpc backup recover backups --recovery-key ../safe/recovery.key.pem --self alice --passphrase-file passphrase --yes
    at_ca ecdsa-mpc certs sign $PWD/certs/alice.csr
    at_ca ecdsa-mpc certs install bob.bundle --reload
    cp ../parties/alice.bundle .
    ${install}
    sed -i 's/"policy"/"auto"/' /run/pod/configmap-*/settings.json
    project
    ${moveIn}
    wait $CONTAINER
    start_daemon
    wait_for startupProbe
    is_recovered() { is_linked | grep -v '"recovery":'; }
    wait_for is_recovered
    at_ca ecdsa-mpc sign --self bob --message again
    wait_for sh -c 'ls /run/pod/state/backups/*.manifest'
    echo 'step: recovered'
    kill -TERM $(first_process); wait $CONTAINER`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.equal(stdout.match(/^step: /gm)?.length, 5);
  assert.match(stdout, /^ann makes a passkey here: http:\/\/localhost:9001\/#/m);
  assert.match(stdout, /will be backed up in \/var\/lib\/ecdsa-mpc\/backups/);
  assert.match(stdout, /settings.json is in a read-only folder/);
  // The script also starts the daemon once without the init container `prepare`. The daemon then refuses to
  // start, because fsGroup has made its state folder accessible to the group.
  assert.match(stdout, /alice is open to other users/);
});
