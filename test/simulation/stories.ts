/**
 * Hand-written plans ("stories") for situations that need too many coincidences for random seeds to hit them
 * often. In each story, alice makes one request, usually for a durable signature.
 */
import type { OldImage } from './machine.js';
import type { Plan, Step } from './plan.js';

type Cue = NonNullable<Step['cue']>;

const ASK: Step & { readonly kind: 'ask' } = {
  ...{ kind: 'ask', operation: 'sign', party: 'alice', at: 3_000, millis: 0, count: 1 },
  ...{ isPatient: true, durableAfter: 0, isForAll: false, avoidsLiar: false },
};

/** Returns a step that kills `party` at `at` milliseconds after `cue`, and restarts it after `millis`. */
const kill = (party: string, cue: Cue, at: number, millis: number, image?: OldImage): Step => ({
  ...{ kind: 'kill', party, cue, at, millis, image },
});

const stop = (kind: 'cancel' | 'reject', party: string, cue: Cue, at: number): Step => ({
  ...{ kind, party, cue, at, millis: 0 },
});

const cut = (party: string, peer: string, cue: Cue, at = 0): Step => ({
  kind: 'cut',
  party,
  peer,
  cue,
  at,
  millis: 90_000,
});

const story = (more: Partial<Plan>, ...steps: readonly Step[]): Plan => ({
  ...{ seed: 1, curve: 'P-256', parties: ['alice', 'bob', 'carol'], threshold: 2, presignatures: 0 },
  ...{ hasRealSessions: false, hasPeople: false, steps: [ASK, ...steps], ...more },
});

const SLOW_START = { hasPeople: true, resumeMillis: 2_000 };

export const STORIES = {
  'a holder that was never asked learns of a cancellation that an old disk image lacks': story(
    { resumeMillis: 2_000 },
    kill('alice', 'request', 0, 100),
    kill('bob', 'end', 2_000, 90_000),
    stop('cancel', 'alice', 'opened', 1_000),
    kill('alice', 'end', 3_000, 100, { back: 'failed', part: 'disk' }),
  ),
  'an old disk image lacks the signature, and its signer restarts before another holder': story(
    {},
    kill('alice', 'done', 500, 100, { back: 'signing', part: 'disk' }),
    kill('bob', 'done', 500, 20_000),
    kill('carol', 'done', 500, 30_000),
  ),
  'an old disk image lacks the signature, and all holders are running': story(
    {},
    kill('alice', 'done', 500, 100, { back: 'signing', part: 'disk' }),
  ),
  'a rejection arrives before the request is resumed, and its sender goes offline': story(
    SLOW_START,
    cut('bob', 'carol', 'request'),
    kill('alice', 'request', 50, 5_000),
    stop('reject', 'bob', 'request', 2_000),
    kill('bob', 'opened', 1_000, 90_000),
  ),
  'a holder relays a rejection before the request is resumed, and goes offline': story(
    { ...SLOW_START, parties: ['alice', 'bob', 'carol', 'dave'] },
    kill('alice', 'request', 50, 5_000),
    cut('bob', 'alice', 'request', 1_000),
    cut('bob', 'dave', 'request', 1_000),
    stop('reject', 'bob', 'opened', 400),
    kill('carol', 'opened', 1_800, 90_000),
  ),
  'a rejection arrives before a request that is only in the journal is resumed': story(
    SLOW_START,
    kill('alice', 'request', 50, 5_000, { back: 'requested', part: 'log' }),
    stop('reject', 'bob', 'request', 2_000),
  ),
  'a rejection reaches a signer that has sent its partial signature, but not the initiator': story(
    { hasPeople: true },
    cut('alice', 'carol', 'begin'),
    kill('alice', 'signing', 0, 5_000),
    stop('reject', 'carol', 'signing', 2_000),
    kill('carol', 'signing', 4_000, 90_000),
  ),
  'the initiator is killed when a partial signature is sent': story(
    { threshold: 3 },
    kill('alice', 'signing', 0, 1_000),
  ),
  'the initiator is killed when it has the signature': story({}, kill('alice', 'done', 1_000, 1_000)),
  'a cancellation arrives while a signer is offline': story(
    {},
    kill('bob', 'begin', 0, 5_000),
    stop('cancel', 'alice', 'begin', 2_000),
  ),
  'a peer connection breaks when one of two receivers has the signature': story({
    steps: [{ ...ASK, durableAfter: undefined, isForAll: true }, cut('alice', 'bob', 'done')],
  }),
  'a signer is killed when its partial signature has arrived': story({
    steps: [{ ...ASK, durableAfter: undefined }, kill('bob', 'done', 0, 1_000)],
  }),
  'a refresh is interrupted': story({
    steps: [{ ...ASK, operation: 'refresh' }, kill('bob', 'begin', 0, 1_000)],
  }),
} satisfies Record<string, Plan>;

/** A plan in which alice and the dishonest party repeatedly request signatures that need three signers. */
export const AMONG_THREE_SIGNERS = story({
  ...{ parties: ['alice', 'bob', 'carol', 'dave'], threshold: 3, liar: 'bob', hasRealSessions: true },
  steps: Array.from({ length: 8 }, (_, i) => ({
    ...ASK,
    ...{ at: 3_000 + 10_000 * i, party: i % 4 === 3 ? 'bob' : 'alice', isForAll: i % 2 === 0 },
  })),
});
