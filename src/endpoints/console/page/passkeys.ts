/**
 * The WebAuthn calls of the console. They create passkeys, and use passkeys to sign the decisions of
 * approvers.
 */
import type { CommandResult } from '../../../service/schemas.js';
import type { Challenge, FreezeChallenge, freezableKeys } from '../challenge.js';
import type { SignInChallenge } from '../sign-in.js';
import type { ConsoleState } from '../state.js';
import { ask, openSession, session } from './client.js';
import { field } from './components.js';
import { confirm } from './dialogue.js';
import { element } from './elements.js';

type People = ConsoleState['approvals']['people'];
export type Enrolment = ConsoleState['approvals']['enrolments'][number];
type Passkey = Enrolment['passkey'];

/** The COSE identifiers of ES256, RS256 and EdDSA. */
const ALGORITHMS = [-7, -257, -8];

/** The maximum number of passkeys that one prompt offers. Chromium rejects a longer list. */
const MAX_OFFERED = 64;

const bytesOf = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (each) => each.charCodeAt(0));

const textOf = (bytes: ArrayBuffer): string =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');

/**
 * Prompts the user to sign a challenge with one of the given passkeys. `passkeys` maps each passkey id to the
 * name of its owner.
 */
export async function sign<C extends Pick<Challenge, 'challenge' | 'rpId'>>(
  { challenge, rpId, ...signed }: C,
  passkeys: ReadonlyMap<string, string>,
) {
  const credential = (await navigator.credentials.get({
    publicKey: {
      challenge: bytesOf(challenge),
      rpId,
      allowCredentials: [...passkeys.keys()].map((id) => ({ type: 'public-key', id: bytesOf(id) })),
      userVerification: 'required',
    },
  })) as PublicKeyCredential;
  const response = credential.response as AuthenticatorAssertionResponse;
  return {
    person: passkeys.get(credential.id),
    ...signed,
    credential: credential.id,
    authenticatorData: textOf(response.authenticatorData),
    clientData: textOf(response.clientDataJSON),
    signature: textOf(response.signature),
  };
}

/**
 * Prompts the approver to sign a decision on the request `id`, and submits it. A rejection may have a reason.
 */
export async function decide(
  id: string,
  decision: Challenge['decision'],
  people: People,
  reason?: string,
): Promise<CommandResult<'give-approval'>> {
  const passkeys = await passkeysOf(people);
  const approval = await sign(await ask<Challenge>('/challenge', { id, decision, reason }), passkeys);
  return await ask('/give-approval', { id, approval });
}

/** Prompts the approver to sign a freeze, and submits the freeze. `key` is the id of the key to freeze. */
export async function freeze(key: string, people: People): Promise<CommandResult<'give-freeze'>> {
  const passkeys = await passkeysOf(people);
  const signed = await sign(await ask<FreezeChallenge>('/freeze-challenge', { key }), passkeys);
  return await ask('/give-freeze', { freeze: signed });
}

/**
 * Prompts the user of this window to sign a challenge with one of their passkeys. The result contains the
 * signature, and all fields of the first argument except `challenge` and `rpId`.
 */
export const signAsPerson = async <C extends Pick<Challenge, 'challenge' | 'rpId'>>(
  challenge: C,
  people: People,
) => sign(challenge, await passkeysOf(people));

/** Prompts the approver `name` to sign in with a passkey, and opens a session. */
export async function signInAs(name: string): Promise<void> {
  const { passkeys, ...challenge } = await ask<SignInChallenge>('/sign-in-challenge', { person: name });
  await openSession('/sign-in', await sign(challenge, new Map(passkeys.map((id) => [id, challenge.person]))));
}

/**
 * Lets the approver `person` choose a key and freeze it, without signing in first. Returns the name of the
 * key, or undefined if the approver cancels.
 */
export async function freezeAs(person: string): Promise<string | undefined> {
  const { passkeys, ...challenge } = await ask<SignInChallenge>('/sign-in-challenge', { person });
  const own = new Map(passkeys.map((id) => [id, challenge.person]));
  const { keys } = await ask<ReturnType<typeof freezableKeys>>('/sign-in/keys', await sign(challenge, own));
  if (keys.length === 0) throw new Error('this party has no key');
  const choice = element(
    'select',
    {},
    keys.map(({ name }) => element('option', {}, name)),
  );
  let frozen: string | undefined;
  await confirm({
    title: 'Freeze a key',
    content: field('Key', choice),
    verb: 'Freeze with passkey',
    isDanger: true,
    async act() {
      const { name, ...chosen } = keys[choice.selectedIndex]!;
      await ask('/sign-in/freeze', { freeze: await sign(chosen, own) });
      frozen = name;
    },
  });
  return frozen;
}

/**
 * Returns the passkeys to offer in a prompt, as a map from passkey id to the owner's name. A signed-in
 * approver is offered only their own passkeys. A session that was opened with a sign-in link belongs to no
 * particular approver, so it is offered everybody's passkeys.
 */
async function passkeysOf(people: People): Promise<ReadonlyMap<string, string>> {
  const of = (owners: People) =>
    new Map(owners.flatMap(({ name, passkeys }) => passkeys.map((each) => [each.id, name])));
  const passkeys = of(people.filter(({ name }) => name === (session.person ?? name)));
  if (passkeys.size === 0) throw new Error('nobody has a passkey yet: create one under Approvers and rules');
  return passkeys.size <= MAX_OFFERED ? passkeys : of([await askWho(people)]);
}

/** The name that the user last typed into the dialog of {@link askWho}. */
let lastName = '';

/**
 * Asks the user for their name. This is needed if the session belongs to no particular approver, and there
 * are too many passkeys for one prompt.
 */
async function askWho(people: People): Promise<People[number]> {
  const name = element('input', { value: lastName, autocomplete: 'username', autocapitalize: 'none' });
  let person: People[number] | undefined;
  const asked = confirm({
    title: 'Who are you?',
    content: field('Your name', name),
    verb: 'Continue',
    async act() {
      lastName = name.value.trim().toLowerCase();
      person = people.find((each) => each.name === lastName);
      if (person === undefined) throw new Error('the approval policy has no approver with that name');
    },
  });
  name.focus();
  await asked;
  if (person === undefined) throw new Error('no name was given, so no passkey was used');
  return person;
}

/** Creates a passkey for an approver. The daemon then announces the new passkey to all parties. */
export async function enrol(person: string, { rpId, people }: ConsoleState['approvals']): Promise<void> {
  const own = people.find(({ name }) => name === person)?.passkeys ?? [];
  await confirmFirstUse({ person, passkey: await createPasskey(person, rpId!, own) });
}

/**
 * Prompts the device to create a passkey. `own` lists the approver's existing passkeys. The device refuses if
 * it already holds one of them.
 */
export async function createPasskey(person: string, rpId: string, own: readonly Passkey[]): Promise<Passkey> {
  const credential = (await navigator.credentials.create({
    publicKey: {
      rp: { id: rpId, name: 'ecdsa-mpc' },
      user: { id: crypto.getRandomValues(new Uint8Array(16)), name: person, displayName: person },
      // Any random challenge will do, because the daemon does not verify the creation of a passkey. It
      // verifies the first signature that the new passkey makes.
      challenge: crypto.getRandomValues(new Uint8Array(32)),
      pubKeyCredParams: ALGORITHMS.map((alg) => ({ type: 'public-key', alg })),
      excludeCredentials: own.map(({ id }) => ({ type: 'public-key', id: bytesOf(id) })),
      authenticatorSelection: { residentKey: 'preferred', userVerification: 'required' },
    },
  })) as PublicKeyCredential;
  const response = credential.response as AuthenticatorAttestationResponse;
  return {
    id: credential.id,
    algorithm: response.getPublicKeyAlgorithm() as Passkey['algorithm'],
    key: textOf(response.getPublicKey()!),
  };
}

/**
 * Prompts an approver to sign with a new passkey, and submits the signature to enrol the passkey at this
 * console. The passkey may have been created at another party's console.
 */
export async function confirmFirstUse({
  person,
  passkey,
}: Pick<Enrolment, 'person' | 'passkey'>): Promise<void> {
  const challenge = await ask<Challenge>('/challenge', { person, passkey });
  const proof = await sign(challenge, new Map([[passkey.id, person]]));
  await ask('/enrol', { person, passkey, proof });
}
