/**
 * Sign-in by passkey. A person gives a name, gets a challenge, and signs it.
 *
 * Anybody can ask for challenges, so the daemon stores none: a ticket carries its time and proves its origin by a MAC. Only a
 * right signature leaves a trace, which is one number for each person. Strangers get the same answers for every name.
 */

import { createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { type Assertion, checkAssertion } from '../../approvals/assertion.js';
import { freezeChallenge, personalFreezeSchema } from '../../approvals/freeze.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import type { Random } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { parse } from '../../service/parse.js';
import type { Holder } from './sessions.js';

/** How long a person has for the passkey. */
const TICKET_MICROS = 5 * 60_000_000;

const NAME = /^[a-z][a-z0-9-]{0,39}$/;
const nameSchema = z.strictObject({ person: z.string().trim().toLowerCase() });
const proofSchema = z.strictObject({
  person: z.string().regex(NAME),
  ticket: z.string().regex(/^\d{1,16}\.[\w-]{43}$/),
  credential: z.string(),
  authenticatorData: z.string(),
  clientData: z.string(),
  signature: z.string(),
});

export interface SignInChallenge {
  /** The name as the approval policy would write it. */
  readonly person: string;
  readonly ticket: string;
  /** Base64url. */
  readonly challenge: string;
  readonly rpId: string;
  /** The ids of the person's passkeys. */
  readonly passkeys: readonly string[];
}

export interface SignInContext {
  readonly self: PartyName;
  /** That of this console. */
  readonly origin: string;
  readonly clock: Pick<Clock, 'now' | 'millis'>;
  readonly random: Random;
  readonly policy: () => ApprovalPolicy | undefined;
  readonly isSuspended: (person: string) => boolean;
}

export class SignIn {
  readonly #context: SignInContext;
  readonly #secret: Uint8Array;
  /** Tickets age by the monotonic clock. This hides how long the daemon has run. */
  readonly #epoch: number;
  /** The time of the newest ticket, in microseconds. No two tickets have the same time. */
  #issued = 0;
  /** The time of the last ticket that each person has used. That ticket and all older ones are void. */
  readonly #used = new Map<string, number>();

  constructor(context: SignInContext) {
    this.#context = context;
    this.#secret = context.random(32);
    this.#epoch = context.clock.now().getTime() - context.clock.millis();
  }

  /** Throws `USAGE` for an order without a name. */
  challenge(order: unknown): SignInChallenge {
    const { person } = parse(nameSchema, order);
    if (!NAME.test(person))
      throw new MpcError('USAGE', 'a name has only the letters a to z, digits and hyphens', {
        hint: 'type your name as the approval policy has it, such as ann',
      });
    const policy = this.#context.policy();
    this.#issued = Math.max(this.#issued + 1, this.#micros());
    const ticket = this.#ticket(person, this.#issued);
    const decoys = decoysOf(person, policy, this.#secret);
    return {
      person,
      ticket,
      challenge: Buffer.from(this.#challengeOf(person, ticket)).toString('base64url'),
      rpId: policy?.rpId ?? new URL(this.#context.origin).hostname,
      passkeys: policy?.people.get(person)?.passkeys.map(({ id }) => id) ?? decoys,
    };
  }

  /** As {@link identify}, and refuses a suspended person. */
  check(order: unknown): Holder {
    const holder = this.identify(order);
    if (this.mayStay(holder)) return holder;
    throw new MpcError('FORBIDDEN', `${holder.person} is suspended`, {
      hint: 'ask an operator why; you can still freeze a key',
    });
  }

  /** Checks a freeze that comes without a session. Like a sign-in, its refusal does not tell which names exist. */
  checkFreeze(order: unknown): void {
    const { freeze } = parse(z.strictObject({ freeze: personalFreezeSchema }), order);
    this.#verify(freeze, freezeChallenge(freeze));
  }

  /** Checks a signed challenge, and uses it up. Throws `FORBIDDEN`, or `USAGE` for a faulty order. */
  identify(order: unknown): Holder {
    const { ticket, ...assertion } = parse(proofSchema, order);
    const { person, credential } = assertion;
    const issued = Number.parseInt(ticket, 10);
    const [given, right] = [Buffer.from(ticket), Buffer.from(this.#ticket(person, issued))];
    const isOurs = given.length === right.length && timingSafeEqual(given, right);
    if (!isOurs || this.#micros() >= issued + TICKET_MICROS) throw tooOld();
    const policy = this.#verify(assertion, this.#challengeOf(person, ticket));
    if (issued <= (this.#used.get(person) ?? 0)) throw tooOld();
    this.#used.set(person, issued);
    return { person, passkey: policy.people.get(person)!.passkeys.find(({ id }) => id === credential)! };
  }

  #verify(assertion: Assertion, challenge: Uint8Array): ApprovalPolicy {
    const { self, origin } = this.#context;
    const policy = this.#context.policy();
    if (policy === undefined) throw noSuchPasskey();
    try {
      // Another party's console could pass on a challenge of this one. So only this origin counts.
      const consoles = new Map([[self, origin]]);
      checkAssertion({ ...policy, consoles }, assertion, challenge);
    } catch (error) {
      throw asMpcError(error).code === 'FORBIDDEN' ? noSuchPasskey() : error;
    }
    return policy;
  }

  /** Whether the approval policy has that person with that passkey, and the person is not suspended. */
  mayStay({ person, passkey }: Holder): boolean {
    const passkeys = this.#context.policy()?.people.get(person)?.passkeys ?? [];
    const isListed = passkeys.some(({ id, key }) => id === passkey.id && key === passkey.key);
    return isListed && !this.#context.isSuspended(person);
  }

  #micros(): number {
    return Math.floor(this.#epoch + this.#context.clock.millis()) * 1000;
  }

  #ticket(person: string, issued: number): string {
    return `${issued}.${createHmac('sha256', this.#secret).update(`${issued} ${person}`).digest('base64url')}`;
  }

  #challengeOf(person: string, ticket: string): Uint8Array {
    return hash('sign-in', [this.#context.origin, person, ticket]);
  }
}

/**
 * Ids of passkeys for a name that is nobody's, as many and as long as those of some real person. They are made of a public key
 * that only the parties know, so that they are the same at every console and after a restart.
 */
function decoysOf(name: string, policy: ApprovalPolicy | undefined, otherSecret: Uint8Array): string[] {
  const people = [...(policy?.people.values() ?? [])];
  const secret = people[0]?.passkeys[0]?.key ?? otherSecret;
  const bytes = (place: number, length: number): Buffer =>
    Buffer.from(hash('sign-in decoy', [secret, name, BigInt(place)], length));
  const model = people[bytes(0, 4).readUInt32BE() % people.length];
  const lengths = model?.passkeys.map(({ id }) => Buffer.from(id, 'base64url').length) ?? [32];
  return lengths.map((length, at) => bytes(at + 1, length).toString('base64url'));
}

const tooOld = (): MpcError =>
  new MpcError('FORBIDDEN', 'this sign-in is too old, or was used before', { hint: 'try again' });

const noSuchPasskey = (): MpcError =>
  new MpcError('FORBIDDEN', 'that passkey does not sign in under that name at this console', {
    hint: 'check the name; a new passkey works once it is in the approval policy',
  });
