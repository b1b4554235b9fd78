/** Parses and validates the filter of a history search. */
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { END_STATES, type EndState } from './entry.js';

const filterText = z.string().max(200).optional();

/** A filter, as users write it. */
export const filterSchema = z.strictObject({
  /** The id of a request, or its first digits. */
  id: filterText,
  /**
   * The start and the end of the period. Each is a month, a day, a time, or a duration before the present,
   * such as `7d`. Both are inclusive: if `until` is a day, that whole day is included.
   */
  since: filterText,
  until: filterText,
  /** The name of a key, or the first digits of its id. */
  key: filterText,
  person: filterText,
  payee: filterText,
  state: filterText,
  /** The id of a payment, and an idempotency key. Both must match exactly. */
  payment: z.string().max(255).optional(),
  idempotencyKey: z.string().max(255).optional(),
});
export type RawHistoryFilter = z.output<typeof filterSchema>;

/** A validated filter. Times are ISO 8601 with milliseconds. Names, addresses and hex are in lower case. */
export interface ValidatedHistoryFilter extends RawHistoryFilter {
  readonly state?: EndState | undefined;
}

const UNIT_MILLIS: Readonly<Record<string, number>> = { s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 7 * 864e5 };
const AGO = /^(\d{1,5})([smhdw])$/;
const MOMENT = /^(\d{4}-\d\d(?:-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?)?)?) ?(Z|UTC|[+-]\d\d:\d\d)?$/i;
const FIRST = '0000-01-01T00:00:00.000';
const LAST = '0000-01-01T23:59:59.999';

const invalidFilterError = (name: string, value: string, what: string, hint: string): MpcError =>
  new MpcError('USAGE', `the filter ${name} is ${quoted(value, 80)}, which is ${what}`, { hint });

/**
 * Returns the first (`since`) or last (`until`) millisecond of the period that `text` denotes. Returns `NaN`
 * if `text` is not a time.
 */
function millisOf(text: string, limit: 'since' | 'until', now: Date): number {
  const [, count, unit] = AGO.exec(text) ?? [];
  if (unit !== undefined) return now.getTime() - Number(count) * UNIT_MILLIS[unit]!;
  if (/^20\d\d$/.test(text)) return millisOf(`${text}-${limit === 'since' ? '01' : '12'}`, limit, now);
  const [, written, zone = 'Z'] = MOMENT.exec(text) ?? [];
  if (written === undefined) return Number.NaN;
  const start = written.toUpperCase().replace(' ', 'T').slice(0, FIRST.length);
  const first = start + FIRST.slice(start.length);
  // Check that the date survives a round trip, because `Date` accepts 30 February as a day in March.
  if (new Date(`${first}Z`).toJSON() !== `${first}Z`) return Number.NaN;
  const last = new Date(`${start}${LAST.slice(start.length)}Z`);
  // If the text is a month (`YYYY-MM`), move to its last day, which is day 0 of the next month.
  if (start.length === 7) last.setUTCMonth(last.getUTCMonth() + 1, 0);
  const local = limit === 'since' ? first : last.toISOString().slice(0, -1);
  return Date.parse(local + (/^[+-]/.test(zone) ? zone : 'Z'));
}

function timeOf(text: string | undefined, limit: 'since' | 'until', now: Date): string | undefined {
  if (text === undefined) return undefined;
  const time: string | null = new Date(millisOf(text.trim(), limit, now)).toJSON();
  if (time?.length === FIRST.length + 1) return time;
  throw invalidFilterError(
    limit,
    text,
    'no time',
    'write for example 2026-11, 2026-11-22, 2026-11-22T10:02Z, 24h or 7d',
  );
}

const NAME = /^[a-z][a-z0-9-]{0,39}$/;

/**
 * Whether a filter gives a key by its id. This is unambiguous, because a key name never consists only of hex
 * digits.
 */
export const isKeyId = (key: string): boolean => /^[0-9a-f]{1,32}$/.test(key);

const isEndState = (text: string): text is EndState => END_STATES.some((state) => state === text);

function stateOf(written: string | undefined): EndState | undefined {
  const state = written?.toLowerCase();
  if (state === undefined || isEndState(state)) return state;
  const hint = `use one of ${END_STATES.join(', ')}; \`ecdsa-mpc requests\` lists the open requests`;
  throw invalidFilterError('state', state, 'no state of an ended request', hint);
}

/** Validates and normalizes a filter. Throws `USAGE` if it is invalid. */
export function filterOf(written: RawHistoryFilter, now: Date): ValidatedHistoryFilter {
  const checked = (
    name: keyof RawHistoryFilter,
    fits: (text: string) => boolean,
    what: string,
    hint: string,
  ) => {
    const text = written[name]?.trim().toLowerCase();
    if (text === undefined || fits(text)) return text;
    throw invalidFilterError(name, written[name]!, what, hint);
  };
  const exact = (name: 'payment' | 'idempotencyKey', what: string): string | undefined => {
    const text = written[name];
    if (text === undefined || /^[ -~]+$/.test(text)) return text;
    throw invalidFilterError(name, text, what, 'give it exactly as it was submitted, in printable ASCII');
  };
  const since = timeOf(written.since, 'since', now);
  const until = timeOf(written.until, 'until', now);
  if (since !== undefined && until !== undefined && since > until)
    throw new MpcError('USAGE', `the filter since (${since}) is later than the filter until (${until})`, {
      hint: 'swap the two times',
    });
  return {
    since,
    until,
    state: stateOf(written.state),
    payment: exact('payment', 'not the id of a payment'),
    idempotencyKey: exact('idempotencyKey', 'not an idempotency key'),
    id: checked(
      'id',
      (id) => /^[0-9a-f]{4,64}$/.test(id),
      'not the id of a request',
      'give 4 to 64 of the first hex digits of the id',
    ),
    key: checked(
      'key',
      (key) => isKeyId(key) || NAME.test(key),
      'neither the name nor the id of a key',
      'list the keys: ecdsa-mpc keys',
    ),
    person: checked(
      'person',
      (person) => NAME.test(person),
      'not the name of an approver',
      'list the approvers: ecdsa-mpc approvals show',
    ),
    payee: checked(
      'payee',
      (payee) => (payee.startsWith('0x') ? /^0x[0-9a-f]{40}$/ : /^[0-9a-z]{20,120}$/).test(payee),
      'not a whole address',
      'give one address of Ethereum, Bitcoin or Solana, in any case',
    ),
  };
}
