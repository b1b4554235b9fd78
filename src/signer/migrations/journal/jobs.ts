/** Converts the jobs and the replacements of payments that versions 0.5 to 0.7 have left unfinished. */
import { z } from 'zod';
import type { JournalContext } from '../context.js';
import { withCause } from './causes.js';
import type { Claim } from './claims.js';
import { type RequestFinder, requestFinder } from './durable-requests.js';
import { LEFT_OVER, leftoversOf, type OpenRow } from './leftovers.js';
import { batchOf, convertOrder, type Order, type OrderContext, orderSchema, withoutTies } from './orders.js';
import { convertRows } from './rows.js';

const text = z.string().optional();
const mark = z.literal(true).optional();

const signingSchema = z.strictObject({ request: z.string(), index: z.int(), message: z.string() });
type Signing = z.output<typeof signingSchema>;

/** Version 0.5 found the request of a signing by the hash of its call. */
const signingOf05Schema = z.strictObject({
  ticket: z.string(),
  index: z.int(),
  message: z.string(),
  owner: z.string(),
});

const stateSchema = z.looseObject({
  is: z.string(),
  grant: z
    .looseObject({
      asked: z
        .looseObject({ request: z.string(), policy: text, paymentHash: text, isPart: z.boolean().optional() })
        .optional(),
    })
    .optional(),
  signing: signingSchema.optional(),
  reason: text,
  cause: text,
});
type State = z.output<typeof stateSchema>;

const jobSchema = z.looseObject({
  order: orderSchema,
  call: z.string(),
  /** The later calls that have repeated it together with other rows. */
  repeatedIn: z.array(z.string()).optional(),
  state: stateSchema.optional(),
  // In version 0.5, these stood in for `state`.
  nonce: z.int().optional(),
  signing: signingOf05Schema.optional(),
  isShared: z.boolean().optional(),
  isParked: mark,
  closing: text,
  isCancelled: mark,
  // Before version 0.7, these stood in for the order's `asked`.
  needsApprovers: mark,
  isNeverAutomatic: mark,
  isWithdrawn: mark,
});
type Job = z.output<typeof jobSchema>;

const WITHDRAWN = {
  cause: 'withdrawn',
  reason: 'it waited for the approval of another payment of its file, which has failed',
  isCancelled: true,
} as const;

/** `unpaid` has the converted claims by their names. `shown` makes the last change of each order. */
export function convertJobs(
  context: OrderContext & Pick<JournalContext, 'journal'>,
  unpaid: ReadonlyMap<string, Claim>,
  shown: (order: Order) => Order,
): void {
  const table = context.journal.table('payment jobs', jobSchema);
  const findRequest = requestFinder(context);
  const jobs = new Map<string, JobWithState>();
  for (const name of table.keys()) {
    const stored = table.getIfIntact(name);
    if (stored === undefined) continue;
    const job = withoutMarks(
      stored.state ? { ...stored, state: stored.state } : fromJobOf05(stored, findRequest),
    );
    const order = convertOrder(context, job.order, isDecidedByPeople(unpaid.get(name)) || undefined);
    jobs.set(name, { ...job, order, state: convertState(job.state) });
  }
  const ofPeers = [...unpaid].filter(([name, { isChosen }]) => !isChosen && !table.has(name));
  const leftovers = leftoversOf(
    [
      ...Array.from(jobs, ([name, job]) => rowOf(name, job, unpaid.get(name))),
      ...ofPeers.map(([name, { order }]) => ({ name, order })),
    ],
    unpaid.values(),
  );
  for (const [name, { order }] of ofPeers.filter(([each]) => leftovers.has(each)))
    jobs.set(name, {
      order,
      owner: '',
      since: order.since,
      call: name,
      isForPeer: true,
      state: { is: 'new' },
    });
  for (const [name, { repeatedIn: _tied, order, call, state, ...job }] of jobs)
    table.put(name, {
      ...job,
      order: shown(withoutTies(order)),
      // A repeat of the call may add jobs for its other rows, and all of them must be judged together.
      call: batchOf(order) ?? call,
      state: leftovers.has(name) ? withdrawn(state, LEFT_OVER) : state,
    });
}

const isDecidedByPeople = (claim: Claim | undefined): boolean =>
  claim?.accepted?.binding.approvers !== undefined ||
  (!!claim?.isChosen && claim.accepted?.binding.cause === 'rejected');

/** The job of a payment that a peer leads may not have learnt yet what its claim says. */
const rowOf = (
  name: string,
  { order, call, repeatedIn = [], state }: JobWithState,
  claim?: Claim,
): OpenRow => ({
  name,
  order: { ...order, asked: order.asked ?? claim?.order.asked, sum: order.sum ?? claim?.order.sum },
  calls: [call, ...repeatedIn],
  state: state.is,
  request: state.grant?.asked?.request,
});

type JobWithState = Job & { readonly state: State };

function fromJobOf05(stored: Job, findRequest: RequestFinder): JobWithState {
  const { nonce, signing, closing, isCancelled, isShared: _shared, isParked: _parked, ...job } = stored;
  // Its grant has no ceiling, because the approvers of 0.5 have signed the fees themselves.
  const open: State =
    signing === undefined || nonce === undefined
      ? { is: 'new' }
      : { is: 'signing', grant: {}, nonce, signing: fromSigningOf05(signing, findRequest) };
  const state = closing === undefined ? open : closed(open, { reason: closing, isCancelled });
  return { ...job, isNeverAutomatic: job.needsApprovers, state };
}

/** If the daemon has stopped before it opened the request, the signing gets an id that no request has. */
function fromSigningOf05(
  { ticket, owner, index, message }: z.output<typeof signingOf05Schema>,
  findRequest: RequestFinder,
): Signing {
  return { request: findRequest(owner, 'order', ticket)?.id ?? '', index, message };
}

function withoutMarks({ needsApprovers, isNeverAutomatic, isWithdrawn, ...job }: JobWithState): JobWithState {
  // If another row of its file has failed, 0.6 held a row for the approvers even if only an automatic rule
  // fitted it. Without `asked`, the next plan would pay it.
  if (isNeverAutomatic || (isWithdrawn && needsApprovers))
    return { ...job, order: { ...job.order, asked: true } };
  if (!isWithdrawn || job.state.is === 'signing') return job;
  return { ...job, state: withdrawn(job.state, WITHDRAWN) };
}

const withdrawn = (state: State, why: Parameters<typeof closed>[1]): State =>
  state.is === 'closing' ? { ...state, isCancelled: true } : closed(state, why);

function closed(
  { grant, signing }: State,
  why: Pick<State, 'cause' | 'reason'> & Pick<Job, 'isCancelled'>,
): State {
  return { is: 'closing', ...why, request: grant?.asked?.request ?? (signing?.request || undefined) };
}

function convertState(state: State): State {
  if (state.grant?.asked === undefined) return withCause(state);
  const { isPart: _unused, ...asked } = state.grant.asked;
  return { ...state, grant: { ...state.grant, asked } };
}

const replacementSchema = z.looseObject({
  signing: z.union([signingSchema, signingOf05Schema]),
  owner: text,
});

export function convertReplacements(context: Pick<JournalContext, 'journal'>): void {
  const findRequest = requestFinder(context);
  convertRows(context.journal.table('payment replacements', replacementSchema), (replacement) => {
    const { signing } = replacement;
    return 'ticket' in signing
      ? { ...replacement, owner: signing.owner, signing: fromSigningOf05(signing, findRequest) }
      : replacement;
  });
}
