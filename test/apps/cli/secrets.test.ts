/**
 * Tests that no secret appears in anything that a party prints, logs or writes, even at the most verbose log
 * level. A recorder captures every value that the process and its threads drew at random, held as a secret or
 * wiped. The output is searched for these values as hex, decimal, base64 and raw bytes. A secret may appear
 * only in the file that is meant to hold it.
 */
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { after, before, test } from 'node:test';
import type { DoneEvent } from '#src/apps/cli/narrator.js';
import { bigintToBytes, bytesToBigint, concatBytes } from '#src/core/bytes.js';
import { recoverShare } from '#src/mpc/backup/backup.js';
import { type Backup, parseBackup } from '#src/mpc/backup/backup-file.js';
import { privateKeyFromPem } from '#src/mpc/backup/recipient.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { beginOf, type Ended, STUCK_IN, startCommand } from '../../support/processes/command.js';
import { decodeDer } from '../../support/protocol/signatures.js';
import { Searched, soughtOf } from '../../support/secrets/secret-search.js';

const PARTIES = ['alice', 'bob'];
const RECORDER = import.meta.resolve('../../support/secrets/secret-recorder.js');

const makeFolder = clusterFolders();
const records = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-secrets-'));
after(() => rmSync(records, { recursive: true }));

interface Run {
  /** All output of the run, indexed by its source, such as `alice stdout` or the path of a file. */
  readonly output: ReadonlyMap<string, Uint8Array | string>;
  readonly ended: readonly Ended[];
  /** The secrets that the recorder captured, as hex. */
  readonly secrets: ReadonlySet<string>;
}

/** Runs a ceremony of both parties at the most verbose log level. Interrupts bob in `lastStep`. */
async function run(name: string, cwd: string, lastStep?: string): Promise<Run> {
  const record = (party: string) => join(records, `${name}-${party}`);
  const ended = await Promise.all(
    PARTIES.map(async (party) => {
      const stuckIn = party === 'bob' ? lastStep : undefined;
      const recording = { NODE_OPTIONS: `--import=${RECORDER}`, SECRET_RECORD: record(party) };
      const env = { ...process.env, ...recording, SAVE_BACKUP: '1', [STUCK_IN]: stuckIn };
      const options = [`--self=${party}`, '--json', '--log-level=trace', '--timeout=10m'];
      const running = startCommand(options, { cwd, env, storedPrimes: true });
      if (stuckIn !== undefined) {
        await running.prints(beginOf(stuckIn));
        running.child.kill('SIGINT');
      }
      return running.ended;
    }),
  );
  const printed = ended.flatMap(({ stdout, stderr }, index): [string, string][] => [
    [`${PARTIES[index]} stdout`, stdout],
    [`${PARTIES[index]} stderr`, stderr],
  ]);
  const files = readdirSync(cwd, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path): [string, Uint8Array] => [relative(cwd, path), readFileSync(path)]);
  const secrets = PARTIES.flatMap((party) => readFileSync(record(party), 'utf8').trim().split('\n'));
  return {
    output: new Map<string, Uint8Array | string>([...printed, ...files]),
    ended,
    secrets: new Set(secrets),
  };
}

/**
 * Returns each occurrence of a secret in the output, as `what: where, how`. A secret that is the whole
 * content of a file is not reported for that file, because it was read from there.
 */
function sightings(
  secrets: Iterable<readonly [what: string, secret: Uint8Array]>,
  { output }: Run,
): string[] {
  const searched = [...output].map(([where, contents]) => ({
    where,
    own: hexOf(Buffer.from(contents)),
    text: new Searched(contents),
  }));
  return [...secrets].flatMap(([what, secret]) => {
    const sought = soughtOf(secret);
    return searched.flatMap(({ where, own, text }) => {
      const form = own === hexOf(secret) ? undefined : text.find(sought);
      return form === undefined ? [] : [`${what}: ${where}, ${form}`];
    });
  });
}

const fromHex = (hex: string): Uint8Array => new Uint8Array(Buffer.from(hex, 'hex'));

/**
 * Whether a recorded value is the input of a transcript hash. Such input is recorded because it is wiped, but
 * much of it is public, and the secrets in it are recorded separately.
 */
const isHashInput = (hex: string): boolean => hex.includes(hexOf(Buffer.from('ecdsa-mpc/v1/')));

/** Whether a recorded value is the text of a certificate that was read from a file. */
const isCertificate = (hex: string): boolean => hex.startsWith(hexOf(Buffer.from('-----BEGIN CERTIFICATE')));

const recordedIn = ({ secrets }: Run, except: ReadonlySet<string> = new Set()) =>
  [...secrets]
    .filter((hex) => !except.has(hex) && !isHashInput(hex) && !isCertificate(hex))
    .map((hex) => [hex, fromHex(hex)] as const);

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const text = (run: Run, where: string): string =>
  Buffer.from(run.output.get(where)! as Uint8Array).toString();

/**
 * Returns the secret numbers of a private key in PEM: the scalar of an EC key, or the primes of an RSA key
 * and the numbers that follow from them.
 */
function numbersOf(pem: string): Uint8Array[] {
  const { d, p, q, dp, dq, qi } = createPrivateKey(pem).export({ format: 'jwk' });
  return [d, p, q, dp, dq, qi].flatMap((value) =>
    value === undefined ? [] : [new Uint8Array(Buffer.from(value, 'base64url'))],
  );
}

/** The run of a complete ceremony, which several tests examine. */
let whole: Run;
let backups: readonly Backup[];

before(async () => {
  const { cwd } = await makeFolder('whole', PARTIES);
  whole = await run('whole', cwd);
  for (const { status, stderr } of whole.ended) assert.equal(status, 0, stderr);
  backups = PARTIES.map((party) => parseBackup(text(whole, `backup-${party}.hex`)));
});

/**
 * Returns the recorded values that rightly appear in a party's files: the public values of its backup, and
 * its recovery key.
 */
const writtenBy = ({ subject, ciphertext }: Backup): string[] => [
  hexOf(ciphertext.salt),
  ...ciphertext.rows.map(({ z }) => hexOf(subject.curve.scalarBytes(z))),
  hexOf(whole.output.get(`backup-${subject.party}.key.pem`) as Uint8Array),
];

/**
 * Returns the recorded values from which a party's recovery key is built: its public modulus, and its secret
 * numbers, also with other first and last bits. Another test checks where those numbers appear.
 */
function partsOfRecoveryKey(party: string): string[] {
  const pem = text(whole, `backup-${party}.key.pem`);
  const modulus = Buffer.from(createPrivateKey(pem).export({ format: 'jwk' }).n!, 'base64url');
  const middles = [modulus, ...numbersOf(pem)].map((number) => hexOf(number.subarray(8, -8)));
  return [...whole.secrets].filter((hex) => middles.some((middle) => hex.includes(middle)));
}

test('no recorded secret appears in the output', () => {
  assert.ok(whole.secrets.size > 1000, `${whole.secrets.size} were recorded`);
  const written = new Set([...backups.flatMap(writtenBy), ...PARTIES.flatMap(partsOfRecoveryKey)]);
  assert.deepEqual(sightings(recordedIn(whole, written), whole), []);
});

test('records the shares, the primes and κ, and neither they nor values derived from them appear in the output', () => {
  const shares = backups.map((backup) => {
    const key = privateKeyFromPem(Buffer.from(text(whole, `backup-${backup.subject.party}.key.pem`)));
    using share = recoverShare(backup, key);
    return Uint8Array.from(share.bytes);
  });
  for (const share of shares) assert.ok(whole.secrets.has(hexOf(share)));

  // Find the Paillier secrets p₁ ‖ p₂ ‖ s ‖ t ‖ κ, from both pairwise setups of both parties.
  const ownKeys = [...whole.secrets].filter((hex) => hex.length === 2 * 1024).map(fromHex);
  assert.ok(ownKeys.length >= 4);
  const paillier = ownKeys.flatMap((bytes) => {
    const [p1, p2] = [bytes.subarray(0, 128), bytes.subarray(128, 256)];
    assert.ok(whole.secrets.has(hexOf(p1)) && whole.secrets.has(hexOf(p2)));
    const phi = (bytesToBigint(p1) - 1n) * (bytesToBigint(p2) - 1n);
    return [p1, p2, bytes.subarray(768), bigintToBytes(phi)];
  });

  // With a 2-of-2 `And` policy, the private key is x = 2·x_alice − x_bob, and each signature's nonce is k =
  // (h + r·x)/s.
  const curve = curveByName('P-256');
  const [xAlice, xBob] = shares.map(bytesToBigint) as [bigint, bigint];
  const x = curve.mod(2n * xAlice - xBob);
  assert.ok(curve.multiplyBase(x).equals(backups[0]!.subject.publicKey));
  const done = eventsIn(whole.ended[0]!.stdout).at(-1) as DoneEvent;
  const nonces = done.signatures.map(({ der }) => {
    const { r, s } = decodeDer(fromHex(der));
    const k = curve.mod((bytesToBigint(fromHex(done.messageHash)) + r * x) * curve.invert(s));
    assert.equal(curve.mod(curve.multiplyBase(k).x), r);
    return k;
  });
  assert.equal(nonces.length, 2);
  const derived = [x, ...nonces].flatMap((k) => [k, curve.q - k]).map((k) => curve.scalarBytes(k));
  const all = [...shares, ...paillier, ...derived];
  assert.deepEqual(
    sightings(
      all.map((secret) => [hexOf(secret), secret]),
      whole,
    ),
    [],
  );
});

test('TLS keys and recovery keys are found in their own files, and nowhere else', () => {
  for (const party of PARTIES) {
    for (const file of [`certs/${party}-key.pem`, `backup-${party}.key.pem`]) {
      const numbers = numbersOf(text(whole, file)).map((number) => ['it', number] as const);
      const found = sightings(numbers, whole);
      assert.ok(found.length > 0);
      assert.deepEqual([...new Set(found)], [`it: ${file}, base64`]);
    }
  }
});

test('a run that fails leaks no secret either', async () => {
  const { cwd } = await makeFolder('failing', PARTIES);
  const failing = await run('failing', cwd, 'setup');
  assert.deepEqual(
    failing.ended.map(({ status }) => status),
    [3, 130],
  );
  assert.ok(
    failing.ended.some(({ stderr }) => /\n +at /.test(stderr)),
    'with a stack trace',
  );
  assert.ok(failing.secrets.size > 20);
  assert.deepEqual(sightings(recordedIn(failing), failing), []);
});

test('the search finds a secret in every encoding', () => {
  const secret = fromHex('00c3d2e1f0a9b8877665544332211f0e1d2c3b4a59687f8e9dacbbcad9e8f701');
  const other = secret.map((byte) => byte ^ 0x5a);
  const base64 = (shift: number) =>
    Buffer.from(concatBytes(new Uint8Array(shift), secret)).toString('base64');
  const forms: readonly (readonly [form: string, text: string | Uint8Array])[] = [
    ['hex', hexOf(secret)],
    ['hex', hexOf(secret).toUpperCase()],
    ['hex', `0x${bytesToBigint(secret).toString(16)}n`],
    ['hex', hexOf(secret).replaceAll(/(.{24})/g, '$1\n')],
    ['decimal', `{"value":${bytesToBigint(secret)}}`],
    ['base64', base64(0)],
    ['base64', base64(1)],
    ['base64', base64(2)],
    ['base64', JSON.stringify(base64(0).replaceAll(/(.{16})/g, '$1\n'))],
    ['base64', Buffer.from(secret).toString('base64url')],
    ['bytes', secret],
    ['numbers', JSON.stringify({ type: 'Buffer', data: [...secret] })],
  ];
  for (const [form, contents] of forms) {
    const around = concatBytes(
      Buffer.from('before '),
      Buffer.from(contents as string),
      Buffer.from(' after'),
    );
    assert.equal(new Searched(around).find(soughtOf(secret)), form, String(contents));
    assert.equal(new Searched(around).find(soughtOf(other)), undefined);
  }
});
