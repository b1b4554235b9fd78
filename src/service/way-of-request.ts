/** How the order of a user becomes an answer, whichever endpoint it has come through. src/README.md has a picture. */
import { compiled } from '../core/codec.js';
import { commandEvent } from '../party/one-shot.js';
import type { Requester } from '../party/operations/operation.js';
import { type OperationName, operationOf } from '../party/operations/table.js';
import { keepingOf, openOrder, splitOrder } from './asking.js';
import { describeOutcome } from './describe.js';
import { parse } from './parse.js';
import type { Asker, OpenOrder, ServiceParts } from './parts.js';
import type { OperationResult } from './schemas.js';
import { TimeLimits } from './time-limits.js';

/**
 * Carries out an operation on keys. Calls `asked` with the id of the request, once the other parties are being asked. A request that
 * lasts from its first moment goes on by itself: its answer comes from the journal, and not from here.
 */
export async function wayOfRequest<N extends OperationName>(
  parts: ServiceParts,
  name: N,
  sent: object,
  asker: Asker,
  asked: (id: string, open: OpenOrder) => void,
): Promise<OperationResult<N> | undefined> {
  const { context, daemon } = parts;
  const { emit, client, maker } = asker;
  const operation = operationOf(name);

  // 1. Parse the fields that all orders share: the time limits, the note, and what rights depend on.
  const { asking, fields } = splitOrder(sent);
  using limits = new TimeLimits(asking, asker.signal, parts);

  // 2. Authorise. A client's order comes back with the whole id of its key, and a kind for each message.
  const order = parse(compiled(operation.order), asker.authorise(fields));
  using privateKey = operation.privateKey?.(order);

  // 3. Read. The order becomes a request with a quorum. This party reads each message as its peers will.
  const content = operation.requestOf(order, requester(parts, client, asking.note, asker.predecessors));
  emit(commandEvent(context, name, operation.participants(content, context), operation.facts(content)));
  const target = operation.backupTarget?.(order);
  if (target !== undefined) context.backups.check(target);
  const request = await daemon.read(content);
  asker.checkRead?.(request.messages);

  // 4. Ask. The request is recorded, and goes to each participant, whose rules or people decide.
  const backupTarget = target && (() => target);
  limits.signal.throwIfAborted();
  // No signal of its caller ends a lasting request.
  const signal = asker.lasting ? context.signal : limits.signal;
  const caller = { emit, signal, backupTarget, privateKey, maker };
  const keeping = keepingOf(asker, asking, order);
  const own = asker.lasting ? daemon.lasting.open(request, caller, keeping) : daemon.open(request, caller);
  const endLimits = limits.watch(own);
  asked(request.id, openOrder(daemon, own, keeping));

  // 5. Sign, or run the other operation, once all have approved. If a party fails, another quorum is asked.
  const running = daemon.run(own).finally(endLimits);
  // The end of a lasting request is stored, whatever it is.
  if (asker.lasting) return void running.catch(() => {});

  // 6. Answer. Clients are not told where backups are.
  const answer = running.then((outcome) => {
    const result = describeOutcome(context.self, name, outcome);
    return client === undefined ? result : { ...result, voided: undefined };
  });
  // Thousands of requests may wait for days, so this call keeps nothing of the order but a private key.
  return privateKey === undefined ? answer : await answer;
}

/** What an operation needs to choose a quorum. */
export function requester(
  { context, daemon }: ServiceParts,
  client: string | undefined,
  note?: string,
  predecessors?: string[],
): Requester {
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
