/**
 * Handles retries of the AWS KMS calls that create a key or an alias. Approval may take longer than a client
 * waits, so clients retry. But `CreateKey` has no parameter that distinguishes a retry from a call for a
 * second key.
 *
 * This file uses three terms:
 *
 * - A call is one use of the AWS SDK by an application.
 * - An attempt is one HTTP request that the SDK sends for a call. All attempts of a call have the same
 *   "invocation id" header.
 * - A request is the operation that the daemon asks the parties to approve and run.
 *
 * These rules decide which request an attempt gets:
 *
 * - An attempt with the same invocation id as an earlier attempt is a retry. It gets the same request.
 * - A new call takes over an earlier request with the same parameters, if the earlier caller has left without
 *   a result.
 * - Any other call creates its own request. Two callers never get the same key.
 */
import type { IncomingMessage } from 'node:http';
import { toHex } from '../../../../core/bytes.js';
import type { Clock } from '../../../../core/clock.js';
import { memoized } from '../../../../core/memoized.js';
import { withHint } from '../../../../core/with-hint.js';
import { messageDigest } from '../../../../mpc/crypto/curve/digest.js';
import type { OperationResult } from '../../../../signer/api/schemas.js';
import type { Client } from '../../../../signer/service/clients/clients.js';
import { type ClientRequest, REMEMBERED_MILLIS } from '../../../../signer/service/clients/requests.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import { AuthenticationError } from '../authenticate.js';
import type { RequestReplayGuard } from '../replay.js';
import { KmsError } from './errors.js';

/** One HTTP request. An AWS SDK makes one or more attempts for each call. */
export interface KmsAttempt {
  /** The hash of the invocation id, which an AWS SDK sends with all attempts of one call. */
  readonly invocation: string | undefined;
  readonly isGone: () => boolean;
  /** Throws if this HTTP request may be a replay: its AWS signature may have been used before. */
  readonly checkFresh: () => Promise<void>;
  /**
   * Records the AWS signature of a retry as used. Otherwise an attacker could replay the retry after the
   * daemon has forgotten the call. The replay would then count as a new call.
   */
  readonly noteUse: () => void;
  /**
   * For the KMS call `Sign`. Runs `ask`, which asks the parties to sign. If this HTTP request is a replay,
   * returns the request that the original has created instead.
   */
  readonly once: RequestReplayGuard['once'];
}

export function attemptOf(
  { headers, socket }: IncomingMessage,
  clock: Clock,
  guard: RequestReplayGuard,
): KmsAttempt {
  const invocation = headers['amz-sdk-invocation-id'];
  const orThrottled = async <T>(use: () => T | Promise<T>): Promise<T> => {
    try {
      return await use();
    } catch (error) {
      if (!(error instanceof AuthenticationError)) throw error;
      // The HTTP request looks like a replay, but the client may be honest. boto3, the AWS SDK for Python,
      // gives the same AWS signature to identical calls within one second. So wait a second and report
      // throttling. boto3 then retries with a later timestamp.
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

/** The maximum number of calls that are remembered for one client, including the calls in progress. */
const MAX_CALLS = 2_000;

interface RememberedKmsCall {
  /** The hash of the call's parameters. Calls with the same parameters have the same hash. */
  readonly order: string;
  readonly request: Promise<ClientRequest>;
  /** The latest attempt of the call. */
  attempt: KmsAttempt;
  /** `left` means that the client got no result: it was told to retry, or has disconnected. */
  state: 'waiting' | 'left' | 'answered';
}

const callsOf = memoized((_client: Client) => new Set<RememberedKmsCall>());

/**
 * Finds the request for this attempt and `params`, by the rules at the top of this file. If there is none,
 * calls `ask` to create one. Returns the request's result, or undefined while the request waits for approval.
 */
export async function answerOnce(
  session: ClientSession,
  attempt: KmsAttempt,
  params: object,
  ask: () => Promise<ClientRequest>,
): Promise<OperationResult | undefined> {
  const calls = callsOf(session.client);
  const hash = hashOf(JSON.stringify(params));
  const find = (isWanted: (call: RememberedKmsCall) => boolean) =>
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

const isAbandoned = ({ state, attempt }: RememberedKmsCall): boolean =>
  state === 'left' || (state === 'waiting' && attempt.isGone());

function begin(
  calls: Set<RememberedKmsCall>,
  clock: Clock,
  { order: params, attempt }: Pick<RememberedKmsCall, 'order' | 'attempt'>,
  ask: () => Promise<ClientRequest>,
): RememberedKmsCall {
  if (calls.size >= MAX_CALLS)
    throw new KmsError(
      'LimitExceededException',
      `the client has asked for ${MAX_CALLS} keys and aliases lately: ask again in ten minutes`,
    );
  const call: RememberedKmsCall = { order: params, request: ask(), attempt, state: 'waiting' };
  calls.add(call);
  const forget = (): void => void calls.delete(call);
  const forgetLater = (): void => void clock.after(REMEMBERED_MILLIS, forget);
  // Remember the call for a while even if its request fails. The request may have failed after the key was
  // stored, and a retry must not create a second key. If `ask` itself fails, no party has been asked, so
  // forget the call at once.
  call.request.then(({ outcome }) => outcome.then(forgetLater, forgetLater), forget);
  return call;
}
