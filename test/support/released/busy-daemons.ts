/**
 * Records the state that a release's daemons leave when they stop in the middle of their work. This includes
 * journals with open requests and stored partial signatures, freezes, history, spend totals, an unfinished
 * batch operation, and a recovered state folder.
 *
 * The recording is in test/fixtures/daemons-VERSION. Keys and backups are recorded by release.ts.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { systemClock } from '#src/core/clock.js';
import { SETTINGS_FILE } from '#src/signer/config/settings.js';
import { migrateKeyStore } from '#src/signer/migrations/migrate.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { UnfinishedBatchOperation } from '#src/signer/party/batch-operations/unfinished.js';
import { growingFolderOnDisk } from '#src/signer/storage/files/growing-folder.js';
import { Journal } from '#src/signer/storage/journal/journal.js';
import { freePort } from '../../signer/network/node.js';
import {
  type Authenticator,
  CONSOLES,
  PAYEE,
  PEOPLE,
  policyFile,
  type SavedPasskey,
} from '../approvals/approvals.js';
import { signedFreeze } from '../approvals/freezes.js';
import { decideAtProcess } from '../approvals/people.js';
import { type DaemonProcesses, resultIn } from '../daemons/daemon-processes.js';
import { eventsIn } from '../processes/cluster-folder.js';
import { rawTable } from '../storage/old-rows.js';
import { openKeystore, PASSPHRASE } from '../storage/stored-keys.js';
import { until } from '../until.js';
import { FORMER_TABLES, JOURNAL_TABLES } from './journal-tables.js';
import { ether } from './old-cluster.js';
import { PARTIES } from './release.js';
import { RELEASE } from './released-formats.js';
import { saveState } from './state-folders.js';

export const SETTINGS = { approval: 'policy', presignatures: 0, audit: { facts: true } };

/** The fixture's state folders, each with its party. The last one was created by `backup recover`. */
export const FOLDERS = { alice: 'alice', bob: 'bob', charlie: 'charlie', recovered: 'charlie' } as const;

/** The file known.json of the fixture. */
export interface Known {
  readonly bea: SavedPasskey;
  /** The ids of the durable requests. charlie has requested `schnorr`, and alice the others. */
  readonly ids: Readonly<Record<'paid' | 'rejected' | 'waiting' | 'ecdsa' | 'schnorr', string>>;
  /**
   * Commands that alice answered before her signing was interrupted, each with its parameters and its result.
   */
  readonly answers: readonly (readonly [string, object, object])[];
  /** The result of {@link insideOf} for each folder. */
  readonly inside: Readonly<Record<string, object>>;
}

const policy = {
  ...policyFile(),
  rules: [
    { name: 'texts', operation: 'sign', kind: 'text', approvals: 0 },
    ...[
      { name: 'small payments', amount: '0.01', approvals: 0 },
      { name: 'payments', perDay: '1', feesPerDay: '1', approvals: 2 },
    ].map((rule) => ({
      ...rule,
      operation: 'sign',
      chain: 1,
      asset: 'ETH',
      function: 'transfer',
      fee: '0.01',
    })),
    { name: 'changes', operation: 'approvals', approvals: 2 },
    ...['keygen', 'refresh'].map((operation) => ({ name: operation, operation, approvals: 0 })),
  ],
};

const README = `State folders of daemons of version ${RELEASE} in the middle of their work, and in known.json what they hold.
Every later version must go on with them: never make them anew. The passphrase is "${PASSPHRASE}".
It and the passkey protect nothing else.
`;

/**
 * Returns the contents of a state folder, other than keys, that no daemon command reports. It also decrypts
 * every value in the journal.
 */
export async function insideOf(state: string, party: string): Promise<object> {
  using store = await openKeystore(state, { party });
  await migrateKeyStore(store);
  using journal = Journal.open({
    folder: growingFolderOnDisk(state),
    deriveKey: (purpose) => store.deriveKey(purpose),
    clock: systemClock,
    pause: async () => {},
    warn: assert.ifError,
  });
  const tables = Object.keys({ ...JOURNAL_TABLES, ...FORMER_TABLES }).map((name) => {
    const table = rawTable(journal, name);
    return [name, table.keys().filter((key) => table.get(key) !== undefined)];
  });
  const batchOperation = new UnfinishedBatchOperation(store, new Date(), false);
  const { keys, trusted, folder } = recoveryStateOf(store);
  return {
    journal: Object.fromEntries(tables),
    renewedInLot: store.list().flatMap((key) => (batchOperation.whyDone(key) ? [key.terms.name] : [])),
    losses: { keys, trusted, folder },
  };
}

/**
 * Approves the request `id` as `person`, at the console of `self`. If a `reason` is given, rejects the
 * request instead. Returns what `self` then decides on the request.
 */
export async function decide(
  daemons: DaemonProcesses,
  self: keyof typeof CONSOLES,
  id: string,
  [person, authenticator]: readonly [string, Authenticator],
  reason?: string,
): Promise<string> {
  const { hash } = await daemons.call(self, 'approval-policy', {});
  const decision = reason === undefined ? 'approved' : 'rejected';
  const decided = {
    person,
    decision,
    until: Date.now() + 3_600_000,
    policy: hash!,
    ...(reason && { reason }),
  } as const;
  const approval = authenticator.approve(id, decided, { origin: CONSOLES[self] });
  const isTaken = () =>
    daemons.call(self, 'give-approval', { id, approval }).catch((error) => {
      if (error.message !== 'there is no open request of that id') throw error;
      return undefined;
    });
  return (await until(isTaken, `${self} takes the decision of ${person}`)).decision;
}

/** Requests a durable signing by `self` and bob, and returns the request's id. */
async function ask(daemons: DaemonProcesses, self: string, ...args: readonly string[]): Promise<string> {
  const { status, stdout } = await daemons.run(
    self,
    'sign',
    `--quorum=${self},bob`,
    '--detach',
    '--json',
    ...args,
  );
  assert.equal(status, 0, stdout);
  return (eventsIn(stdout).at(-1) as unknown as { id: string }).id;
}

/** Writes a payment transaction to the cluster's folder, and returns the arguments of `sign` for it. */
export function paymentOf({ cwd }: DaemonProcesses, amount: string, fields = {}): string[] {
  writeFileSync(join(cwd, amount), ether(amount, fields));
  return [
    '--key=ecdsa',
    '--kind=ethereum',
    `--message-file=${amount}`,
    `--idempotency-key=${amount}`,
    '--note=rent',
  ];
}

/**
 * Requests a signature at `self`, whose daemon then dies after both partial signatures have been sent.
 * Returns the request's id.
 */
async function cutOff(daemons: DaemonProcesses, self: string, key: string): Promise<string> {
  const { ended } = daemons.at(self);
  writeFileSync(join(daemons.cwd, `kill-${self}`), '');
  const id = await ask(daemons, self, `--key=${key}`, '--kind=text', '--message=cut off');
  await ended;
  return id;
}

/** Leaves three freezes on the key: one by an operator, one by an approver, and one that has been lifted. */
async function freeze(daemons: DaemonProcesses, key: string): Promise<void> {
  const { hash } = await daemons.call('alice', 'approval-policy', {});
  const byCleo = () =>
    daemons.call('alice', 'give-freeze', {
      freeze: signedFreeze('cleo', { key, policy: hash! }, CONSOLES.alice),
    });
  await byCleo();
  const lifted = daemons.request('alice', 'unfreeze', { key });
  await decideAtProcess(daemons, 'alice', 'ann');
  await decideAtProcess(daemons, 'bob', 'bea');
  await lifted;
  await daemons.atRest();
  await byCleo();
  await daemons.call('alice', 'freeze', { key });
}

/** Adds clients that together use all fields, and lets one of them request a transaction over JSON-RPC. */
async function serveClients(daemons: DaemonProcesses, api: string): Promise<void> {
  // This client makes no request, so its webhook is never called.
  await daemons.call('alice', 'add-client', {
    name: 'shop',
    keys: ['ecdsa'],
    may: ['sign'],
    path: ['7/*'],
    webhook: 'https://shop.invalid/ends',
  });
  const { accessKeyId, secretAccessKey } = await daemons.call('alice', 'add-client', {
    name: 'tools',
    keys: ['ecdsa'],
    may: ['sign', 'keygen'],
  });
  const { ethereum: from } = await daemons.call('alice', 'public-key', { key: 'ecdsa' });
  const fees = { gas: '0x5208', maxFeePerGas: '0x64', maxPriorityFeePerGas: '0x1' };
  const params = [{ from, to: PAYEE, value: '0x1', nonce: '0x0', ...fees }];
  const post = async (path: string, body: object, headers = {}): Promise<string> => {
    const call = request(`https://${api}${path}`, {
      method: 'POST',
      ca: readFileSync(join(daemons.cwd, 'certs', 'rootCA.pem')),
      headers: { authorization: `Bearer ${accessKeyId}.${secretAccessKey}`, ...headers },
    });
    const [response] = await once(call.end(JSON.stringify(body)), 'response');
    return await text(response);
  };
  assert.match(
    await post('/v1/ethereum/1', { jsonrpc: '2.0', id: 1, method: 'eth_signTransaction', params }),
    /"result"/,
  );
  const tagging = { KeyId: 'alias/ecdsa', Tags: [{ TagKey: 'team', TagValue: 'shop' }] };
  assert.equal(await post('/', tagging, { 'x-amz-target': 'TrentService.TagResource' }), '{}');
}

/** Gives the daemons work, stops them in the middle of it, and writes their state to `folder`. */
export async function recordBusyDaemons(daemons: DaemonProcesses, folder: string): Promise<void> {
  const at = (file: string): string => join(daemons.cwd, file);
  const safe = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(at('safe.key'), safe.privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  writeFileSync(at('safe.pem'), safe.publicKey.export({ type: 'spki', format: 'pem' }));
  const api = `127.0.0.1:${await freePort()}`;
  // The API is not a chat server, so delivery fails and the notifications stay in the journal.
  writeFileSync(at('webhook.url'), `https://${api}/hook`, { mode: 0o600 });
  const notifications = { urlFile: at('webhook.url') };
  daemons.configure('alice', { ...SETTINGS, api: { address: api }, notifications });
  daemons.configure('charlie', { ...SETTINGS, backup: { to: at('safe.pem') } });
  for (const self of PARTIES)
    daemons.install(self, fileURLToPath(import.meta.resolve('./dying-launcher.js')));
  await daemons.startAll();
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text: JSON.stringify(policy) });
  await daemons.request('alice', 'keygen', {
    name: 'ecdsa',
    curve: 'secp256k1',
    kinds: ['ethereum', 'text'],
  });
  await daemons.request('alice', 'keygen', { name: 'schnorr', curve: 'Ed25519', kinds: ['text'] });
  const { keyId } = await daemons.request('alice', 'keygen', {
    name: 'frozen',
    curve: 'Ed25519',
    kinds: ['text'],
  });
  await daemons.atRest();

  // Simulate a `refresh --all` that was interrupted after its first key.
  await daemons.stop('alice');
  {
    using store = await openKeystore(daemons.stateOf('alice'));
    new UnfinishedBatchOperation(store, new Date(), false).begin();
  }
  await daemons.startAll();
  await daemons.request('alice', 'refresh', { key: 'schnorr' });
  await daemons.atRest();

  resultIn(
    await daemons.run(
      'charlie',
      'backup',
      'create',
      '--key=schnorr',
      '--to=safe.pem',
      '--out=lost.backup',
      '--json',
    ),
  );
  const recover = [
    'backup',
    'recover',
    'lost.backup',
    '--recovery-key=safe.key',
    `--state=${daemons.stateOf('recovered')}`,
  ];
  const { status, stderr } = await daemons.run('charlie', ...recover);
  assert.equal(status, 0, stderr);

  await freeze(daemons, keyId!);
  await serveClients(daemons, api);
  const paid = await ask(daemons, 'alice', ...paymentOf(daemons, '0.7'));
  await decide(daemons, 'alice', paid, ['ann', PEOPLE.ann]);
  await decide(daemons, 'bob', paid, ['bea', PEOPLE.bea]);
  await daemons.atRest();

  const schnorr = await cutOff(daemons, 'charlie', 'schnorr');
  // charlie is down, so alice still has to send him this rejection.
  const rejected = await ask(daemons, 'alice', ...paymentOf(daemons, '0.1'));
  await decide(daemons, 'alice', rejected, ['ann', PEOPLE.ann], 'paid already');
  await daemons.call('alice', 'request-state', { id: rejected, wait: 60_000 });
  const waiting = await ask(daemons, 'alice', ...paymentOf(daemons, '0.2', { nonce: 1 }));
  await decide(daemons, 'alice', waiting, ['ann', PEOPLE.ann]);

  const commands = [
    ['clients', {}],
    ['history', { key: 'ecdsa' }],
    ['kept-request', { id: paid }],
    ['request-state', { id: paid, messages: true }],
    ['request-state', { id: rejected }],
  ] as const;
  const answers = [];
  for (const [name, params] of commands)
    answers.push([name, params, await daemons.call('alice', name, params)] as const);
  const ecdsa = await cutOff(daemons, 'alice', 'ecdsa');
  await daemons.stopAll();

  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  const inside: Record<string, object> = {};
  for (const [name, party] of Object.entries(FOLDERS)) {
    saveState(daemons.stateOf(name), join(folder, name), SETTINGS_FILE);
    inside[name] = await insideOf(daemons.stateOf(name), party);
  }
  const known: Known = {
    bea: PEOPLE.bea.save(),
    ids: { paid, rejected, waiting, ecdsa, schnorr },
    answers,
    inside,
  };
  writeFileSync(join(folder, 'known.json'), `${JSON.stringify(known, null, 2)}\n`);
  writeFileSync(join(folder, 'README.md'), README);
}
