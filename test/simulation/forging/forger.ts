/**
 * Mutates and invents messages by walking their schemas, so new fields and messages are covered
 * automatically. The forger works on plain data in its wire form. It also descends into byte strings that
 * encode data, such as the record of a sharing.
 */

import type { z } from 'zod';
import { encode, type PlainData } from '#src/core/codec.js';
import { entryBytes } from '#src/signer/party/operations/batch-entry.js';
import { REQUESTS } from '../../support/daemons/control-messages.js';
import type { Dice } from '../world.js';
import { encodedIn, type Fields, isFields, type Seen } from './seen.js';

export type Schema = z.core.$ZodType;

/**
 * The forger's simplified view of a schema. Data inside a byte string has no schema, so its node is inferred
 * from its value.
 */
type Node =
  | { readonly kind: 'object'; readonly fields: Readonly<Record<string, Schema | undefined>> }
  | { readonly kind: 'list' | 'record'; readonly item: Schema | undefined }
  | { readonly kind: 'union'; readonly options: readonly Schema[] }
  /** A nullable or optional schema, or the wire side of a codec. */
  | { readonly kind: 'wrapped'; readonly inner: Schema }
  | { readonly kind: 'leaf'; readonly samples: readonly PlainData[] };

/**
 * The schema and name of the field that holds a value. The name selects which earlier values can be replayed
 * in the field.
 */
interface FieldLocation {
  readonly schema: Schema | undefined;
  readonly name: string;
}

const HEX = [16, 32].map((bytes) => 'ab'.repeat(bytes));
const TEXTS = [
  '',
  'a',
  '0.5',
  '2030-01-01T00:00:00.000Z',
  'mallory',
  'AQID',
  ...HEX,
  `bytes ${HEX[1]} 8`,
  'x'.repeat(40),
  '\u001b[2J\n',
  '{}',
];
/** Values for the fields of payments, which no run has seen, and which no other sample fits. */
const PAYMENT_TEXTS = ['1', `0x${'ab'.repeat(20)}`, `0x${HEX[1]}`];
const BYTES = [0, 16, 32, 33, 65].flatMap((length) =>
  [0, 0xff].map((byte) => new Uint8Array(length).fill(byte)),
);
/**
 * Sample entries of batch operations. No run has an honest batch operation from which the forger could copy
 * an entry.
 */
const ENTRIES = [...REQUESTS['refresh-all'].entries, ...REQUESTS['reshare-all'].entries].map((entry) =>
  entryBytes({ ...entry, id: new Uint8Array(32), key: new Uint8Array(16) }),
);
const MAX_UINT32 = 0xffffffff;
/**
 * Offsets that are added to numbers. They probe the limit of 1000 by which the daemon lets epochs and other
 * counters run ahead.
 */
const STEPS = [-1, 1, 50, 999, 1000, 1000, 1001];

/** Converts a schema to a node. Throws if the forger does not know the schema's type. */
function nodeOf(schema: Schema): Node {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  switch (def.type) {
    case 'object':
      return { kind: 'object', fields: def.shape };
    case 'array':
      return { kind: 'list', item: def.element };
    case 'record':
      return { kind: 'record', item: def.valueType };
    case 'union':
      return { kind: 'union', options: def.options };
    case 'nullable':
    case 'optional':
    case 'nonoptional':
    case 'readonly':
      return { kind: 'wrapped', inner: def.innerType };
    case 'pipe':
      return { kind: 'wrapped', inner: def.in };
    case 'number': {
      const { minValue, maxValue } = schema as z.ZodNumber;
      return { kind: 'leaf', samples: [minValue ?? 0, (maxValue ?? MAX_UINT32) - 1, maxValue ?? MAX_UINT32] };
    }
    case 'enum':
      return { kind: 'leaf', samples: Object.values(def.entries) };
    case 'literal':
      return { kind: 'leaf', samples: def.values as PlainData[] };
    case 'boolean':
      return { kind: 'leaf', samples: [false, true] };
    case 'null':
      return { kind: 'leaf', samples: [null] };
    case 'string':
      return { kind: 'leaf', samples: TEXTS };
    case 'custom':
      return { kind: 'leaf', samples: BYTES };
    default:
      throw new Error(`the forger does not know schemas of the type ${def.type}`);
  }
}

function nodeOfValue(value: PlainData): Node {
  if (Array.isArray(value)) return { kind: 'list', item: undefined };
  if (isFields(value)) return { kind: 'object', fields: {} };
  if (typeof value === 'number') return { kind: 'leaf', samples: [0, MAX_UINT32 - 1, MAX_UINT32] };
  if (typeof value === 'boolean') return { kind: 'leaf', samples: [!value] };
  return { kind: 'leaf', samples: typeof value === 'string' ? TEXTS : BYTES };
}

/** Throws unless the forger knows every node of `schema`. */
export function checkKnown(schema: Schema): void {
  const node = nodeOf(schema);
  if (node.kind === 'object') for (const field of Object.values(node.fields)) checkKnown(field!);
  else if (node.kind === 'union') node.options.forEach(checkKnown);
  else if (node.kind === 'wrapped') checkKnown(node.inner);
  else if (node.kind !== 'leaf') checkKnown(node.item!);
}

export function fits(schema: Schema | undefined, value: PlainData): boolean {
  try {
    return schema === undefined || (schema as z.ZodType).safeParse(value).success;
  } catch {
    // zod throws for some data of the wrong type, even in `safeParse`.
    return false;
  }
}

/** Makes the fields of a changed object consistent again, as far as a single party is able to. */
export type Mend = (changed: Fields, before: Fields) => Fields;

/** The base number of attempts that the forger makes to find a value that fits its schema. */
const TRIES = 24;

export class Forger {
  readonly #dice: Dice;
  readonly #seen: Seen;
  readonly #mend: Mend;
  /**
   * A random number for each field name, fixed for the whole run. It decides how often the field is changed,
   * and which change is preferred. This finds bugs sooner that only show when the same forgery is sent twice.
   */
  readonly #habits = new Map<string, number>();

  constructor(dice: Dice, seen: Seen, mend: Mend) {
    this.#dice = dice;
    this.#seen = seen;
    this.#mend = mend;
  }

  /** Returns the value with some parts changed. The result may not fit the schema. */
  vary(schema: Schema, value: PlainData, name: string): PlainData {
    return this.#change({ schema, name }, value);
  }

  /**
   * Returns a different value. The result fits the schema and passes `isGood`, unless the forger cannot find
   * such a value.
   */
  change(schema: Schema, value: PlainData, name: string, isGood = (_value: PlainData) => true): PlainData {
    let best: PlainData | undefined;
    let last = value;
    for (let tries = 1; ; tries += 1) {
      // Usually continue from the previous attempt, so that the changes accumulate.
      const changed = this.vary(schema, this.#dice.oneIn(3) ? value : last, name);
      if (Buffer.compare(encode(changed), encode(value)) !== 0 && fits(schema, changed)) {
        if (isGood(changed)) return changed;
        best ??= changed;
        last = changed;
      }
      if (tries === 2 * TRIES) return best ?? changed;
    }
  }

  /**
   * Builds a value for the schema from samples and from values seen earlier. Throws if no value fits one of
   * its fields.
   */
  make(schema: Schema, name: string): PlainData {
    for (let tries = 0; tries < 4 * TRIES; tries += 1) {
      const made = this.#make(schema, name);
      if (fits(schema, made)) return made;
    }
    const samples = [...this.#seen.named(name), ...TEXTS, ...BYTES, ...ENTRIES, ...this.#seen.like('')];
    const found = [...samples, ...PAYMENT_TEXTS].find((each) => fits(schema, each));
    if (found === undefined) throw new Error(`the forger has no value for the field ${name}`);
    return found;
  }

  #make(schema: Schema, name: string): PlainData {
    const dice = this.#dice;
    const node = nodeOf(schema);
    switch (node.kind) {
      case 'object':
        return Object.fromEntries(
          Object.entries(node.fields).flatMap(([key, of]) =>
            isOptional(of) ? this.#perhaps(of!, key) : [[key, this.make(of!, key)]],
          ),
        );
      case 'list':
        return Array.from({ length: dice.below(4) }, () => this.make(node.item!, itemOf(name)));
      case 'record':
        return { a: this.make(node.item!, itemOf(name)) };
      case 'union':
        return this.#oneOf(node.options, name);
      case 'wrapped':
        return dice.oneIn(4) ? null : this.#make(node.inner, name);
      case 'leaf': {
        const sample = dice.pick(node.samples);
        return dice.pick(dice.pick([[sample], this.#seen.named(name), this.#seen.like(sample)])) ?? sample;
      }
    }
  }

  /**
   * Builds a value for one of the schemas, and tries another schema on failure. For some schemas, such as a
   * request for a batch operation, random values seldom fit.
   */
  #oneOf(options: readonly Schema[], name: string): PlainData {
    const picked = this.#dice.pick(options);
    try {
      return this.make(picked, name);
    } catch (error) {
      if (options.length === 1) throw error;
      return this.#oneOf(
        options.filter((option) => option !== picked),
        name,
      );
    }
  }

  /**
   * Returns an entry for an optional field half of the time, provided that the forger finds a value.
   * Otherwise returns no entry.
   */
  #perhaps(schema: Schema, name: string): (readonly [string, PlainData])[] {
    if (this.#dice.oneIn(2)) return [];
    try {
      return [[name, this.make(schema, name)]];
    } catch {
      return [];
    }
  }

  /** Removes the optional field `key` if it is present, and may add it if it is absent. */
  #toggle(value: Fields, key: string, schema: Schema): Fields {
    const { [key]: present, ...others } = value;
    return present === undefined ? { ...others, ...Object.fromEntries(this.#perhaps(schema, key)) } : others;
  }

  #habit(name: string): number {
    const habit = this.#habits.get(name) ?? this.#dice.below(2 ** 30);
    this.#habits.set(name, habit);
    return habit;
  }

  /** Picks one of `choices`. Half of the time, this is the run's preferred choice for `place`. */
  #choose<T>(place: string, choices: readonly T[]): T {
    return this.#dice.oneIn(2) ? choices[this.#habit(place) % choices.length]! : this.#dice.pick(choices);
  }

  #change(place: FieldLocation, value: PlainData): PlainData {
    const { schema, name } = place;
    const dice = this.#dice;
    const replayed = (): PlainData => dice.pick(this.#seen.named(name)) ?? value;
    if (value === null) return schema === undefined ? replayed() : this.make(schema, name);
    const changed = (): PlainData => this.#changeInside(place, value);
    const nulls = fits(schema, null) && (schema !== undefined || isFields(value)) ? [() => null] : [];
    // The more parts a value has, the more often it is changed inside rather than replaced as a whole.
    const changes = Array.from(
      { length: typeof value === 'number' ? 6 : Math.ceil(partsOf(value) / 4) },
      () => changed,
    );
    return this.#choose(`${name} whole`, [...changes, replayed, ...nulls])();
  }

  #changeInside({ schema, name }: FieldLocation, value: PlainData): PlainData {
    const node = schema === undefined ? nodeOfValue(value) : nodeOf(schema);
    switch (node.kind) {
      case 'wrapped':
        return this.#changeInside({ schema: node.inner, name }, value);
      case 'union':
        return this.#changeInside({ schema: node.options.find((each) => fits(each, value)), name }, value);
      case 'object': {
        const optional = Object.keys(node.fields).filter((key) => isOptional(node.fields[key]));
        const key = optional.length > 0 && this.#dice.oneIn(6) ? this.#dice.pick(optional) : undefined;
        return key === undefined
          ? this.#changeFields(value as Fields, (each) => node.fields[each])
          : this.#toggle(value as Fields, key, node.fields[key]!);
      }
      case 'record':
        return this.#changeFields(value as Fields, () => node.item);
      case 'list':
        return this.#changeList({ schema: node.item, name: itemOf(name) }, value as readonly PlainData[]);
      case 'leaf':
        return this.#changeLeaf(name, value, node.samples);
    }
  }

  #changeFields(value: Fields, schemaOf: (key: string) => Schema | undefined): PlainData {
    const dice = this.#dice;
    // Skip fields with only one possible value, because they just identify the message type.
    const keys = Object.keys(value).filter((key) => !isFixed(schemaOf(key)));
    if (keys.length === 0) return value;
    const some = keys.filter((key) => dice.below(8) < [0, 1, 4, 7][this.#habit(key) % 4]!);
    // A field with many parts is chosen more often.
    const one = dice.pick(keys.flatMap((key) => Array.from({ length: partsOf(value[key]!) }, () => key)));
    const chosen = some.length === 0 || dice.oneIn(2) ? [one] : some;
    const changes = chosen.map((key) => [
      key,
      this.#change({ schema: schemaOf(key), name: key }, value[key]!),
    ]);
    return this.#mend({ ...value, ...Object.fromEntries(changes) }, value);
  }

  #changeList(item: FieldLocation, list: readonly PlainData[]): PlainData {
    const dice = this.#dice;
    // Without a schema, the item type of an empty list is unknown. Use a string, because most lists hold
    // names.
    if (list.length === 0)
      return [item.schema ? this.make(item.schema, item.name) : (dice.pick(this.#seen.like('')) ?? '')];
    const at = dice.below(list.length);
    const other = (): PlainData => this.#change(item, list[at]!);
    return this.#choose(item.name, [
      () => list.with(at, other()),
      () => [other(), ...list],
      () => [...list, other()],
      () => list.toSpliced(at, 1),
      () => dice.pick([[], list.toReversed(), [...list, ...list], Array.from({ length: 16 }, other)]),
    ])();
  }

  #changeLeaf(name: string, value: PlainData, samples: readonly PlainData[]): PlainData {
    const dice = this.#dice;
    const encoded = encodedIn(value);
    if (encoded !== undefined && !dice.oneIn(16))
      return encode(this.#changeInside({ schema: undefined, name: `${name} inside` }, encoded));
    if (typeof value === 'number')
      return this.#choose(name, [...STEPS.map((step) => value + step), ...samples]);
    const random = value instanceof Uint8Array ? [dice.bytes(value.length)] : samples;
    return dice.pick(this.#choose(name, [samples, random, this.#seen.like(value)])) ?? value;
  }
}

/** Counts the fields of a value at all depths. In a list, only the first item is counted. */
function partsOf(value: PlainData): number {
  const inner = encodedIn(value) ?? value;
  if (Array.isArray(inner)) return 1 + (inner.length > 0 ? partsOf(inner[0]) : 0);
  return isFields(inner) ? Object.values(inner).reduce((sum: number, part) => sum + partsOf(part), 1) : 1;
}

const itemOf = (name: string): string => `${name} item`;

const isOptional = (schema: Schema | undefined): boolean => schema?._zod.def.type === 'optional';

function isFixed(schema: Schema | undefined): boolean {
  const node = schema && nodeOf(schema);
  return node?.kind === 'leaf' && node.samples.length === 1;
}
