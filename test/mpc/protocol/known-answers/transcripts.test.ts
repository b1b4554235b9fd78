// On seeded randomness, the protocols that text*.ts do not recompute send the recorded bytes. Parties that
// all leave an input out of a hash still agree with each other, so only a record shows the loss.
// RECORD_KNOWN_ANSWERS=1 writes the record anew.
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { ARITHMETICS, arithmeticName, chooseArithmetic } from '#src/core/arithmetic-choice.js';
import { Secret } from '#src/core/bytes.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { answerRequest, isTrusteeBackup } from '#src/mpc/backup/opening.js';
import { fingerprint, privateKeyFromPem, recipientFromPoint } from '#src/mpc/backup/recipient.js';
import { recipientFromText } from '#src/mpc/backup/trustees-file.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { importKey, importRounds } from '#src/mpc/protocol/import.js';
import { type KeyShare, makeKeyShare } from '#src/mpc/protocol/key-share.js';
import { presign, presignRounds } from '#src/mpc/protocol/presign.js';
import { refresh, refreshRounds } from '#src/mpc/protocol/refresh.js';
import { reshare, reshareRounds } from '#src/mpc/protocol/reshare.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { AnyRound, Run } from '#src/mpc/protocol/session/run.js';
import { confirmedSetup, confirmedSetupRounds } from '#src/mpc/protocol/setup.js';
import { allShares, backupOf } from '../../../support/protocol/backups.js';
import { type Intercept, runParties, valueAt } from '../../../support/protocol/memory-network.js';
import { testMultiplication, UNRECORDED } from '../../../support/protocol/protocols.js';
import { seeded, session, shown } from './program.js';
import { H, sha256 } from './text-notation.js';
import { type ByParty, FILE } from './vectors.js';

const RECORD = new URL('known-transcripts.json', FILE);
const recorded = JSON.parse(readFileSync(RECORD, 'utf8')) as Record<string, unknown>;

function assertRecorded(name: string, value: unknown): void {
  if (process.env.RECORD_KNOWN_ANSWERS === '1') {
    recorded[name] = shown(value);
    writeFileSync(RECORD, `${JSON.stringify(recorded, null, 2)}\n`);
  }
  assert.deepEqual(shown(value), recorded[name]);
}

const parties = ['alice', 'bob'];
const curve = curveByName('P-256');
const policy = parsePolicy({ and: ['bob', 'alice'] }, parties);
const dealt = () => allShares(curve.name, policy, { random: seeded('key') });

/** A share without a history, as version 0.1.0 made it: its successor gets a new chain code. */
function shareOf(self: string): KeyShare {
  const { subject, x } = dealt().find(({ subject }) => subject.party === self)!;
  return makeKeyShare({ ...subject, parties: ['bob', 'alice'], history: undefined }, self, Secret.own(x));
}

/** Runs a session, and compares the SHA-256 of what alice sends in each round. */
async function replay<T>(
  name: string,
  rounds: readonly AnyRound[],
  body: (run: Run) => Promise<T>,
): Promise<ByParty<T>> {
  const { recording, results } = await session(name, parties, () => ({ rounds }), body);
  const sent = recording
    .between('alice', 'bob')
    .map(({ frame, bytes }) => [`${frame.step}/${frame.round}`, sha256(bytes)]);
  assertRecorded(name, Object.fromEntries(sent));
  return results;
}

test('the hello echo is the hash of sid and all hellos', async () => {
  const hellos = new Map<string, Uint8Array>();
  const echoes: Uint8Array[] = [];
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'hello') hellos.set(from, bytes);
    if (frame.kind === 'hello echo') echoes.push(frame.digest);
    return undefined;
  };
  const sids = await runParties(parties, (party) => party.session({}, async (run) => run.sid), { intercept });
  const echo = H('hello echo', [valueAt(sids, 'alice'), parties.map((party) => hellos.get(party)!)]);
  assert.deepEqual(shown(echoes), shown([echo, echo]));
});

test('an import for a test network sends the recorded bytes', async () => {
  const params = {
    curve,
    policy,
    importer: 'alice',
    publicKey: curve.multiplyBase(7n),
    chainCode: null,
    network: 'testnet',
  } as const;
  await replay('import', importRounds(params), (run) =>
    importKey(run, params, {
      privateKey: run.self === 'alice' ? Secret.fromBigint(7n, 32) : undefined,
      epoch: 0,
    }),
  );
});

test('a resharing sends the recorded bytes', async () => {
  const succession = { old: shareOf('alice').sharing, policy, holders: parties, lost: [] };
  const steps = { beforeDealing: async () => {}, note: () => {}, store: async () => {}, confirm: () => {} };
  await replay('reshare', reshareRounds(succession), (run) =>
    reshare(run, succession, shareOf(run.self), [{ sharing: succession.old, confirmed: true }], steps),
  );
});

test('a refresh with base transfers, and a presigning after it, send the recorded bytes', async () => {
  const multiplication = testMultiplication(curve, 0, 'ot');
  const states = await replay('refresh', refreshRounds(shareOf('alice').sharing, multiplication), (run) =>
    refresh(run, shareOf(run.self), multiplication, UNRECORDED),
  );
  await replay('presign by ot', Object.values(presignRounds(multiplication, 1)), (run) =>
    presign(run, { ...states[run.self]!, multiplication }, 1),
  );
});

for (const arithmetic of ARITHMETICS)
  test(`a setup and a presigning by Paillier send the recorded bytes, with ${arithmetic}`, async (t) => {
    const before = arithmeticName();
    t.after(() => chooseArithmetic(before));
    chooseArithmetic(arithmetic);
    const at = (self: string) => testMultiplication(curve, parties.indexOf(self));
    const setups = await replay('setup', confirmedSetupRounds(at('alice')), (run) =>
      confirmedSetup(run, at(run.self), shareOf(run.self), UNRECORDED),
    );
    await replay('presign by paillier', Object.values(presignRounds(at('alice'), 1)), (run) =>
      presign(run, { share: shareOf(run.self), setup: setups[run.self]!, multiplication: at(run.self) }, 1),
    );
  });

const recoveryKey = (scheme: string) =>
  privateKeyFromPem(readFileSync(new URL(`backup-v1/${scheme}.key.pem`, FILE)));

for (const scheme of ['hpke-p256', 'rsa-oaep'])
  test(`a backup by ${scheme} has the recorded bytes`, () => {
    const { recipient } = recoveryKey(scheme);
    const file = backupOf(dealt()[0]!, recipient, seeded(scheme));
    assertRecorded(scheme, { fingerprint: fingerprint(recipient), file: sha256(file) });
  });

test('a backup to trustees, and an answer of one of them, have the recorded bytes', () => {
  const key = recoveryKey('hpke-p256');
  const other = recipientFromPoint(curve.G.toUncompressed())!;
  const [ann, ben] = [key.recipient, other].map(({ encoded }) =>
    createPublicKey({ key: Buffer.from(encoded), format: 'der', type: 'spki' }).export({
      format: 'pem',
      type: 'spki',
    }),
  );
  const trustees = recipientFromText(JSON.stringify({ policy: { and: ['ann', 'ben'] }, keys: { ann, ben } }));
  const file = backupOf(dealt()[0]!, trustees, seeded('trustees'));
  const backup = parseBackup(file);
  assert.ok(isTrusteeBackup(backup));
  assertRecorded('trustees', {
    file: sha256(file),
    answer: answerRequest(backup, { to: other, row: 1 }, key, seeded('answer')),
  });
});
