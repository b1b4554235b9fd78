/**
 * Follows the manual through the life of a cluster, with real daemons and a folder for each machine. On the
 * first day a key is frozen and an approver is suspended. After each procedure both must still hold, and the
 * other key must sign with the approvals of the first day's passkeys.
 *
 * The test belongs to the long form. LIFE=1 runs it with the shortcuts of the short form.
 */
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runCommand } from '#src/apps/endpoints/control/client.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import type { CommandName, CommandParams } from '#src/signer/api/schemas.js';
import { CONTROL_SOCKET } from '#src/signer/config/settings.js';
import { freePort, HOST } from '../signer/network/node.js';
import { PEOPLE } from '../support/approvals/approvals.js';
import { signedFreeze } from '../support/approvals/freezes.js';
import { assertSigned, resultIn } from '../support/daemons/daemon-processes.js';
import { command, type Ended, type Running, startCommand, unfolded } from '../support/processes/command.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

reuseProcesses();

type Person = keyof typeof PEOPLE;

const FOUNDERS = ['alice', 'bob', 'dave'];
const WAIT_SECONDS = 240;
const { folder: root, remove } = temporaryFolder();
const daemons = new Map<string, Running>();
after(async () => {
  await stop([...daemons.keys()], 'SIGKILL');
  remove();
});

const addresses: Record<string, string> = {};
const consoles: Record<string, string> = {};
for (const party of [...FOUNDERS, 'erin']) {
  addresses[party] = `${HOST}:${await freePort()}`;
  consoles[party] = `http://localhost:${await freePort()}`;
}

// Each party has a machine. The others are `ca`, `safe` for the recovery keys, and `copies` for the backups.

const at = (path: string): string => join(root, path);
const copy = (from: string, to: string): void => cpSync(at(from), at(to), { recursive: true });
const discard = (path: string): void => rmSync(at(path), { recursive: true });

const withoutNames = (text: string): string => text.replace(/\b(alice|bob|charlie|dave|erin)\b/g, 'NAME');
const MANUAL = withoutNames(
  [
    ...['deploy/production', 'deploy/tls', 'approvals/approvers'],
    ...['operate/incidents', 'operate/keys', 'operate/recovery', 'operate/resharing'],
  ]
    .map((page) => readFileSync(join(REPOSITORY, 'docs', `${page}.md`), 'utf8'))
    .join(''),
);

/** Asserts that the manual has the command `line` for some party, and returns its arguments. */
function fromManual(line: string): string[] {
  assert.ok(MANUAL.includes(withoutNames(line)), `the manual lacks: ${line}`);
  return line.split(' ');
}

function run(machine: string, args: readonly string[], input = ''): Promise<Ended> {
  mkdirSync(at(machine), { recursive: true });
  return command(args, { cwd: at(machine), input });
}

/**
 * Types a command of the manual, with `more` arguments, and returns its output. The command must succeed. A
 * question gets the answer yes.
 */
async function follow(machine: string, line: string, ...more: readonly string[]): Promise<string> {
  const args = [...fromManual(line), ...more].flatMap((arg) =>
    arg === 'certs/*.csr' ? filesIn(machine, /\.csr$/) : arg,
  );
  const { status, stdout, stderr } = await run(machine, args, 'yes\n');
  assert.equal(status, 0, `${line} at ${machine}:\n${stdout}${stderr}`);
  return stdout;
}

/** Returns the matching files in a machine's folder `certs`, relative to the machine. */
const filesIn = (machine: string, pattern: RegExp): string[] =>
  readdirSync(at(`${machine}/certs`)).flatMap((name) => (pattern.test(name) ? `certs/${name}` : []));

const call = <N extends CommandName>(party: string, name: N, params: CommandParams<N>) =>
  runCommand({ socket: at(`${party}/state/${party}/${CONTROL_SOCKET}`) }, name, params);

const eventually = <T>(look: () => Promise<T>, what: string) => until(look, what, WAIT_SECONDS);

async function serve(party: string, line = 'serve --passphrase-file passphrase', ...more: string[]) {
  const daemon = startCommand([...fromManual(line), ...more], { cwd: at(party), storedPrimes: true });
  daemons.set(party, daemon);
  await daemon.prints(/Serving/);
}

async function stop(parties: readonly string[], signal: NodeJS.Signals): Promise<void> {
  for (const party of parties) daemons.get(party)!.child.kill(signal);
  for (const party of parties) {
    const { status, stderr } = await daemons.get(party)!.ended;
    daemons.delete(party);
    if (signal === 'SIGTERM') assert.equal(status, 0, stderr);
  }
}

async function restart(parties: readonly string[]): Promise<void> {
  await stop([...daemons.keys()], 'SIGTERM');
  await Promise.all(parties.map((party) => serve(party)));
}

/** Waits until `party` is connected to exactly these peers. */
const linked = (party: string, peers: readonly string[]) =>
  eventually(async () => {
    const { links } = await call(party, 'status', {});
    return links.every(({ peer, up }) => up === peers.includes(peer));
  }, `${party} is connected to ${peers}`);

/** Waits until all daemons are connected to each other, and none has a `Recovery` line. */
async function ready(): Promise<void> {
  for (const party of daemons.keys()) {
    await linked(party, [...daemons.keys()]);
    await eventually(async () => !(await call(party, 'status', {})).recovery, `${party} has recovered`);
  }
}

/** Creates a party with a new recovery key. `more` names the parties, unless `cluster.json` is there. */
async function install(party: string, ...more: readonly string[]): Promise<void> {
  const key = `recovery-${party}`;
  if (!readdirSync(at('safe')).includes(`${key}.pub.pem`))
    await follow('safe', `backup keygen --type p256 --out ${key}`);
  copy(`safe/${key}.pub.pem`, `${party}/${key}.pub.pem`);
  const init = `init --self ${party} --passphrase-file passphrase --backup-to ${key}.pub.pem`;
  await follow(party, init, '--console', consoles[party]!, ...more);
}

/** Has the CA sign the CSRs of these parties, and returns the `Cluster` hash. */
async function signCsrs(parties: readonly string[], ...more: readonly string[]): Promise<string> {
  for (const party of parties) copy(`${party}/certs/${party}.csr`, `ca/certs/${party}.csr`);
  const files = parties.length > 1 ? '*' : parties[0];
  return /Cluster: +SHA-256 (\w{64})/.exec(await follow('ca', `certs sign certs/${files}.csr`, ...more))![1]!;
}

async function installBundles(parties: readonly string[], hash: string, ...more: readonly string[]) {
  for (const party of parties) {
    copy(`ca/${party}.bundle`, `${party}/${party}.bundle`);
    await follow(party, `certs install ${party}.bundle`, '--cluster', hash, ...more);
  }
}

/** Edits the parties of a machine's `cluster.json`, in the list and in the signing policy. */
function editParties(machine: string, change: (parties: { name: string }[]) => { name: string }[]): void {
  const path = at(`${machine}/cluster.json`);
  const file = JSON.parse(readFileSync(path, 'utf8'));
  const parties = change(file.parties);
  const policy = { ...file.policy, of: parties.map(({ name }) => name) };
  writeFileSync(path, JSON.stringify({ ...file, parties, policy }));
}

/** Kills the parties' daemons, and deletes everything on their machines but the backup folders. */
async function lose(parties: readonly string[]): Promise<void> {
  await stop(parties, 'SIGKILL');
  rmSync(at('copies'), { recursive: true, force: true });
  for (const party of parties) {
    copy(`${party}/backups/${party}`, `copies/${party}`);
    discard(party);
  }
}

async function recover(party: string, ...more: readonly string[]): Promise<void> {
  const key = `recovery-${party}.key.pem`;
  copy(`copies/${party}`, `${party}/backups`);
  copy(`safe/${key}`, `${party}/${key}`);
  const line = ['backup recover backups --recovery-key', key, '--self', party, ...more].join(' ');
  assert.match(await follow(party, line, '--passphrase-file', 'passphrase'), /Recovered 2 of 2 keys/);
  discard(`${party}/${key}`);
}

/** Returns what `person` signs with their passkey to approve `id` at the console of `party`. */
async function approvalAt(party: string, person: Person, id: string) {
  const { hash, people } = await call(party, 'approval-policy', {});
  const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy: hash! } as const;
  const liftings = people.find(({ name }) => name === person)?.liftings;
  return PEOPLE[person].approve(id, decided, { origin: consoles[party]! }, liftings);
}

/**
 * Approves the request of a running command at two consoles, the first of which is at the command's party.
 * The suspended cleo tries first at each of them.
 */
async function approved<T>(running: Promise<T>, first: string, second: string): Promise<T> {
  const approve = async (): Promise<T> => {
    const { id } = await eventually(
      async () => (await call(first, 'requests', {})).requests.find(({ state }) => state === 'waiting'),
      `a request waits at ${first}`,
    );
    const give = async (party: string, person: Person) =>
      call(party, 'give-approval', { id, approval: await approvalAt(party, person, id) });
    for (const [party, person] of [
      [first, 'ann'],
      [second, 'bea'],
    ] as const) {
      await eventually(() => call(party, 'explain', { id }).catch(() => undefined), `${party} has ${id}`);
      assert.equal((await give(party, 'cleo')).decision, 'waiting');
      const { given } = await call(party, 'explain', { id });
      assert.ok(!given.some((each) => each.person === 'cleo'), `cleo can approve at ${party}`);
      await give(party, person);
    }
    return running;
  };
  return (await Promise.all([running, approve()]))[0];
}

let treasury: string | undefined;
let signatures = 0;

/** Checks that these two parties sign under the public key of the first day. */
async function assertSigns(first: string, second: string): Promise<void> {
  const message = `signature-${++signatures}`;
  const args = `sign --key treasury --kind text --message ${message} --quorum ${first},${second} --json`;
  const result = await approved(run(first, args.split(' ')).then(resultIn), first, second);
  assertSigned(result, message);
  assert.equal(result.publicKey, treasury);
}

/** Checks that the freezes and the suspension hold at `party`. */
async function assertProhibited(party: string): Promise<void> {
  await eventually(async () => {
    const { frozen } = (await call(party, 'keys', {})).keys.find(({ name }) => name === 'reserve') ?? {};
    return frozen?.operators.join() === 'alice' && frozen.people.map(({ person }) => person).join() === 'bea';
  }, `${party} has both freezes`);
  await eventually(async () => {
    const { people } = await call(party, 'approval-policy', {});
    return people.flatMap(({ name, suspendedBy }) => (suspendedBy?.length ? name : [])).join() === 'cleo';
  }, `${party} has the suspension`);
  const refused = await run(party, ['sign', '--key=reserve', '--message=never']);
  assert.match(unfolded(refused), /frozen/);
  assert.equal(refused.status, 4);
}

/** Checks the prohibitions at every party, and that these two parties sign. */
async function assertIntact(first: string, second: string): Promise<void> {
  await ready();
  for (const party of daemons.keys()) await assertProhibited(party);
  await assertSigns(first, second);
}

async function enrolApprovers(): Promise<void> {
  const setups = FOUNDERS.map((party) =>
    follow(party, party === 'alice' ? 'approvals setup ann bea cleo' : 'approvals setup'),
  );
  const enrol = async (party: string): Promise<void> => {
    await eventually(async () => (await call(party, 'approval-policy', {})).hash, `${party} takes passkeys`);
    for (const person of ['ann', 'bea', 'cleo'] as const) {
      const { passkey } = PEOPLE[person];
      const proof = await approvalAt(party, person, enrolmentId(person, passkey));
      await call(party, 'enrol', { person, passkey, proof });
    }
  };
  await Promise.all([...setups, enrol('alice').then(() => enrol('bob'))]);
}

/** The stages in their order. Each needs the earlier ones. */
const STAGES: Record<string, () => Promise<void>> = {
  async 'the first day'() {
    mkdirSync(at('safe'));
    for (const party of FOUNDERS)
      await install(party, '--parties', FOUNDERS.map((each) => `${each}=${addresses[each]}`).join());
    copy('alice/cluster.json', 'ca/cluster.json');
    await follow('ca', 'certs ca');
    await installBundles(FOUNDERS, await signCsrs(FOUNDERS));
    await restart(FOUNDERS);
    await ready();
    await enrolApprovers();
    // The suspension comes from the party that will leave, and one freeze from the party that will be lost.
    await follow('dave', 'approvals suspend', 'cleo');
    for (const party of FOUNDERS)
      await eventually(
        async () => (await call(party, 'approval-policy', {})).people.some(({ suspendedBy }) => suspendedBy),
        `${party} has the suspension`,
      );
    const keygen = (line: string, ...more: string[]) =>
      approved(follow('alice', line, ...more, '--json'), 'alice', 'bob');
    const made = await keygen('keygen --name treasury --curve secp256k1 --kinds text,ethereum');
    treasury = JSON.parse(made.trim().split('\n').at(-1)!).publicKey;
    await keygen('keygen', '--name=reserve', '--curve=Ed25519', '--kinds=text');
    const { keyId: key } = JSON.parse(await follow('alice', 'keys freeze', 'reserve', '--json'));
    const { hash } = await call('bob', 'approval-policy', {});
    await call('bob', 'give-freeze', { freeze: signedFreeze('bea', { key, policy: hash! }, consoles.bob!) });
    await assertIntact('alice', 'bob');
  },

  async 'alice renews its certificate'() {
    await follow('alice', 'certs request');
    await signCsrs(['alice'], '--days', '900');
    copy('ca/certs/alice-cert.pem', 'alice/alice-cert.pem');
    await follow('alice', 'certs install alice-cert.pem --reload');
    const { certificateExpires } = await call('alice', 'status', {});
    assert.ok(Date.parse(certificateExpires) > Date.now() + 899 * 86_400_000, certificateExpires);
    await assertIntact('alice', 'dave');
  },

  async 'alice changes its key, and signs after each step'() {
    await follow('alice', 'certs request --new-key');
    const hash = await signCsrs(['alice']);
    for (const [party, peer] of [
      ['bob', 'dave'],
      ['alice', 'bob'],
    ] as const) {
      await installBundles([party], hash, '--reload');
      await linked('alice', [peer]);
      await assertSigns('alice', peer);
    }
    await installBundles(['dave'], hash, '--reload');
    await assertIntact('dave', 'alice');
  },

  async 'erin joins'() {
    const paths = { cert: 'certs/erin-cert.pem', key: 'certs/erin-key.pem' };
    editParties('ca', (parties) => [...parties, { name: 'erin', address: addresses.erin, ...paths }]);
    copy('ca/cluster.json', 'erin/cluster.json');
    await install('erin');
    await installBundles([...FOUNDERS, 'erin'], await signCsrs(['erin']), '--reload');
    await serve('erin');
    await ready();
    await follow('erin', 'approvals setup');
    await approved(follow('bob', 'approvals add-party erin'), 'bob', 'alice');
    await approved(follow('bob', 'reshare --all --add erin'), 'bob', 'alice');
    await assertIntact('erin', 'bob');
  },

  async 'dave leaves'() {
    await approved(follow('bob', 'reshare --all --remove dave'), 'bob', 'erin');
    await approved(follow('bob', 'approvals remove-party dave'), 'bob', 'erin');
    assert.deepEqual((await call('dave', 'keys', {})).keys, []);
    for (const machine of ['alice', 'bob', 'erin', 'ca'])
      editParties(machine, (parties) => parties.filter(({ name }) => name !== 'dave'));
    discard('ca/certs/dave.csr');
    await restart(['alice', 'bob', 'erin']);
    discard('dave');
    await assertIntact('alice', 'erin');
  },

  async 'a new CA'() {
    const parties = [...daemons.keys()];
    for (const machine of [...parties, 'ca'])
      for (const file of filesIn(machine, /^rootCA(-key)?\.pem$|-cert\.pem$/)) discard(`${machine}/${file}`);
    await follow('ca', 'certs ca');
    await installBundles(parties, await signCsrs(parties));
    await restart(parties);
    await assertIntact('bob', 'erin');
  },

  async "alice's machine is lost"() {
    await lose(['alice']);
    await assertSigns('erin', 'bob');
    await recover('alice');
    await installBundles(['bob', 'erin'], await signCsrs(['alice']), '--reload');
    copy('ca/alice.bundle', 'alice/alice.bundle');
    await serve('alice', 'serve --bundle alice.bundle', '--passphrase-file', 'passphrase');
    await ready();
    await follow('alice', 'refresh --all');
    await assertIntact('alice', 'bob');
  },

  async 'all machines are lost, and so are the backups of erin'() {
    const parties = [...daemons.keys()];
    await lose(parties);
    discard('copies/erin');
    await recover('alice', '--trust', 'bob');
    await recover('bob', '--trust', 'alice');
    copy('alice/cluster.json', 'erin/cluster.json');
    await install('erin');
    await installBundles(parties, await signCsrs(parties));
    await restart(parties);
    await ready();
    await follow('erin', 'approvals setup');
    for (const party of ['alice', 'bob']) await assertProhibited(party);

    // With a new share, erin and bob could sign in spite of alice's freeze. So alice's operator lifts it for
    // the resharing, while the approver's freeze stays.
    const reshare = 'reshare --all --lost erin';
    const refused = await approved(run('alice', fromManual(reshare)), 'alice', 'bob');
    assert.match(refused.stdout, /reserve is frozen at alice by its operator/);
    assert.match(refused.stderr, /1 of 2 keys is left: reserve/);
    assert.match(await follow('alice', 'keys unfreeze', 'reserve'), /still frozen/);
    await approved(follow('alice', reshare), 'alice', 'bob');
    await follow('alice', 'keys freeze', 'reserve');
    await assertIntact('erin', 'alice');

    // The daemons write the manifests and the configuration in the background.
    await eventually(async () => {
      const { stdout } = await run('.', [
        'backup',
        'verify',
        ...parties.map((each) => `${each}/backups/${each}`),
      ]);
      const configurations = stdout.match(/the configuration of \w+ is there/g);
      return configurations?.length === 3 && stdout.includes('These folders rebuild 2 of 2 keys');
    }, 'the new backups pass the drill');
    await stop(parties, 'SIGTERM');
  },
};

test("a freeze, a suspension and the passkeys of the first day last through a cluster's life", {
  skip: !TORTURE && !process.env.LIFE && 'takes over a CPU minute: set LIFE=1 or TORTURE=1',
}, async (context) => {
  for (const [name, stage] of Object.entries(STAGES)) {
    context.diagnostic(name);
    await stage();
  }
});
