// Checks that the manifests in examples/kubernetes match the types of the Kubernetes API, and that their pod
// behaves as docs/deploy/services.md describes, as far as that can be tested without a kubelet.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { LAUNCHER, REPOSITORY } from '../support/processes/command.js';
import { installed } from '../support/programs/installed.js';
import { NO_COPY, onCopy } from '../support/programs/machine.js';
import { MANIFESTS, POD_FUNCTIONS } from '../support/programs/pod.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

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
  const faults = typeErrorsOf((json) =>
    json
      .replace('"fsGroup"', '"fsGrup"')
      .replace('"replicas":1', '"replicas":"1"')
      .replace('"name":"daemon",', ''),
  );
  for (const fault of [/fsGrup.* does not exist/, /not assignable to type 'number'/, /'name'+ is missing/])
    assert.match(faults, fault);
});

test('the pod waits for confirmation that it is new, then starts, reloads, and restarts after a kill', {
  skip: NO_COPY,
}, async () => {
  const page = readFileSync(join(REPOSITORY, 'docs/deploy/services.md'), 'utf8').split('## Kubernetes')[1]!;
  const [create, isNew, commands, reload] = [...page.matchAll(/^```sh\n(.*?)^```/gms)].map(
    ([, text]) => text,
  );
  const script = `
    ln -s ${LAUNCHER} /usr/local/bin/ecdsa-mpc
    printf '127.0.0.1 localhost\\n127.0.0.5 mpc-a.example.org\\n' >/etc/hosts
    ${POD_FUNCTIONS}
    trap 'cat /run/pod/log' EXIT
    wait_for() { for _ in $(seq 600); do if "$@" >/dev/null 2>&1; then return; fi; kill -0 $CONTAINER; sleep 0.2; done; "$@"; exit 1; }
    mkdir /srv/parties; cd /srv/parties
    export ECDSA_MPC_PASSPHRASE_FILE=$PWD/passphrase
    ecdsa-mpc init --self alice --passphrase-file passphrase --parties alice=mpc-a.example.org:8001,bob=127.0.0.6:8002
    ecdsa-mpc init --self bob
    ecdsa-mpc certs
    ecdsa-mpc backup keygen --type p256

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

    sed -i 's/"policy"/"manual"/' /run/pod/configmap-*/settings.json
    project
    ${reload}
    is_manual() { mpc status --json | grep '"approval":"manual"'; }
    wait_for is_manual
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
    kill -TERM $(first_process); wait $CONTAINER`;
  const { status, stdout, stderr } = await onCopy(script, folder).ended;
  assert.equal(status, 0, stdout + stderr);
  assert.equal(stdout.match(/^step: /gm)?.length, 3);
  assert.match(stdout, /^ann makes a passkey here: http:\/\/localhost:9001\/#/m);
  assert.match(stdout, /will be backed up in \/var\/lib\/ecdsa-mpc\/backups/);
  assert.match(stdout, /settings.json is in a read-only folder/);
  // The script also starts the daemon once without the init container `prepare`. The daemon then refuses to
  // start, because fsGroup has made its state folder accessible to the group.
  assert.match(stdout, /alice is open to other users/);
});
