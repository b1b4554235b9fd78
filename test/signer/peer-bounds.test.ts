/**
 * Every text, list, map, byte string and time that a peer sends has an upper bound. A new field without one
 * fails here.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { bytesField, UndecodableError } from '#src/core/codec.js';
import { dateField, MAX_TIME, timeField } from '#src/core/time-fields.js';
import { isPartyName } from '#src/mpc/crypto/access/policy.js';
import { MAX_PATH_LENGTH } from '#src/mpc/crypto/curve/derivation.js';
import { header } from '#src/mpc/protocol/session/frames.js';
import { MAX_ITEMS } from '#src/mpc/protocol/sign.js';
import { isMessageTypeName } from '#src/policy/content/content.js';
import { isKeyName } from '#src/policy/key-attributes.js';
import { firstUse } from '#src/signer/approvals/people/enrolments.js';
import { liftingSchema } from '#src/signer/approvals/people/freeze.js';
import { storedChange } from '#src/signer/daemon/approvals/stored-changes.js';
import { CONTROL_SCHEMAS, decodeControl, encodeControl } from '#src/signer/daemon/control-messages.js';
import { relayedRejection } from '#src/signer/daemon/decisions/approver-decisions.js';
import { helloSchema } from '#src/signer/network/hello.js';
import { clampedDate } from '#src/signer/storage/audit/fields.js';
import { BODIES, DECISIONS } from '../support/daemons/control-messages.js';
import { rounds } from '../support/protocol/all-rounds.js';

type Schema = z.core.$ZodType;

/** Fields that only the size limit of their message bounds. */
const FILL_THEIR_MESSAGE = [
  // MAX_REQUEST_BYTES, for all messages of a request together.
  'request.content.items.message',
  // `maxBytes` of the round.
  'refresh/keys.direct',
  // A participant refuses a list that differs from its own.
  'request.content.newcomers',
  'request.content.newcomers.party',
];

/** Numbers that are no times. Any other number must be in the range of `timeField`. */
const COUNTERS =
  /\.(attempt|turn|epoch|received|terms\.nonce)$|^(limits|report|reports-held)\..*(number|base|asked|answered)$|^claim(s|-call|-votes)\..*\b(block|call|chain|completeAt|decimals|nonce|number|reserved|revision|stops)$|^frame\.(broadcast|direct|descriptor)$|^greeting\.chains$/;

const BOUNDED_NAMES: readonly unknown[] = [isPartyName, isKeyName, isMessageTypeName];
const HUGE = new Uint8Array(2 ** 22).fill(1);

/** Whether a pattern is anchored, and has no open-ended repetition. */
function isFinitePattern({ source, multiline }: RegExp): boolean {
  let syntax = source.replace(/\\./g, 'x').replace(/\[[^\]]*\]/g, 'x');
  if (multiline || /[*+]|,\}/.test(syntax)) return false;
  while (syntax.includes('(')) syntax = syntax.replace(/\([^()]*\)/g, 'x');
  return /^\^[^|]*\$$/.test(syntax);
}

function hasMaximum({ _zod: { def } }: Schema): boolean {
  const checks: readonly object[] = [def, ...(def.checks ?? []).map(({ _zod }) => _zod.def)];
  return checks.some(
    ({ check, pattern, fn }: { check?: string; pattern?: RegExp; fn?: unknown }) =>
      check === 'max_length' ||
      check === 'length_equals' ||
      (pattern !== undefined && isFinitePattern(pattern)) ||
      BOUNDED_NAMES.includes(fn) ||
      /\.length (<=|===) \w+\b(?!\.length)/.test(String(fn)),
  );
}

const accepts = (schema: Schema, value: unknown): boolean => z.safeParse(schema, value).success;
const isTime = (schema: Schema): boolean =>
  ![MAX_TIME + 1, -MAX_TIME].some((value) => accepts(schema, value));

/** The paths of the unbounded fields. Throws for a type that it does not know. */
function unbounded(schema: Schema, path: string): string[] {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  const unless = (isBounded: boolean): string[] => (isBounded ? [] : [path]);
  switch (def.type) {
    case 'object':
      return [
        ...unless(def.catchall?._zod.def.type === 'never'),
        ...Object.entries(def.shape).flatMap(([name, field]) => unbounded(field, `${path}.${name}`)),
      ];
    case 'array':
      return [...unless(hasMaximum(schema)), ...unbounded(def.element, path)];
    case 'record':
      return [
        ...unless(hasMaximum(schema)),
        ...unbounded(def.keyType, path),
        ...unbounded(def.valueType, path),
      ];
    case 'union':
      return def.options.flatMap((option) => unbounded(option, path));
    case 'nullable':
    case 'optional':
    case 'nonoptional':
    case 'readonly':
      return unbounded(def.innerType, path);
    case 'pipe': {
      if (def.in._zod.def.type === 'number') return unless(isTime(schema));
      const found = unbounded(def.in, path);
      // The decoder of a nested encoding has its own size limit.
      return found.length > 0 && /bytes, at most \d+ allowed/.test(String(z.safeParse(schema, HUGE).error))
        ? []
        : found;
    }
    case 'string':
    case 'custom':
      return unless(hasMaximum(schema) && !accepts(schema, HUGE));
    case 'number':
      return unless(COUNTERS.test(path) || isTime(schema));
    case 'enum':
    case 'literal':
    case 'boolean':
    case 'null':
      return [];
    default:
      throw new Error(`${path} has the unknown type ${def.type}`);
  }
}

test('every field that a peer sends is bounded', () => {
  const found = [
    ...unbounded(helloSchema, 'hello'),
    ...unbounded(header, 'frame'),
    ...Object.entries(CONTROL_SCHEMAS).flatMap(([subject, schema]) => unbounded(schema, subject)),
    ...rounds.flatMap(({ step, name, broadcast, direct }) => [
      ...(broadcast ? unbounded(broadcast, `${step}/${name}.broadcast`) : []),
      ...(direct ? unbounded(direct, `${step}/${name}.direct`) : []),
    ]),
  ];
  assert.deepEqual(
    found.filter((path) => !FILL_THEIR_MESSAGE.includes(path)),
    [],
  );
});

test('the check finds each type of unbounded field', () => {
  const fields = {
    text: z.string().nullable(),
    repeated: z.string().regex(/^[a-z]+$/),
    unanchored: z.string().regex(/^a|b$/),
    refined: z.string().refine((text) => text.startsWith('a')),
    date: z.iso.datetime(),
    time: z.int().min(0),
    list: z.array(z.boolean()).refine((list) => new Set(list).size === list.length),
    item: z.array(z.string()).max(1),
    map: z.record(dateField, timeField),
    loose: z.looseObject({ id: bytesField(1) }),
    bytes: z.instanceof(Uint8Array),
  };
  for (const [name, field] of Object.entries(fields)) assert.deepEqual(unbounded(field, name), [name]);
});

test('the latest time is the last one with a four-digit year', () => {
  assert.ok(accepts(timeField, MAX_TIME) && accepts(dateField, clampedDate(Number.MAX_SAFE_INTEGER)));
  assert.ok(!accepts(dateField, new Date(MAX_TIME + 1).toISOString()));
});

test('a signed time after the year 9999 is refused from a peer, while a stored one is still read', () => {
  const approval = { ...BODIES.enrolment.proof, until: Number.MAX_SAFE_INTEGER };
  const message = { request: DECISIONS.rejection.request, approval };
  const relayed = encodeControl('decisions', {
    ...BODIES.decisions,
    decisions: [{ ...DECISIONS.rejection, approval }],
  });
  assert.throws(() => decodeControl('decisions', relayed), UndecodableError);
  relayedRejection.parse({ message, peers: ['bob'] });
  storedChange.parse({ ...BODIES['policy-change'], approvals: [approval], applied: [], version: 2 });
  liftingSchema.parse({ ...DECISIONS.unfreeze.lifting, approvals: [approval] });
  firstUse.parse({ ...BODIES.enrolment, proof: approval });
});

test('a descriptor has room for the largest signing session', () => {
  const { descriptor } = header.options[0].shape;
  const fields = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, n) => [`field ${n}`, n]));
  const path = '2147483647/'.repeat(MAX_PATH_LENGTH * MAX_ITEMS);
  assert.ok(accepts(descriptor, { ...fields(4 * MAX_ITEMS + 16), path }));
  assert.ok(!accepts(descriptor, fields(1000)) && !accepts(descriptor, { path: path.repeat(3) }));
});
