/**
 * Calls that make something, and their retries. `CreateKey` has no member that tells a retry from a call for a second key, and
 * people may take longer to approve a key than a client waits. So:
 *
 * - An attempt with the invocation id of an earlier one is a retry, and gets the answer to the same request.
 * - A new call takes over a request for the same order whose caller has left without an answer.
 * - Any other call makes a request of its own. Two callers never get the same key.
 */
import type { IncomingMessage } from 'node:http';
import { toHex } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { memoized } from '../../../core/memoized.js';
import { withHint } from '../../../core/with-hint.js';
import { messageDigest } from '../../../crypto/curve/digest.js';
import type { Client } from '../../../service/clients/clients.js';
import { type ClientRequest, REMEMBERED_MILLIS } from '../../../service/clients/requests.js';
import type { ClientSession } from '../../../service/clients/session.js';
import type { OperationResult } from '../../../service/schemas.js';
import { AuthenticationError } from '../authenticate.js';
import type { Guard } from '../replay.js';
import { KmsError } from './errors.js';

/** One request over HTTP. A call of an SDK makes one attempt or several. */
export interface Attempt {
  /** What an SDK sends with all attempts of one call. */
  readonly invocation: string | undefined;
  /** Whether the client has hung up. */
  readonly isGone: () => boolean;
  /** Throws for a signed request that may have been carried out before. */
  readonly checkFresh: () => Promise<void>;
  /** Notes the signature of a retry, which could otherwise be sent again as a new call. */
  readonly noteUse: () => void;
  /** Has `ask` make a request for a signature, unless this very attempt has come before. */
  readonly once: Guard['once'];
}

export function attemptOf({ headers, socket }: IncomingMessage, clock: Clock, guard: Guard): Attempt {
  const invocation = headers['amz-sdk-invocation-id'];
  const orThrottled = async <T>(use: () => T | Promise<T>): Promise<T> => {
    try {
      return await use();
    } catch (error) {
      if (!(error instanceof AuthenticationError)) throw error;
      // boto3 gives equal calls within one second the same signature. It retries after this error, with a later time.
      await new Promise<void>((resolve) => clock.after(1_000, resolve));
      throw new KmsError('ThrottlingException', withHint(error));
    }
  };
  return {
    invocation: invocation ? hashOf(String(invocation)) : undefined,
    isGone: () => socket.destroyed,
    noteUse() {
      try {
        guard.use();
      } catch (error) {
        if (!(error instanceof AuthenticationError)) throw error;
      }
    },
    checkFresh: () => orThrottled(guard.use),
    once: (ask) => orThrottled(() => guard.once(ask)),
  };
}

const hashOf = (text: string): string => toHex(messageDigest(Buffer.from(text)));

/** Most calls of one client that are open or remembered. */
const MAX_CALLS = 2_000;

interface Call {
  /** The hash of the command and its members. */
  readonly order: string;
  readonly request: Promise<ClientRequest>;
  /** The latest attempt, and how it stands. `left`: the client was told to ask again, or has hung up. */
  attempt: Attempt;
  state: 'waiting' | 'left' | 'answered';
}

const callsOf = memoized((_client: Client) => new Set<Call>());

/**
 * The result of the request for `order` that belongs to `attempt`, or `undefined` while it waits for approval. `ask` makes
 * the request if there is none.
 */
export async function answerOnce(
  session: ClientSession,
  attempt: Attempt,
  order: object,
  ask: () => Promise<ClientRequest>,
): Promise<OperationResult | undefined> {
  const calls = callsOf(session.client);
  const hash = hashOf(JSON.stringify(order));
  const find = (isWanted: (call: Call) => boolean) =>
    [...calls].find((call) => call.order === hash && isWanted(call));
  const { invocation } = attempt;
  const retried = () => invocation && find((call) => call.attempt.invocation === invocation);
  if (retried()) attempt.noteUse();
  else await attempt.checkFresh();
  const call = retried() || find(isAbandoned) || begin(calls, session.clock, { order: hash, attempt }, ask);
  const wasAnswered = call.state === 'answered';
  call.attempt = attempt;
  if (!wasAnswered) call.state = 'waiting';
  let isOver = true;
  try {
    const result = await session.answerTo(await call.request);
    isOver = result !== undefined;
    return result;
  } finally {
    if (call.attempt === attempt && !wasAnswered)
      call.state = isOver && !attempt.isGone() ? 'answered' : 'left';
  }
}

const isAbandoned = ({ state, attempt }: Call): boolean =>
  state === 'left' || (state === 'waiting' && attempt.isGone());

function begin(
  calls: Set<Call>,
  clock: Clock,
  { order, attempt }: Pick<Call, 'order' | 'attempt'>,
  ask: () => Promise<ClientRequest>,
): Call {
  if (calls.size >= MAX_CALLS)
    throw new KmsError(
      'LimitExceededException',
      `the client has asked for ${MAX_CALLS} keys and aliases lately: ask again in ten minutes`,
    );
  const call: Call = { order, request: ask(), attempt, state: 'waiting' };
  calls.add(call);
  const forget = (): void => void calls.delete(call);
  const forgetLater = (): void => void clock.after(REMEMBERED_MILLIS, forget);
  // A failure is remembered, too: it may have come after the key was stored. An order that nobody was asked about is not.
  call.request.then(({ outcome }) => outcome.then(forgetLater, forgetLater), forget);
  return call;
}
