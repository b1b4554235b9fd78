/**
 * The passkeys, recovery keys, approval policy and messages that all runs use. They are deterministic, so
 * they are the same in every process.
 */
import { createECDH, createHash, createPrivateKey, createPublicKey } from 'node:crypto';
import { Transaction } from 'micro-eth-signer';
import { monthOf } from '#src/policy/spending/limits.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import { ed25519KeyOf } from '../certificates.js';
import { EPOCH, tenths } from './model/state.js';
import type { ApprovalPolicy, Budget, Message } from './model/trace.js';
import { APPROVERS, foundersOf, PARTIES, REFRESH_MILLIS, SECOND, type Setup, type Step } from './plan.js';

export const sha256 = (data: string | Uint8Array): Buffer => createHash('sha256').update(data).digest();

export const originOf = (party: string): string =>
  `http://localhost:${9001 + (PARTIES as readonly string[]).indexOf(party)}`;

/**
 * Derives an approver's passkey from their name. It uses Ed25519, because those signatures are deterministic.
 */
function passkeyOf(approver: string): Authenticator {
  const privateKey = ed25519KeyOf(approver);
  const key = createPublicKey(privateKey).export({ type: 'spki', format: 'der' }).toString('base64url');
  return Authenticator.restore({
    passkey: { id: sha256(key).toString('base64url'), algorithm: -8, key },
    pem: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  });
}

/** Only plans with senders have the last approver. Two senders would otherwise leave too few. */
const WITH_SPARE = [...APPROVERS, 'dora'];

export const PASSKEYS = new Map<string, Authenticator>(WITH_SPARE.map((name) => [name, passkeyOf(name)]));

/** Derives a recovery key of `party`. Its recovery keys are numbered from 0. */
export function recoveryKeyOf(
  party: string,
  number: number,
): { readonly privatePem: string; readonly publicPem: string } {
  const pair = createECDH('prime256v1');
  pair.setPrivateKey(sha256(`recovery ${party} ${number}`));
  const point = pair.getPublicKey();
  const [d, x, y] = [
    pair.getPrivateKey('base64url'),
    point.toString('base64url', 1, 33),
    point.toString('base64url', 33),
  ];
  const key = createPrivateKey({ key: { kty: 'EC', crv: 'P-256', d, x, y }, format: 'jwk' });
  return {
    privatePem: key.export({ type: 'pkcs8', format: 'pem' }) as string,
    publicPem: createPublicKey(key).export({ type: 'spki', format: 'pem' }) as string,
  };
}

/** The keys with which a cluster begins. */
export const FIRST_KEYS = {
  treasury: { curve: 'secp256k1', kinds: ['ethereum'] },
  releases: { curve: 'Ed25519', kinds: ['text'] },
} as const;

/** The recipients of payments. Initially, only the first is on the approval policy's allowlist. */
export const PAYEES = [`0x${'35'.repeat(20)}`, `0x${'66'.repeat(20)}`] as const;

/** An address that no list has. In some policies, the rule without approvers names it. */
export const PETTY_PAYEE = `0x${'77'.repeat(20)}`;

/** The time that the daemons get to start and to connect. */
export const START_MILLIS = 5 * SECOND;

/**
 * Returns the simulated time from which the steps are counted. It is late enough that the shares are due for
 * a refresh as soon as a party has a refresh schedule.
 */
export const startOf = ({ monthEndsAt, limits }: Setup): number =>
  monthEndsAt === undefined
    ? 2 * REFRESH_MILLIS + START_MILLIS
    : monthOf(EPOCH, limits?.monthZone).end - EPOCH - monthEndsAt;

const consolesOf = (parties: readonly string[]): object =>
  Object.fromEntries(parties.map((party) => [party, originOf(party)]));

const secondAfter = (time: number): string => `${new Date(time + 999).toISOString().slice(0, 19)}Z`;

/** Returns the plan's budget as a policy has it, or nothing if the plan has none. */
function plannedBudgets({ budget, limits }: Partial<Setup>): object[] | undefined {
  if (budget === undefined) return undefined;
  const { perDay, perMonth, payee } = budget;
  const to = payee === undefined ? undefined : [PAYEES[payee]];
  const monthZone = perMonth && limits?.monthZone;
  return [{ name: 'ether', assets: [{ chain: 1, asset: 'ETH' }], to, perDay, perMonth, monthZone }];
}

export function firstPolicy(setup: Setup): string {
  const { limits = { perDay: '1' }, hasLargePayments, including, holdEndsAt, refreshesAllKeys } = setup;
  const held =
    holdEndsAt === undefined
      ? []
      : [{ address: PAYEES[1], notBefore: secondAfter(EPOCH + startOf(setup) + holdEndsAt) }];
  const ether = {
    operation: 'sign',
    key: 'treasury',
    kind: 'ethereum',
    chain: 1,
    asset: 'ETH',
    function: 'transfer',
    to: ['@payees', '@own'],
    fee: '0.01',
  };
  const { payees, ...ofLarge } = setup.fileRules ?? {};
  const small = { ...ether, ...limits, to: payees === 'petty' ? [...ether.to, PETTY_PAYEE] : ether.to };
  const large = {
    ...ether,
    ...ofLarge,
    to: payees === 'any' ? undefined : ether.to,
    excludeSender: setup.senders && true,
  };
  return JSON.stringify({
    version: 1,
    previous: null,
    rpId: 'localhost',
    consoles: consolesOf(foundersOf(setup)),
    people: Object.fromEntries(
      (setup.senders ? WITH_SPARE : APPROVERS).map((name) => [
        name,
        { passkeys: [PASSKEYS.get(name)!.passkey] },
      ]),
    ),
    lists: { payees: setup.fileRules ? PAYEES : [PAYEES[0], ...held] },
    tokens: [],
    rules: [
      { name: 'small', ...small, approvals: 0 },
      ...(hasLargePayments ? [{ name: 'large', ...large, amount: '5', approvals: 2, including }] : []),
      { name: 'texts', operation: 'sign', key: 'releases', kind: 'text', approvals: 0 },
      { name: 'refresh', operation: 'refresh', key: refreshesAllKeys ? undefined : 'treasury', approvals: 0 },
      ...['keygen', 'reshare', 'terms', 'delete', 'approvals'].map((operation) => ({
        name: operation,
        operation,
        approvals: 2,
      })),
    ],
    budgets: setup.budget?.isLate ? undefined : plannedBudgets(setup),
  });
}

/** Returns the fields of an approval policy that change when an approver is removed. */
const without = ({ people, rules }: ApprovalPolicy, approver: string): object => ({
  people: { ...people, [approver]: undefined },
  rules: rules.map((rule) => (rule.including === approver ? { ...rule, including: undefined } : rule)),
});

/** Returns the next version of an approval policy, with `edit` applied. */
export function editPolicy(
  text: string,
  previous: string,
  edit: Step<'change-policy'>['edit'],
  setup: Partial<Setup> = {},
): string {
  const file: ApprovalPolicy & { tokens: object[] } = JSON.parse(text);
  const { tokens, lists, rules, budgets } = file;
  const scaled = (all: readonly Budget[] | undefined, factor: number): object[] | undefined =>
    all?.map((each) => {
      const [perDay, perMonth] = [each.perDay, each.perMonth].map(
        (limit) => limit && String(Math.max(5, Math.floor(factor * tenths(limit))) / 10),
      );
      return { ...each, perDay, perMonth };
    });
  const renamed = (keepsTotals: boolean): object[] | undefined =>
    budgets?.map((each) => ({
      ...each,
      name: `new ${each.name}`,
      totals: keepsTotals ? (each.totals ?? each.name) : undefined,
    }));
  const token = {
    chain: 10,
    address: `0x${String(11 + tokens.length).repeat(20)}`,
    symbol: `T${tokens.length}`,
    decimals: 6,
  };
  const changes = {
    'add a payee': { lists: { payees: PAYEES } },
    'swap the payee': { lists: { payees: PAYEES.filter((each) => each !== lists.payees[0]) } },
    'add a supplier': {
      lists: { payees: [...lists.payees, `0x${String(80 + lists.payees.length).repeat(20)}`] },
    },
    'add an automatic rule': {
      rules: [...rules, { ...rules[0], name: `easy ${rules.length}`, perDay: '9' }],
    },
    'list a token': { tokens: [...tokens, token] },
    'remove cleo': without(file, 'cleo'),
    'halve the limit': { rules: scaled(rules, 0.5) },
    'double the limit': { rules: scaled(rules, 2) },
    'add the budget': { budgets: plannedBudgets(setup) },
    'lower the budget': { budgets: scaled(budgets, 0.5) },
    'rename the budget': { budgets: renamed(false) },
    'rename the budget, and keep its totals': { budgets: renamed(true) },
    'widen the budget': { budgets: budgets?.map((each) => ({ ...each, to: undefined })) },
    'add a chain to the budget': {
      budgets: budgets?.map((each) => ({
        ...each,
        assets: [10, 1].map((chain) => ({ chain, asset: 'ETH' })),
      })),
    },
    'remove the budget': { budgets: undefined },
  };
  return JSON.stringify({ ...file, ...changes[edit], previous });
}

/** Returns the edits with which a command would have made the policy `next`, if there is such a command. */
export function editsOf(next: string, edit: Step<'change-policy'>['edit']): object[] | undefined {
  const { lists, tokens }: ApprovalPolicy & { tokens: object[] } = JSON.parse(next);
  if (edit === 'add a supplier') return [{ edit: 'add-payee', address: lists.payees.at(-1) }];
  return edit === 'list a token' ? [{ edit: 'add-token', ...tokens.at(-1) }] : undefined;
}

/**
 * Returns the next version of an approval policy, with the approver added if `isNamed` is true, and otherwise
 * removed.
 */
export function withApprover(text: string, previous: string, approver: string, isNamed: boolean): string {
  const file: ApprovalPolicy = JSON.parse(text);
  const people = { ...file.people, [approver]: { passkeys: [PASSKEYS.get(approver)!.passkey] } };
  return JSON.stringify({ ...file, ...(isNamed ? { people } : without(file, approver)), previous });
}

/** Returns the next version of an approval policy, with consoles for exactly these parties. */
export const withConsoles = (text: string, previous: string, parties: readonly string[]): string =>
  JSON.stringify({ ...JSON.parse(text), consoles: consolesOf(parties), previous });

/** Returns the approval policy without its monthly limit, and without its budget. */
export const withoutLongLimits = (text: string): string =>
  JSON.stringify(
    JSON.parse(text, (name, value) =>
      ['perMonth', 'monthZone', 'budgets'].includes(name) ? undefined : value,
    ),
  );

/** The fee of each transaction that {@link bytesOf} creates, in gwei. */
export const PAYMENT_FEE = 210_000;

export function bytesOf({ number, amount, payee }: Message): Buffer {
  if (payee === undefined) return Buffer.from(`release ${number}`);
  const fields = {
    to: payee,
    value: BigInt(amount) * 10n ** 17n,
    nonce: BigInt(number),
    maxFeePerGas: 10n ** 10n,
  };
  return Buffer.from(Transaction.prepare(fields).toBytes({ includeSignature: false }));
}
