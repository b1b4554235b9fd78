/**
 * Runs an operation, such as signing, from the API call to the result. The steps are the same for every
 * endpoint.
 *
 * This folder handles the calls that need other parties.
 */

import { type Clock, pause } from '../../../core/clock.js';
import { compiled } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import type { OperationResult } from '../../api/schemas.js';
import type { Daemon } from '../../daemon/daemon.js';
import type { DurableOptions } from '../../daemon/requests/durable/durable-requests.js';
import type { OwnRequest } from '../../daemon/requests/own-request.js';
import { destinationOf } from '../../party/backups/stored-backup.js';
import { commandEvent } from '../../party/one-shot.js';
import type { RequesterContext } from '../../party/operation.js';
import { type OperationName, operationOf } from '../../party/operations/table.js';
import { type CommonCallFields, splitParams } from '../call-fields.js';
import { describeOutcome } from '../describe/describe.js';
import { parse } from '../parse.js';
import type { OpenCall, Requester, ServiceParts } from '../parts.js';
import { TimeLimits } from './time-limits.js';

/**
 * Matches the idempotency keys that the daemon invents for JSON-RPC calls. No caller knows them, so the audit
 * logs do not get them.
 */
const OWN_KEY = /^(json-rpc-[0-9a-f-]{36}|in-place-of-[0-9a-f]{64})$/;

const RECONNECT_POLL_MILLIS = 50;

/**
 * Runs an operation on keys, and returns its result. Calls `onSubmitted` with the request id as soon as the
 * request is submitted to the other parties.
 *
 * If the request is durable from the start, this function returns undefined and the request continues in the
 * background. Its result is stored in the journal (the daemon's database on disk), where the caller can fetch
 * it.
 */
export async function handleRequest<N extends OperationName>(
  parts: ServiceParts,
  name: N,
  sent: object,
  requester: Requester,
  onSubmitted: (id: string, open: OpenCall) => void,
): Promise<OperationResult<N> | undefined> {
  const { context, daemon } = parts;
  const { emit, client, clientClaims, maker } = requester;
  const operation = operationOf(name);

  // 1. Parse the fields that all calls share: the time limits, the note, and the fields that the permission
  //    checks need.
  const { asking, fields } = splitParams(sent);
  using limits = new TimeLimits(asking, requester.signal, parts);

  // 2. Authorise. For a client, `authorise` also fills in the full id of the key and the type of each
  //    message.
  if (client !== undefined) context.limits.checkServesClients();
  const params = parse(compiled(operation.params), requester.authorise(fields));
  using privateKey = operation.privateKey?.(params);

  // 3. Decode. Choose a quorum and build the request. Then decode each message in the same way as the peers
  //    will.
  const build = operation.requestOf.bind(
    operation,
    params,
    requesterContextOf(parts, client, asking.note, requester),
  );
  const waitMillis = Math.min(context.reconnectingMillis?.() ?? 0, asking.connectTimeout ?? Infinity);
  if (waitMillis > 0) await untilConnected(build, waitMillis, context.clock, limits.signal);
  const content = build();
  const { idempotencyKey } = asking;
  if (idempotencyKey !== undefined && !OWN_KEY.test(idempotencyKey)) content.idempotencyKey = idempotencyKey;
  if (clientClaims !== undefined) content.clientClaims = clientClaims;
  emit(commandEvent(context, name, operation.participants(content, context), operation.facts(content)));
  const target = operation.backupTarget?.(params);
  if (target !== undefined) context.backups.check(target);
  const request = await daemon.validate(content);
  requester.checkRead?.(request.messages);

  // 4. Ask. Record the request and send it to each participant, whose rules or approvers decide on it.
  const backupTarget = target && destinationOf(target);
  limits.signal.throwIfAborted();
  // A durable request must outlive its caller, so it does not use the caller's signal.
  const signal = requester.durable ? context.signal : limits.signal;
  const caller = { emit, signal, backupTarget, privateKey, maker };
  const durableOptions = durableOptionsOf(requester, asking, params);
  const own = requester.durable
    ? daemon.durable.open(request, caller, durableOptions)
    : daemon.open(request, caller);
  const endLimits = limits.watch(own);
  onSubmitted(request.id, openCall(daemon, own, durableOptions));

  // 5. Run. Once all parties have approved, sign or perform the operation. If a party fails, another quorum
  //    is asked.
  const running = daemon.run(own).finally(endLimits);
  // The journal stores the outcome of a durable request, including an error, so the error can be ignored
  // here.
  if (requester.durable) return void running.catch(() => {});

  // 6. Answer. A client does not get `voided`, which says where the superseded backups are.
  const answer = running.then((outcome) => {
    const result = describeOutcome(context.self, name, outcome);
    return client === undefined ? result : { ...result, voided: undefined };
  });
  // Return the promise without `await`, so that this function's variables can be freed. That matters because
  // thousands of requests may wait for days. But a key import must `await`. Otherwise `using` would wipe
  // `privateKey` while the import still needs it.
  return privateKey === undefined ? answer : await answer;
}

/**
 * Waits until `build` finds enough connected parties, but no longer than `millis`. A new certificate or pin
 * replaces connections, and a call in that moment should not fail. `build` must not be a closure of
 * {@link handleRequest}, whose variables would then be kept for as long as the request is open.
 */
async function untilConnected(
  build: () => unknown,
  millis: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const end = clock.millis() + millis;
  while (clock.millis() < end && lacksPeers(build)) await pause(clock, RECONNECT_POLL_MILLIS, signal);
}

/** Whether a request cannot be built because too few parties are connected. */
function lacksPeers(build: () => unknown): boolean {
  try {
    build();
    return false;
  } catch (error) {
    return error instanceof MpcError && error.code === 'UNREACHABLE';
  }
}

/**
 * Returns the options that are stored with a durable request. `params` is the call after the operation's
 * schema has parsed it.
 */
const durableOptionsOf = (
  { owner, repetition, durable }: Requester,
  { timeout }: CommonCallFields,
  params: object,
): DurableOptions => ({
  owner,
  repetition,
  orders: durable?.orders,
  timeout,
  backup: (params as Pick<DurableOptions, 'backup'>).backup,
});

const openCall = ({ durable }: Daemon, own: OwnRequest, durableOptions: DurableOptions): OpenCall => ({
  progress: own,
  makeDurable: () => durable.makeDurable(own, durableOptions),
});

/** Collects the data that an operation needs to build its request and choose a quorum. */
export function requesterContextOf(
  { context, daemon }: ServiceParts,
  client: string | undefined,
  note?: string,
  { predecessors }: Pick<Requester, 'predecessors'> = {},
): RequesterContext {
  const { cluster, store, policyApprovals, fingerprintOf, clock, random } = context;
  return {
    cluster,
    store,
    policyApprovals,
    fingerprintOf,
    clock,
    random,
    client,
    note,
    predecessors,
    isUp: context.isUp,
    failuresOf: (peer) => daemon.initiator.failuresOf(peer),
  };
}
