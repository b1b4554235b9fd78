/** Uses passkeys (WebAuthn): each decision of a person is signed by one, and new ones are made here. */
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

/** ES256, RS256 and EdDSA. */
const ALGORITHMS = [-7, -257, -8];

/** Chromium refuses a longer list of passkeys. */
const MAX_OFFERED = 64;

const bytesOf = (text: string): Uint8Array<ArrayBuffer> =>
  Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (each) => each.charCodeAt(0));

const textOf = (bytes: ArrayBuffer): string =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');

/** Has a person sign with one of `passkeys`, whose names are given. */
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

/** Has a person decide on the request `id`, and hands that in. A rejection may have a reason. */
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

/** Has a person freeze the key with this id, and hands that in. */
export async function freeze(key: string, people: People): Promise<CommandResult<'give-freeze'>> {
  const passkeys = await passkeysOf(people);
  const signed = await sign(await ask<FreezeChallenge>('/freeze-challenge', { key }), passkeys);
  return await ask('/give-freeze', { freeze: signed });
}

/** Has the person at this window sign a challenge. The result has its other fields, too. */
export const signAsPerson = async <C extends Pick<Challenge, 'challenge' | 'rpId'>>(
  challenge: C,
  people: People,
) => sign(challenge, await passkeysOf(people));

/** Opens a session for the person of that name. */
export async function signInAs(name: string): Promise<void> {
  const { passkeys, ...challenge } = await ask<SignInChallenge>('/sign-in-challenge', { person: name });
  await openSession('/sign-in', await sign(challenge, new Map(passkeys.map((id) => [id, challenge.person]))));
}

/** Has the person of that name choose a key and freeze it, without a session. Returns the name of the key, unless they cancel. */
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

/** The passkeys that the person at this window may have: the name of their owner by their ids. */
async function passkeysOf(people: People): Promise<ReadonlyMap<string, string>> {
  const of = (owners: People) =>
    new Map(owners.flatMap(({ name, passkeys }) => passkeys.map((each) => [each.id, name])));
  const passkeys = of(people.filter(({ name }) => name === (session.person ?? name)));
  if (passkeys.size === 0) throw new Error('nobody has a passkey yet: create one under Approvers and rules');
  return passkeys.size <= MAX_OFFERED ? passkeys : of([await askWho(people)]);
}

/** The name that was typed last. */
let lastName = '';

/** In a session that a link has opened, the person of a large team says who they are. */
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

/** Makes a passkey for a person, and offers it to all parties. */
export async function enrol(person: string, { rpId, people }: ConsoleState['approvals']): Promise<void> {
  const own = people.find(({ name }) => name === person)?.passkeys ?? [];
  await useFirst({ person, passkey: await createPasskey(person, rpId!, own) });
}

/** Has the device create a passkey, unless it holds one of `own`. */
export async function createPasskey(person: string, rpId: string, own: readonly Passkey[]): Promise<Passkey> {
  const credential = (await navigator.credentials.create({
    publicKey: {
      rp: { id: rpId, name: 'ecdsa-mpc' },
      user: { id: crypto.getRandomValues(new Uint8Array(16)), name: person, displayName: person },
      // Who made it is of no interest: the first use is what counts.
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

/** Has a person use a new passkey at this console for the first time. It may have been made at that of another party. */
export async function useFirst({ person, passkey }: Pick<Enrolment, 'person' | 'passkey'>): Promise<void> {
  const challenge = await ask<Challenge>('/challenge', { person, passkey });
  const proof = await sign(challenge, new Map([[passkey.id, person]]));
  await ask('/enrol', { person, passkey, proof });
}
