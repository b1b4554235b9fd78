/** A draft of the next approval policy: the one in force, or an example, with the people who have enrolled since. */
import { OPERATION_NAMES, OPERATION_ROWS, type OperationName } from '../config/operations.js';
import type { Catalog } from '../content/catalog.js';
import type { PartyName } from '../core/errors.js';
import { asciiOnly } from '../core/untrusted.js';
import type { ApprovalPolicy, Passkey } from './policy.js';

/** A passkey that a person has used at two consoles. */
export interface NewPasskey {
  readonly person: string;
  readonly passkey: Passkey;
}

/** The text of the first file. It has no people yet: they enrol at the consoles that it names. */
export function firstDraft(
  consoles: ReadonlyMap<PartyName, string>,
  { tokens = [], chains = [], contracts = [], wallets = [] }: Partial<Catalog>,
): string {
  const [party = 'alice'] = consoles.keys();
  return textOf({
    version: 1,
    previous: null,
    rpId: commonDomain([...consoles.values()].map((origin) => new URL(origin).hostname)),
    consoles: Object.fromEntries(consoles),
    people: {},
    groups: {},
    lists: { payees: [] },
    tokens,
    chains,
    contracts,
    wallets,
    rules: [
      ...draftRulesOf('sign'),
      {
        name: 'small payments to known payees',
        operation: 'sign',
        kind: 'ethereum',
        chain: 1,
        asset: 'ETH',
        function: 'transfer',
        to: '@payees',
        amount: '0.1',
        perDay: '1',
        fee: '0.01',
        approvals: 1,
      },
      ...OPERATION_NAMES.filter((operation) => operation !== 'sign').flatMap(draftRulesOf),
    ],
    tests: [
      {
        name: 'bare digests are never signed',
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

/** The text of a file that can replace `policy`, with new passkeys and their people. */
export function nextDraft({ text, hash }: ApprovalPolicy, passkeys: readonly NewPasskey[]): string {
  const file = JSON.parse(text) as {
    previous: string;
    people: Record<string, { passkeys: Passkey[] }>;
  };
  file.previous = hash;
  for (const { person, passkey } of passkeys) {
    const known = Object.hasOwn(file.people, person) ? file.people[person] : undefined;
    if (known === undefined) file.people[person] = { passkeys: [passkey] };
    else if (!known.passkeys.some(({ id }) => id === passkey.id)) known.passkeys.push(passkey);
  }
  return textOf(file);
}

/** JSON on several lines, in ASCII. */
const textOf = (file: object): string =>
  `${JSON.stringify(file, null, 2).split('\n').map(asciiOnly).join('\n')}\n`;

/** The longest domain that all `hosts` are in. */
function commonDomain(hosts: readonly string[]): string {
  const [first = [], ...others] = hosts.map((host) => host.split('.').reverse());
  const different = first.findIndex((label, index) => others.some((labels) => labels[index] !== label));
  return (different < 0 ? first : first.slice(0, different)).toReversed().join('.');
}
