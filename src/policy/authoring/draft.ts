/**
 * Creates drafts of an approval policy: either a copy of the policy in force, or a first policy with default
 * rules.
 */

import type { PartyName } from '../../core/errors.js';
import type { Catalog } from '../content/catalog.js';
import { OPERATION_NAMES, OPERATION_ROWS, type OperationName } from '../operations.js';
import type { ApprovalPolicy, Passkey } from '../policy.js';
import { appendAt, setAt, textOf } from './json-edits.js';

/** An approver's new passkey. It was created at one console, and confirmed at another. */
export interface NewPasskey {
  readonly person: string;
  readonly passkey: Passkey;
}

export const DEFAULT_APPROVALS = 2;

/**
 * The conditions that both payment rules below have. They allow the recipients in the list `payees`, and the
 * key's own address (`@own`). `@own` is needed because a stuck transaction is cancelled by a payment to
 * oneself.
 */
const PAYMENT = { operation: 'sign', to: ['@payees', '@own'] };

/** The limits on fees that a new rule for payments starts with, in the chain's coin. */
export const DEFAULT_FEES = { fee: '0.01', feesPerFile: '0.1', feesPerDay: '0.1' };

/**
 * The default rules for signing. There is deliberately no rule that allows every message, because such a rule
 * would also allow payments without limits. The default rules for managing keys and the policy are in
 * policy/operations.ts.
 */
const SIGN_RULES = [
  { name: 'texts and files', operation: 'sign', kind: ['text', 'bytes'] },
  {
    name: 'ether to known payees',
    ...{ ...PAYMENT, kind: 'ethereum', chain: 1, asset: 'ETH', function: 'transfer' },
    ...{ amount: '1', perFile: '5', perDay: '5', ...DEFAULT_FEES },
  },
  {
    name: 'bitcoin to known payees',
    ...{ ...PAYMENT, kind: 'bitcoin', asset: 'BTC' },
    ...{ amount: '0.05', perDay: '0.25', fee: '0.001', feesPerDay: '0.005' },
  },
].map((rule) => ({ ...rule, approvals: DEFAULT_APPROVALS }));

const headOf = (consoles: ReadonlyMap<PartyName, string>) => ({
  version: 1,
  previous: null,
  rpId: commonDomain([...consoles.values()].map((origin) => new URL(origin).hostname)),
  consoles: Object.fromEntries(consoles),
  people: {},
});

/**
 * Returns the text of a temporary policy that names the consoles and allows nothing. It is in force while the
 * first approvers enrol their passkeys. Every party computes the same text.
 */
export const enrolmentDraft = (consoles: ReadonlyMap<PartyName, string>): string =>
  textOf({ ...headOf(consoles), rules: [] });

/**
 * Returns the text of the first policy. It has no approvers yet. They will enrol their passkeys at
 * `consoles`.
 */
export function firstDraft(
  consoles: ReadonlyMap<PartyName, string>,
  { tokens = [], chains = [], contracts = [], wallets = [] }: Partial<Catalog>,
): string {
  const [party = 'alice'] = consoles.keys();
  return fileOf({
    ...headOf(consoles),
    groups: {},
    lists: { payees: [] },
    tokens,
    chains,
    contracts,
    wallets,
    rules: [...SIGN_RULES, ...OPERATION_NAMES.flatMap(draftRulesOf)],
    tests: [
      {
        name: 'raw digests are never signed',
        request: { operation: 'sign', from: party, kind: 'digest' },
        expect: 'rejected',
      },
    ],
  });
}

function draftRulesOf(operation: OperationName): readonly object[] {
  const { draft } = OPERATION_ROWS[operation];
  return draft === null ? [] : [{ name: draft.name, operation, approvals: draft.approvals }];
}

/**
 * Returns the text of a draft that can replace the given policy, with the new passkeys and their approvers
 * added.
 */
export const nextDraft = ({ text, hash }: ApprovalPolicy, passkeys: readonly NewPasskey[]): string =>
  withPasskeys(setAt(text, ['previous'], hash), passkeys);

/**
 * Adds new passkeys and their approvers to the text of a draft. The result is not validated, because users
 * are still editing the draft.
 */
export function withPasskeys(draft: string, passkeys: readonly NewPasskey[]): string {
  const { people } = JSON.parse(draft) as { people: Record<string, { passkeys?: Passkey[] }> };
  return passkeys
    .filter(({ person, passkey }) => !people[person]?.passkeys?.some(({ id }) => id === passkey.id))
    .reduce((text, { person, passkey }) => appendAt(text, ['people', person, 'passkeys'], passkey), draft);
}

const fileOf = (file: object): string => `${textOf(file, '  ')}\n`;

/**
 * Returns the longest domain that all `hosts` belong to, such as `example.com` for `a.example.com` and
 * `b.example.com`.
 */
export function commonDomain(hosts: readonly string[]): string {
  const [first = [], ...others] = hosts.map((host) => host.split('.').reverse());
  const different = first.findIndex((label, index) => others.some((labels) => labels[index] !== label));
  return (different < 0 ? first : first.slice(0, different)).toReversed().join('.');
}
