/** The routes and CSS of the Payments page, which shows the Ethereum account of one key. */
import { z } from 'zod';
import { payeeLists } from '../../../approvals/edits.js';
import type { ApprovalPolicy } from '../../../approvals/policy.js';
import { chainName } from '../../../content/ethereum/assets.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { hasEnded, type Payment } from '../../../core/payment.js';
import { chooseKey } from '../../../party/choose-key.js';
import { inForce, isPending } from '../../../party/sharings.js';
import { printId } from '../../../protocol/key-share.js';
import { parse } from '../../../service/parse.js';
import type { PaymentResult } from '../../../service/payment-schemas.js';
import type { Service } from '../../../service/service.js';
import { nameOf } from '../../../storage/keystore/attributes.js';
import type { ListedKey } from '../../../storage/keystore/keystore.js';
import { addressesIn } from './keys.js';
import type { ConsoleCall, ConsoleSection } from './section.js';
import { hasSend, senderOf } from './sender.js';
import { paymentChallenge, perform, review, withLabel } from './sending.js';

/** How long all windows share one answer of the nodes about a key's balances. */
export const BALANCES_MILLIS = 30_000;
/** The maximum number of keys to choose from. The Keys page has a link for each of the others. */
const MAX_CHOICES = 100;

const querySchema = z.strictObject({ key: z.string().max(80).optional(), after: z.string().optional() });

/** The description of an error. The page gets `message` with escapes (see `shownJson`). */
interface Problem {
  readonly message: string;
  readonly hint: string | undefined;
}

export interface Payee {
  readonly name: string;
  readonly address: string;
}

type Change = 'speed-up' | 'cancel';

export interface AccountView {
  /** The full id of the key. */
  readonly key: string;
  readonly name: string;
  readonly address: string;
  /** Why the session's user cannot send or speed up. Undefined if they can. */
  readonly noSend: Problem | undefined;
  readonly mayCancel: boolean;
  readonly payees: readonly Payee[];
  /** One page of payments, the latest first. `next` leads to the older ones. */
  readonly payments: readonly (Payment & {
    readonly chainName: string;
    readonly actions: readonly Change[];
  })[];
  readonly next: string | undefined;
  /** Why the payments cannot be listed. */
  readonly problem: Problem | undefined;
}

export interface PaymentsView {
  readonly keys: readonly Pick<AccountView, 'key' | 'name'>[];
  /** Undefined if no key signs Ethereum transactions. */
  readonly account: AccountView | undefined;
}

export type Balances = PaymentResult<'balances'>['balances'];

/** A pending key has no account yet, because nobody may send funds to it. */
const hasAccount = (key: ListedKey): boolean =>
  key.terms.kinds.includes('ethereum') && !isPending(inForce(key));

function problemOf(error: unknown): Problem {
  const { code, message, hint } = asMpcError(error);
  if (code === 'BUG') throw error;
  return { message, hint };
}

function whyNoSend(call: ConsoleCall, key: string, kind?: Change): Problem | undefined {
  try {
    senderOf(call, key, kind);
    return undefined;
  } catch (error) {
    return problemOf(error);
  }
}

/** Returns what can still change a payment. One that has a block stays `sent` only until that is final. */
function actionsFor({ state, block, replacement, party }: Payment, self: string): Change[] {
  if (hasEnded(state) || block !== undefined) return [];
  const isCancelling = replacement?.kind === 'cancel' && replacement.state !== 'failed';
  // A waiting payment is asked for again by the party at which it was submitted.
  return (state === 'sent' || party === self) && !isCancelling ? ['speed-up', 'cancel'] : ['cancel'];
}

const BY_NAME = new Intl.Collator('en', { numeric: true });

const payeesOf = memoized((policy: ApprovalPolicy): Payee[] => {
  const listed = payeeLists(policy).flatMap((list) => policy.lists.get(list) ?? []);
  return [
    ...new Set(listed.filter((text) => /^0x[0-9a-f]{40}$/i.test(text)).map((text) => text.toLowerCase())),
  ]
    .map((address) => ({ name: policy.names.get(address) ?? '', address }))
    .sort((a, b) => BY_NAME.compare(a.name, b.name));
});

/** The cached balances of a key. `mined` names the latest payments that were in blocks at the last look. */
const cacheOf = memoized(
  (
    _: Service,
    _key: string,
  ): { mined?: string; latest?: { until: number; readonly balances: Promise<Balances> } | undefined } => ({}),
);

async function describeAccount(call: ConsoleCall, listed: ListedKey, after?: string): Promise<AccountView> {
  const { service, user } = call;
  const { self, store, policyApprovals } = service.context;
  const { policy } = policyApprovals.file;
  const [key, name] = [printId(listed.keyId), nameOf(listed)];
  const address = hasAccount(listed) ? (await addressesIn(store, listed)).ethereum : undefined;
  if (address === undefined) throw new MpcError('USAGE', `the key ${name} signs no Ethereum transactions`);
  // The empty path leaves out derived accounts, whose payments can have the same ids as this account's. The
  // receiving address needs neither nodes nor peers, so it is shown even if the list fails.
  const { payments, next, problem } = await service.run('payments', { key, path: '', after }, user).then(
    ({ payments, next }) => ({ payments, next, problem: undefined }),
    (error: unknown) => ({ payments: [], next: undefined, problem: problemOf(error) }),
  );
  if (after === undefined && problem === undefined) {
    // A payment that is shown as paid must not stand beside the balance from before it.
    const cache = cacheOf(service, key);
    const mined = payments.flatMap(({ block, hash }) => (block === undefined ? [] : [hash])).join();
    if (mined !== (cache.mined ?? mined)) cache.latest = undefined;
    cache.mined = mined;
  }
  return {
    key,
    name,
    address,
    noSend: whyNoSend(call, key),
    mayCancel: whyNoSend(call, key, 'cancel') === undefined,
    payees: policy === undefined ? [] : payeesOf(policy),
    payments: payments.map((payment) => ({
      ...withLabel(payment, policy),
      chainName: chainName(payment.chain, policy),
      actions: actionsFor(payment, self),
    })),
    next,
    problem,
  };
}

/** Without a key in the query, the page shows the first of the choices. Keys with Send come first. */
async function describe(call: ConsoleCall): Promise<PaymentsView> {
  const { store } = call.service.context;
  const query = parse(querySchema, call.input);
  const rank = (key: ListedKey): number => (hasSend(call.service, key) ? 0 : key.terms.name === null ? 2 : 1);
  const choices = store
    .list()
    .filter((key) => hasAccount(key) && key.terms.state !== 'archived')
    .sort((a, b) => rank(a) - rank(b) || BY_NAME.compare(a.terms.name ?? '', b.terms.name ?? ''))
    .slice(0, MAX_CHOICES);
  const id = query.key === undefined ? undefined : chooseKey(store, query.key).keyId;
  const shown = id === undefined ? choices[0] : store.list([id])[0];
  return {
    keys: choices.map((key) => ({ key: printId(key.keyId), name: nameOf(key) })),
    account: shown && (await describeAccount(call, shown, query.after)),
  };
}

/** A failure is cached too, so that open windows add no load to a node that has trouble. */
async function balances({ service, params }: ConsoleCall): Promise<{ readonly balances: Balances }> {
  const { store, clock, signal } = service.context;
  const key = printId(chooseKey(store, params.key).keyId);
  const cache = cacheOf(service, key);
  if (cache.latest === undefined || cache.latest.until <= clock.millis()) {
    // Other windows share the answer, so closing this one must not abort the call.
    const asked = service.run('balances', { key }, { emit: () => {}, signal });
    const latest = {
      until: Number.POSITIVE_INFINITY,
      balances: asked
        .then(({ balances }) => balances)
        .finally(() => {
          latest.until = clock.millis() + BALANCES_MILLIS;
        }),
    };
    cache.latest = latest;
  }
  return { balances: await cache.latest.balances };
}

export const PAYMENTS: ConsoleSection = {
  routes: {
    'GET /payments': describe,
    'GET /balances/:key': balances,
    'POST /payments/review': review,
    'POST /payments/challenge': paymentChallenge,
    'POST /payments': perform,
  },
  style: `
.account { grid-template-columns: repeat(auto-fit, minmax(min(100%, 20rem), 1fr)); }
.account h2 { margin: 0 0 0.75rem; }
.account .rows > li { padding-block: 0.5rem; }
.account .rows > li:first-child { padding-top: 0; }
/* The chain's name moves to the next line before a balance breaks. */
.account .line > .balance { flex: 1 1 auto; font-size: 1.25rem; font-weight: 600; }
.balance .small { font-size: 0.6875rem; font-weight: 400; }
.receive { display: flex; flex-wrap: wrap; align-items: center; gap: 0.5rem 1rem; }
.receive > div { flex: 1 1 9rem; }
.receive p { margin: 0; }
.receive .buttons { margin: 0.75rem 0 0; }
/* Scanners need dark modules on white, also in the dark colour scheme. */
.qr { flex: none; width: 9.25rem; height: 9.25rem; border-radius: 0.25rem; background: #fff; fill: #000; shape-rendering: crispEdges; }
.rows > .payment + .payment { margin-top: 0.5rem; padding-top: 1.25rem; }
.payment .listed, .payment .unlisted { display: inline-block; }
.payment h3 { font-size: 1em; }
.payment .line { flex-wrap: nowrap; }
.payment .badge { white-space: nowrap; }
.payment dl { margin: 0.5rem 0 0; row-gap: 0.125rem; }
.payment > .buttons { margin-top: 0.75rem; }
.pair { display: grid; grid-template-columns: minmax(0, 1fr) minmax(0, 1fr); gap: 0.625rem; }
.pair > .field { margin: 0; }
`,
};
