/**
 * Converts the results of durable requests that version 0.3 has stored, and finds requests for other steps.
 *
 * The key of a request is `ID OWNER NUMBER KEY NAME STATE BYTES UNTIL`. Since version 0.4, that of a result
 * also has the time of its end.
 */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { hash } from '../../../core/transcript.js';
import type { JournalContext } from '../context.js';
import { convertRows } from './rows.js';

type Context = Pick<JournalContext, 'journal'>;

const FIELDS_WITHOUT_END = 8;

const resultSchema = z.looseObject({
  end: z.looseObject({
    at: z.int(),
    error: z
      .looseObject({ code: z.string(), message: z.string(), forClients: z.string().optional() })
      .optional(),
    isByRules: z.boolean().optional(),
  }),
});
type Result = z.output<typeof resultSchema>;

/**
 * A refusal of version 0.3 lists each approval rule with its reasons, as `RULE: REASONS; …`. This pattern
 * matches that list if it may reveal a rule for other keys:
 *
 * - A reason says that the rule is for another key or another operation.
 * - Or the list was truncated.
 */
const RULES_OF_OTHER_KEYS =
  /(?<=does not take part: |the request any more: )(?!.*(?:denied by the approval policy|closest rule )).*?: .*(?:\bthe key (?:\S+ )?is not |\bthe rule is for [a-z]+(?:;|$)|\.\.\.$).*/;

export function convertResults({ journal }: Context): void {
  const results = journal.table('lasting-ended', resultSchema);
  for (const key of results.keys()) {
    const result = key.split(' ').length === FIELDS_WITHOUT_END ? results.getIfIntact(key) : undefined;
    if (result === undefined) continue;
    results.put(`${key} ${result.end.at}`, withTextForClients(result), results.keptUntil(key));
    results.delete(key);
  }
}

/** The reason of an operator, an approval hook or an approver is their own text, which clients may read. */
function withTextForClients(result: Result): Result {
  const { error, isByRules } = result.end;
  if (error === undefined || (error.code === 'REJECTED' && isByRules === false)) return result;
  const forClients = error.message.replace(RULES_OF_OTHER_KEYS, 'no rule allows the request');
  return forClients === error.message
    ? result
    : { ...result, end: { ...result.end, error: { ...error, forClients } } };
}

const keptSchema = z.looseObject({
  messages: z.array(z.looseObject({ kind: z.string(), summary: z.string(), title: z.string().optional() })),
});

/** Version 0.3 kept the title of a batch operation only as the start of its summary. */
export function convertKeptRequests({ journal }: Context): void {
  convertRows(journal.table('kept requests', keptSchema), (kept) => ({
    ...kept,
    messages: kept.messages.map((message) =>
      message.kind === 'lot' && message.title === undefined
        ? { ...message, title: message.summary.split('. Keys: ')[0] }
        : message,
    ),
  }));
}

interface FoundRequest {
  readonly id: string;
  readonly number: number;
  readonly state: string;
}

/**
 * Returns the latest request of a call. `owner` is '' for the operator. `value` is the call's idempotency
 * key, or its hash (`order`).
 */
export type RequestFinder = (owner: string, by: 'key' | 'order', value: string) => FoundRequest | undefined;

export function requestFinder({ journal }: Context): RequestFinder {
  let byName: Map<string, FoundRequest> | undefined;
  return (owner, by, value) => {
    byName ??= requestsByName(journal);
    return byName.get(toHex(hash('lasting', [owner, by, value]).subarray(0, 16)));
  };
}

function requestsByName(journal: Context['journal']): Map<string, FoundRequest> {
  const byName = new Map<string, FoundRequest>();
  // After a crash, a request can be in both tables. Its result then counts.
  for (const table of ['lasting-open', 'lasting-ended'])
    for (const key of journal.table(table, z.unknown()).keys()) {
      const [id = '', , number, , name = '', state = ''] = key.split(' ');
      if ((byName.get(name)?.number ?? 0) <= Number(number))
        byName.set(name, { id, number: Number(number), state });
    }
  return byName;
}
