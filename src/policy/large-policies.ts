/**
 * Limits what a large approval policy may consist of. Only listed addresses may make it large, because
 * approvers, rules, contracts and patterns cost far more time, and a peer can propose any file.
 */
import type { ConfigProblem } from '../core/json-file.js';
import { normalizedAddress } from './content/addresses.js';
import { MAX_LIST_ENTRIES } from './policy.js';

/** A file of this size may consist of anything. It was the limit for all files until version 0.6. */
export const SMALL_POLICY_BYTES = 128 * 1024;

const MAX_LISTS = 1_000;

/** An object in a list is an address with its name and hold, or else the schema refuses it. */
const isAddressEntry = (item: unknown): boolean =>
  typeof item !== 'string' || normalizedAddress(item) !== undefined;

/** `json` is an object that has not passed the schema yet, which takes much longer than these checks. */
export function* sizeProblems(json: object): Generator<ConfigProblem> {
  const { lists, ...rest } = json as { readonly lists?: unknown };
  const all = Object.entries(Object(lists)).map(([name, items]) => ({ name, items: [items].flat() }));
  if (all.length > MAX_LISTS)
    return yield { what: `the file has more than ${MAX_LISTS} lists`, hint: 'merge some of them' };
  const entries = all.reduce((sum, { items }) => sum + items.length, 0);
  if (entries > MAX_LIST_ENTRIES)
    return yield {
      what: `the lists have ${entries} entries, and at most ${MAX_LIST_ENTRIES} fit`,
      hint: 'remove the payees that you no longer pay',
    };
  const texts = all.flatMap(({ items }) => items.filter((item) => !isAddressEntry(item)));
  if (Buffer.byteLength(JSON.stringify(rest) + JSON.stringify(texts)) > SMALL_POLICY_BYTES)
    yield {
      what: `the file has more than ${SMALL_POLICY_BYTES} bytes beside the addresses in its lists`,
      hint: 'move addresses from rules into lists, or remove unused contracts and tests',
    };
}
