/** Finds the keys and the former addresses that the budgets of a policy mean at this party. */
import { toHex } from '../../../core/bytes.js';
import { once } from '../../../core/memoized.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import type { MeterScope } from '../../approvals/spending/recount.js';
import { unlessFileFails } from '../../storage/files/files.js';
import type { Keystore } from '../../storage/keystore/keystore.js';

/**
 * `lineageOf` returns a listed address, and those that have had its name before. It knows of changes of address
 * that were written by hand, without `first`.
 */
export function meterScopeOf(
  policy: ApprovalPolicy,
  store: Pick<Keystore, 'find'>,
  lineageOf: (address: string) => readonly string[],
): MeterScope {
  const keyNames = new Map<string, string>();
  for (const name of new Set(policy.budgets.flatMap(({ key = [] }) => key)))
    for (const { keyId, terms } of unlessFileFails(() => store.find(name)) ?? [])
      if (terms.name === name) keyNames.set(toHex(keyId), name);
  const successors = once(() => {
    const all = new Map<string, string[]>();
    for (const [address, { first = [] }] of policy.names)
      for (const old of lineageOf(address).slice(1).concat(first)) all.getOrInsert(old, []).push(address);
    return all;
  });
  return { policy, keyNames, successorsOf: (address) => successors().get(address) ?? [] };
}
