/** The facts of a request as the audit log records them: at most 4 KiB, and then a count and a hash. */
import { asciiJson } from '../../core/untrusted.js';
import type { AuditEventOf } from './record.js';
import { hashOfContent } from './request-id.js';

/** The most bytes of `facts` in a record. */
export const MAX_FACT_BYTES = 4096;

type Recorded = Pick<AuditEventOf<'facts'>, 'facts' | 'omitted' | 'factsHash'>;
export type MessageFacts = Recorded['facts'][number];

/**
 * The facts of all messages, as far as they have room. No value is cut. The single values of a message come before its lists, so
 * that a thousand payees do not hide the amount. `omitted` counts each entry of a list.
 */
export function boundedFacts(all: readonly MessageFacts[]): Recorded {
  const text = asciiJson(all);
  if (text.length <= MAX_FACT_BYTES) return { facts: [...all] };
  let room = MAX_FACT_BYTES - asciiJson(all.map(() => ({}))).length;
  let omitted = 0;
  /** Takes the room for one value, given as the JSON that it adds. */
  const fits = (json: unknown): boolean => {
    const bytes = asciiJson(json).length + 1;
    const isOmitted = bytes > room;
    if (isOmitted) omitted += 1;
    else room -= bytes;
    return !isOmitted;
  };
  const facts = all.map((message) => {
    const kept: MessageFacts = {};
    const entries = Object.entries(message);
    for (const [name, value] of entries)
      if (!Array.isArray(value) && fits({ [name]: value })) kept[name] = value;
    for (const [name, value] of entries) {
      if (!Array.isArray(value)) continue;
      const list: string[] = [];
      for (const entry of value) if (fits(list.length === 0 ? { [name]: [entry] } : entry)) list.push(entry);
      if (list.length > 0) kept[name] = list;
    }
    return kept;
  });
  // Only empty lists may have gone.
  return omitted === 0 ? { facts } : { facts, omitted, factsHash: hashOfContent(text) };
}
