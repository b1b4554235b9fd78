/** Compares the rows of a file of payees with an approval policy, and finds the edits that are needed. */

import { groupBy } from '../../core/collections.js';
import { MpcError } from '../../core/errors.js';
import { show } from '../../core/json-file.js';
import { normalizedAddress } from '../content/addresses.js';
import { namedItemSchema } from '../lists.js';
import type { ApprovalPolicy } from '../policy.js';
import { titled } from '../wording.js';
import { refusal, spellingKeyOf } from './lookups.js';
import { listFor, type NewPayee, type PayeeEdit, replacedAmong } from './payee-edits.js';

export interface ImportedPayee extends Omit<NewPayee, 'notBefore'> {
  readonly line: number;
}

export interface ImportOptions extends Pick<NewPayee, 'list' | 'notBefore'> {
  /** Whether a known name with another address gets that address. Otherwise the row is a problem. */
  readonly replace?: boolean | undefined;
}

export interface PayeeImport {
  readonly edits: readonly PayeeEdit[];
  /** The number of rows that the policy has already. */
  readonly unchanged: number;
  readonly problems: readonly string[];
}

/** An import never removes a payee. Throws `USAGE` if it is not clear which list is meant. */
export function importOf(
  policy: ApprovalPolicy,
  rows: readonly ImportedPayee[],
  { list: defaultList, notBefore, replace }: ImportOptions,
): PayeeImport {
  const named = new Set(rows.map((row) => row.list ?? defaultList));
  const lists = new Map(Array.from(named, (name) => [name, listFor(policy, name)]));
  const listed = new Set(
    [...policy.lists].flatMap(([list, items]) => items.map((item) => `${list} ${normalizedAddress(item)}`)),
  );
  const namesakes = groupBy([...policy.names], ([, { name = '' }]) => spellingKeyOf(name));
  const replaced = new Set<string>();

  const editsOf = ({ address, name, ...row }: ImportedPayee): PayeeEdit[] => {
    const list = lists.get(row.list ?? defaultList)!;
    const key = normalizedAddress(address)!;
    const known = policy.names.get(key)?.name;
    const others = name === undefined ? [] : (namesakes.get(spellingKeyOf(name)) ?? []);
    if (others.length > 0 && !policy.names.has(key)) {
      const its = others[0]![1].name!;
      const addresses = others.map(([each]) => each);
      const payee = replacedAmong(addresses, its, key);
      if (!replace)
        throw refusal(
          `${titled(its)} has the address ${payee}, and the file has ${address}`,
          'if the payee has confirmed it, let the import replace addresses',
        );
      const edits: PayeeEdit[] = replaced.has(payee)
        ? []
        : [{ edit: 'replace-payee', payee, address, notBefore }];
      replaced.add(payee);
      if (!listed.has(`${list} ${payee}`))
        edits.push({ edit: 'add-payee', address, name: its, list, notBefore });
      return edits;
    }
    if (name !== undefined && policy.names.has(key) && spellingKeyOf(known ?? '') !== spellingKeyOf(name))
      throw refusal(
        `${address} is listed ${known === undefined ? 'without a name' : `as ${titled(known)}`}, and the file calls it ${show(name)}`,
        'correct the file, or remove that payee first',
      );
    if (listed.has(`${list} ${key}`)) return [];
    const [issue] = namedItemSchema.safeParse({ address, name }).error?.issues ?? [];
    if (issue !== undefined) throw refusal(`the name ${show(name)} ${issue.message}`, 'change the name');
    return [{ edit: 'add-payee', address, name: known ?? name, list, notBefore }];
  };

  const result = { edits: [] as PayeeEdit[], unchanged: 0, problems: [] as string[] };
  for (const row of rows) {
    try {
      const edits = editsOf(row);
      result.edits.push(...edits);
      if (edits.length === 0) result.unchanged += 1;
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      result.problems.push(`line ${row.line}: ${error.message}; ${error.hint}`);
    }
  }
  return result;
}
