// Tests the page's WebAuthn calls against a stand-in for the browser, with the habits of real browsers and
// password managers.
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { test } from 'node:test';
import { decode, encode } from 'cborg';
import { Challenges, KEEP_MILLIS } from '#src/apps/endpoints/console/page/challenges.js';
import { createPasskey, PROMPT_MILLIS, signAsPerson } from '#src/apps/endpoints/console/page/passkeys.js';
import { CHALLENGE_MILLIS } from '#src/signer/service/approvers/nonces.js';
import { type Authenticator, PEOPLE } from '../../../support/approvals/approvals.js';

interface PromptOptions {
  readonly timeout?: number;
  readonly allowCredentials?: readonly unknown[];
}

const define = (name: string, value: unknown): unknown =>
  Object.defineProperty(globalThis, name, { value, configurable: true });

/** Lets every prompt end with `answer`. Returns the options of the prompts so far. */
function browser(answer: () => unknown): PromptOptions[] {
  const prompts: PromptOptions[] = [];
  const call = async ({ publicKey }: { publicKey: PromptOptions }): Promise<unknown> => {
    prompts.push(publicKey);
    return answer();
  };
  define('PublicKeyCredential', class {});
  define('navigator', { credentials: { create: call, get: call } });
  return prompts;
}

/** Returns an attestation object with an extension after the key, and a modulus with a leading zero. */
function attestationOf(
  { passkey, privateKey }: Authenticator,
  algorithm: number = passkey.algorithm,
): Uint8Array {
  const { kty, x, y, n, e } = createPublicKey(privateKey).export({ format: 'jwk' });
  const bytes = (text = ''): Buffer => Buffer.from(text, 'base64url');
  const cose = new Map<number, unknown>([[3, algorithm]]);
  if (kty === 'RSA')
    cose
      .set(1, 3)
      .set(-1, Buffer.concat([Buffer.of(0), bytes(n)]))
      .set(-2, bytes(e));
  else if (kty === 'EC') cose.set(1, 2).set(-1, 1).set(-2, bytes(x)).set(-3, bytes(y));
  else cose.set(1, 1).set(-1, 6).set(-2, bytes(x));
  const idOf300Bytes = Buffer.concat([Buffer.of(1, 44), Buffer.alloc(300, 0xa5)]);
  const authData = Buffer.concat([Buffer.alloc(53), idOf300Bytes, encode(cose), encode({ credProtect: 2 })]);
  return encode({ fmt: 'packed', attStmt: { alg: -7, x5c: [Buffer.alloc(400)] }, authData });
}

test('a passkey of any algorithm is created without getPublicKey()', async () => {
  assert.equal(new Set(Object.values(PEOPLE).map(({ passkey }) => passkey.algorithm)).size, 3);
  for (const device of Object.values(PEOPLE))
    for (const attestationObject of [attestationOf(device), Uint8Array.from(attestationOf(device)).buffer]) {
      browser(() => ({ id: device.passkey.id, response: { attestationObject } }));
      assert.deepEqual(await createPasskey('ann', 'localhost', []), device.passkey);
    }
});

test('a passkey without a usable key gets advice', async () => {
  const whole = attestationOf(PEOPLE.ann);
  for (const attestationObject of [
    undefined,
    whole.subarray(0, -1),
    encode([]),
    encode({ '\ufeffauthData': decode(whole).authData }),
    attestationOf(PEOPLE.ann, -35),
  ]) {
    browser(() => ({ id: 'id', response: { attestationObject } }));
    await assert.rejects(createPasskey('ann', 'localhost', []), /try another device or password manager/);
  }
});

const CHALLENGE = { challenge: 'AAAA', rpId: 'localhost' };
const team = (size: number) =>
  Array.from({ length: size }, (_, at) => ({
    name: `person${at}`,
    suspended: false,
    passkeys: [{ ...PEOPLE.ann.passkey, id: Buffer.from(`key ${at}`).toString('base64url') }],
  }));

test('a prompt offers at most the 20 passkeys that Firefox takes', async () => {
  const prompts = browser(() => null);
  await assert.rejects(signAsPerson(CHALLENGE, team(20)), /no passkey was used/);
  // The page builds a dialog that asks for the name.
  await assert.rejects(signAsPerson(CHALLENGE, team(21)), /document is not defined/);
  assert.deepEqual(
    prompts.map(({ allowCredentials }) => allowCredentials?.length),
    [20],
  );
});

test('a prompt waits five minutes, and its challenge outlasts it', async () => {
  const prompts = browser(() => null);
  await assert.rejects(signAsPerson(CHALLENGE, team(1)));
  await assert.rejects(createPasskey('ann', 'localhost', []));
  assert.deepEqual(
    prompts.map(({ timeout }) => timeout),
    [300_000, 300_000],
  );
  assert.ok(KEEP_MILLIS + PROMPT_MILLIS < CHALLENGE_MILLIS);
});

test('a failed prompt says what to do', async () => {
  for (const [name, advice] of [
    ['NotAllowedError', /try again.*outside any chat app/],
    ['NotSupportedError', /this browser cannot use passkeys/],
    ['InvalidStateError', /already has a passkey/],
    ['SecurityError', /tell an operator/],
  ] as const) {
    browser(() => Promise.reject(Object.assign(new Error('for programmers'), { name })));
    await assert.rejects(createPasskey('ann', 'localhost', []), advice);
  }
  define('navigator', {});
  await assert.rejects(signAsPerson(CHALLENGE, team(1)), /this browser cannot use passkeys/);
});

test('a prepared challenge is used once, for its own input, and not when it is old', async (t) => {
  let [issued, isDown] = [0, false];
  define('sessionStorage', { getItem: () => null });
  t.mock.method(globalThis, 'fetch', async () => (isDown ? assert.fail('down') : Response.json(++issued)));
  t.mock.timers.enable({ apis: ['Date'] });
  const challenges = new Challenges<number>('/challenge');
  const use = (input = {}): Promise<number> => challenges.use(input, async (challenge) => challenge);
  await challenges.prepare({});
  assert.deepEqual([await use(), await use()], [1, 2]);
  await challenges.prepare({});
  assert.equal(await use({ reason: 'other' }), 4);
  await challenges.prepare({});
  t.mock.timers.tick(KEEP_MILLIS);
  assert.equal(await use(), 6);
  await assert.rejects(challenges.use({}, () => assert.fail('dismissed')));
  assert.equal(issued, 8, 'the next challenge is fetched before the next tap');
  assert.equal(await use(), 8);
  isDown = true;
  await assert.rejects(challenges.prepare({}));
  isDown = false;
  assert.equal(await use(), 9);
});
