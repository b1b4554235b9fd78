/**
 * Generates the table of attacks on a scenario. For every field in the schemas of the scenario's rounds,
 * there is one row for each way to falsify the field, sent either to all peers or to one. Each row has the
 * expected outcome. Further rows attack each message as a whole.
 */
import { z } from 'zod';
import { equalBytes } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import type { ErrorCode, PartyName } from '#src/core/errors.js';
import { curveByName, POINT_BYTES } from '#src/mpc/crypto/curve/curve.js';
import { encodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { echoRound } from '#src/mpc/protocol/session/round-messages.js';
import type { AnyRound } from '#src/mpc/protocol/session/run.js';
import { valuesOf } from '../protocol/memory-network.js';
import { type FieldPath, fieldsOf, type SchemaField } from '../released/schemas.js';
import {
  assertHarmless,
  assertRefused,
  assertUnheard,
  counts,
  type Deed,
  type Failed,
  perform,
  VICTIM,
} from './attacks.js';
import { type Cheat, forge, keyOf, MESSAGE_LIMIT, type Part, type RoundAddress } from './cheat.js';
import { commitmentTo } from './commitments.js';
import { mutationsOf } from './mutations.js';
import { ABSENT, type Absent, at, leafPaths, samePlain, withAt } from './plain.js';
import { Recording } from './recording.js';
import { CHEAT, type Scenario } from './scenarios.js';

export interface Field extends RoundAddress, SchemaField {
  readonly part: Part;
  readonly schema: z.ZodType;
}

export const printField = ({
  part,
  path,
  ...place
}: Pick<Field, 'step' | 'round' | 'part' | 'path'>): string => [keyOf(place), part, ...path].join('.');

/** Returns the rounds as they appear on the network, including the echo rounds. */
export const wireRounds = (rounds: readonly AnyRound[]): readonly AnyRound[] =>
  rounds.flatMap((round) => (round.echo === 'own' ? [round, echoRound(round)] : [round]));

const PARTS = ['broadcast', 'direct'] as const;
const curve = curveByName('P-256');

export const fieldsOfRound = (round: AnyRound): readonly Field[] =>
  PARTS.flatMap((part) => {
    const schema = round[part];
    if (!schema) return [];
    const place = { step: round.step, round: round.name, part, schema };
    return fieldsOf(schema).map((field) => ({ ...place, ...field }));
  });

/** The fields whose change is detected by a check that cannot identify the cheater. */
const NOBODY_NAMED = [
  /^agree\/confirm\./,
  /^choose setup\/turn\./,
  /\/confirm\.direct\.digest$/,
  / echo\./,
  /^refresh\/settled\./,
  /^reshare\/(noted|confirmed)\./,
  /^terms\/stored\./,
  // Nothing checks ψ_ij except the verification of the final signature.
  /^presign\/open\.direct\.items\.\d+\.psi$/,
  /^sign\/partial signature\./,
  /^schnorr\/ready\./,
];

/**
 * The fields in which a party reports its own stored state. Peers accept any value, provided that they all
 * receive the same one.
 */
const CLAIMS =
  /^(agree on sharing\/state|pending\/pending|pending\/held|terms\/number|import\/known|reshare\/known)\.broadcast\b/;

/** Whether a holder announces that it wants no backup, which is its own choice. */
const declinesBackup = (field: Field, part: PlainData | Absent): boolean =>
  keyOf(field) === 'back up/announce' && part === null;

/**
 * Whether a message of the base transfers has valid points p. Other valid points only result in different
 * keys. Their receiver cannot detect that: it is the cheater's own check of the reversal that fails.
 */
function hasChoicePoints(field: Field, part: PlainData | Absent): boolean {
  if (keyOf(field) !== 'ot/base transfers' || part === ABSENT) return false;
  const points = at(part, ['p']);
  if (!(points instanceof Uint8Array) || points.length === 0) return false;
  const point = (k: number) => curve.point(points.subarray(POINT_BYTES * k, POINT_BYTES * (k + 1)));
  return Array.from({ length: points.length / POINT_BYTES }, (_, k) => point(k)).every(Boolean);
}

/** The broadcasts that are checked against their commitments before their echo is compared. */
const OPENINGS = /^(keygen|import|refresh|reshare)\/open\.broadcast\b/;

/** The fields that are checked before all other fields of their message. */
const FIRST_CHECKED = /\/confirm\.direct\.digest$/;

export interface Row {
  readonly name: string;
  readonly cheat: () => Cheat;
  readonly receivers: readonly PartyName[];
  /** The number of messages that the attack changes. */
  readonly messages: number;
  readonly kind: 'undecodable' | 'decodable' | 'committed';
  /**
   * The expected error codes. If the list is empty, the run either succeeds or times out waiting for the
   * cheater.
   */
  readonly codes: readonly ErrorCode[];
}

interface Falsified {
  readonly value: PlainData | Absent;
  readonly fits: boolean;
  readonly changed: boolean;
  readonly nobody: boolean;
  /** Whether the receiver cannot detect the change. */
  readonly unseen: boolean;
}

/** Whether the change is detected only by checks that cannot identify the cheater. */
function namesNobody(field: Field, honest: PlainData, forged: PlainData | Absent): boolean {
  if (forged === ABSENT) return false;
  const differing = leafPaths(honest).filter((path) => !samePlain(at(honest, path), at(forged, path)));
  const names = differing.map((path) => printField({ ...field, path }));
  if (names.some((name) => FIRST_CHECKED.test(name))) return true;
  return names.length > 0 && names.every((name) => NOBODY_NAMED.some((pattern) => pattern.test(name)));
}

/**
 * Committed fields that no other check covers. Either every value is valid, or a wrong value is only detected
 * when a key is used.
 */
const FREE = [/\.blind$/, /^(refresh|reshare)\/open\.broadcast\.rid$/, /^setup\/seed open\.direct\.seed$/];
/**
 * Committed fields whose change is detected when the parties compare their views. If backups travel, the
 * cheater's backup fails before that, because it is of another sharing.
 */
const COMPARED = [/^keygen\/open\.broadcast\.rid$/];

function codesBehindCommitment(
  { rounds }: Scenario,
  field: Field,
  honest: PlainData,
  forged: PlainData,
): readonly ErrorCode[] {
  const differing = leafPaths(honest)
    .filter((path) => !samePlain(at(honest, path), at(forged, path)))
    .map((path) => printField({ ...field, path }));
  const all = (...patterns: readonly RegExp[]) =>
    differing.every((name) => patterns.some((pattern) => pattern.test(name)));
  if (all(...FREE)) return [];
  const hasBackups = rounds.some(({ name }) => name === 'backup');
  return all(...FREE, ...COMPARED) && !hasBackups ? ['EQUIVOCATION'] : ['PROTOCOL'];
}

const withPart =
  (part: Part, value: PlainData | Absent) =>
  (frame: RoundFrame): RoundFrame => ({ ...frame, [part]: value === ABSENT ? null : encode(value) });

const withField =
  (part: Part, path: FieldPath, value: PlainData | Absent) =>
  (frame: RoundFrame): RoundFrame =>
    withPart(part, withAt(decode(frame[part]!, MESSAGE_LIMIT), path, value))(frame);

/** An attack on a message as a whole. */
export interface WholeRow {
  readonly name: string;
  readonly deed: Deed;
  readonly expect: (failed: Failed) => unknown;
}

async function record(scenario: Scenario, seed: string): Promise<Recording> {
  const recording = new Recording();
  const { outcomes } = await perform(scenario, recording, seed);
  valuesOf(outcomes);
  return recording;
}

export class Table {
  readonly #scenario: Scenario;
  readonly #recording: Recording;
  readonly #other: Recording;

  constructor(scenario: Scenario, recording: Recording, other: Recording) {
    this.#scenario = scenario;
    this.#recording = recording;
    this.#other = other;
  }

  /**
   * Builds the table from two honest runs. The first run is repeated with each attack. The second is a
   * different session, from which attacks copy values.
   */
  static async of(scenario: Scenario): Promise<Table> {
    return new Table(scenario, await record(scenario, 'one'), await record(scenario, 'other'));
  }

  /** Returns the parties that receive the cheater's message in this round. */
  receivers(place: RoundAddress): readonly PartyName[] {
    return this.#scenario.parties
      .filter((party) => party !== CHEAT)
      .filter((to) => this.#recording.find(place, CHEAT, to));
  }

  /**
   * Returns the fields that the cheater sent in the honest run. For a list, only the first and the last item
   * are included.
   */
  sentFields(place: RoundAddress): readonly string[] {
    // The fields can depend on the receiver, if the cheater has another role towards each.
    return this.receivers(place).flatMap((to) =>
      PARTS.flatMap((part) => {
        const value = this.#recording.part(place, part, CHEAT, to);
        return value === undefined
          ? []
          : leafPaths(value).map((path) => printField({ ...place, part, path }));
      }),
    );
  }

  rows(field: Field): readonly Row[] {
    const receivers = this.receivers(field);
    // All receivers get the same broadcast, so the forged broadcast is computed only once.
    const alike = field.part === 'broadcast' ? this.#forged(field, receivers[0]!) : undefined;
    const forged = new Map(receivers.map((to) => [to, alike ?? this.#forged(field, to)]));
    const names = [...new Set([...forged.values()].flatMap((mutations) => [...mutations.keys()]))];
    // Each forgery is tried twice: sent to all receivers, and sent only to the victim.
    const audiences =
      receivers.length > 1 || field.part === 'broadcast' ? [receivers, [VICTIM]] : [receivers];
    return names.flatMap((name) =>
      audiences.flatMap((audience, k) => {
        const cases = new Map(audience.flatMap((to) => [[to, forged.get(to)?.get(name)] as const]));
        return this.#row(field, name, cases, { covered: field.part === 'broadcast' && k === 0 });
      }),
    );
  }

  /**
   * Returns the falsified versions of the message part for the receiver `to`, indexed by the name of the
   * mutation.
   */
  #forged(field: Field, to: PartyName): ReadonlyMap<string, Falsified> {
    const honest = this.#recording.part(field, field.part, CHEAT, to)!;
    const leaf = at(honest, field.path);
    if (leaf === ABSENT) return new Map();
    const put = (value: PlainData | Absent) => withAt(honest, field.path, value);
    const fits = (value: PlainData | Absent): boolean => {
      const part = put(value);
      return part !== ABSENT && z.safeDecode(field.schema, part as never).success;
    };
    return new Map(
      mutationsOf(leaf, this.#elsewhere(field, to), fits).map(({ name, value }) => {
        const part = put(value);
        const nobody = namesNobody(field, honest, part);
        const unseen = fits(value) && hasChoicePoints(field, honest) && hasChoicePoints(field, part);
        return [name, { value: part, fits: fits(value), changed: !samePlain(part, honest), nobody, unseen }];
      }),
    );
  }

  /** Returns the values of this field in other messages. */
  #elsewhere(field: Field, to: PartyName): Record<string, PlainData | Absent> {
    const { parties } = this.#scenario;
    const valueIn = (recording: Recording, from: PartyName, receiver: PartyName): PlainData | Absent => {
      const message = recording.part(field, field.part, from, receiver);
      return message === undefined ? ABSENT : at(message, field.path);
    };
    const third = parties.find((party) => party !== CHEAT && party !== to);
    const found: Record<string, PlainData | Absent> = {
      "another session's": valueIn(this.#other, CHEAT, to),
      "its receiver's": valueIn(this.#recording, to, CHEAT),
      ...(third !== undefined && {
        "another party's": valueIn(this.#recording, third, to),
        "another receiver's": valueIn(this.#recording, CHEAT, third),
      }),
    };
    return Object.fromEntries(Object.entries(found).filter(([, value]) => value !== ABSENT));
  }

  #row(
    field: Field,
    name: string,
    cases: ReadonlyMap<PartyName, Falsified | undefined>,
    { covered }: { readonly covered: boolean },
  ): readonly Row[] {
    const differing = [...cases].filter(
      (entry): entry is [PartyName, Falsified] => entry[1]?.changed === true,
    );
    // If only some receivers can detect their changed message, send the change to those receivers only.
    const seen = differing.filter(([, { unseen }]) => !unseen);
    const changed = seen.length > 0 ? seen : differing;
    if (changed.length === 0) {
      counts.unchanged += 1;
      return [];
    }
    const codesOf = (falsified: Falsified): readonly ErrorCode[] => {
      const { value, fits, nobody, unseen } = falsified;
      if (!fits || OPENINGS.test(printField(field))) return ['PROTOCOL'];
      if (unseen) return [];
      if (covered && (CLAIMS.test(printField(field)) || declinesBackup(field, value))) return [];
      return nobody || (field.part === 'broadcast' && !covered) ? ['EQUIVOCATION'] : ['PROTOCOL'];
    };
    const receivers = changed.map(([to]) => to);
    const { step, round } = field;
    const instead = new Map(changed.map(([to, { value }]) => [to, withPart(field.part, value)]));
    const forgery = { cheat: CHEAT, forged: [{ step, round, instead }], covered };
    return [
      {
        name: `${name}, to ${receivers.join(' and ')}`,
        cheat: () => forge(this.#scenario.parties, forgery),
        receivers,
        messages: receivers.length,
        kind: changed.every(([, { fits }]) => !fits) ? 'undecodable' : 'decodable',
        codes: [...new Set(changed.flatMap(([, forged]) => codesOf(forged)))],
      },
    ];
  }

  /**
   * Like {@link rows}, for a cheater that has also committed to the falsified field. Values from the messages
   * of other parties are left out, because the cheater cannot know them when it commits.
   */
  committedRows(field: Field): readonly Row[] {
    const commitment = commitmentTo(field);
    if (!commitment) return [];
    const { step, round, part, path, schema } = field;
    const receivers = this.receivers(field);
    const [first = ''] = receivers;
    const candidates = [...this.#forged(field, first)].filter(
      ([name, { fits, changed }]) =>
        fits && changed && !name.endsWith("party's") && !name.endsWith("receiver's"),
    );
    return candidates.map(([name, { value }]) => {
      const put = at(value as PlainData, path);
      const parts = new Map(
        receivers.map((to) => [
          to,
          withAt(this.#recording.part(field, part, CHEAT, to)!, path, put) as PlainData,
        ]),
      );
      const { sid } = this.#recording.find(field, CHEAT, first)!.frame;
      const V = (to: PartyName) => commitment.of(sid, to, z.decode(schema, parts.get(to) as never));
      const committed = new Map(
        receivers.map((to) => [to, (frame: RoundFrame) => withField(commitment.part, ['V'], V(to))(frame)]),
      );
      const opened = new Map(receivers.map((to) => [to, withField(part, path, put)]));
      const forged = [
        { step, round: commitment.round, instead: committed },
        { step, round, instead: opened },
      ];
      return {
        name: `${name}, committed to`,
        cheat: () => forge(this.#scenario.parties, { cheat: CHEAT, forged, covered: true }),
        receivers,
        messages: 2 * receivers.length,
        kind: 'committed',
        codes: codesBehindCommitment(
          this.#scenario,
          field,
          this.#recording.part(field, part, CHEAT, first)!,
          value as PlainData,
        ),
      };
    });
  }

  /** Returns the attacks on the whole message that the cheater sends to the victim in this round. */
  wholeRows(place: RoundAddress): readonly WholeRow[] {
    const sent = this.#recording.between(CHEAT, VICTIM);
    const index = sent.findIndex(({ frame }) => keyOf(frame) === keyOf(place));
    const message = sent[index];
    if (!message) return [];
    const { operation } = message.frame;
    const earlier = sent.slice(0, index).findLast(({ frame }) => frame.operation === operation);
    const isLast = sent.slice(index + 1).every(({ frame }) => frame.operation !== operation);
    const other = this.#other.find(place, CHEAT, VICTIM)!;
    const altered = encodeFrame({ ...message.frame, ...alteredPart(message.frame) });
    // The hello echo rides on the first message, so no later message may come without that one.
    const hasHelloEcho = !earlier && message.frame.echo !== null;
    const unlessTooEarly =
      (expect: WholeRow['expect']): WholeRow['expect'] =>
      (failed) =>
        hasHelloEcho && /before its hello echo|has restarted/.test(failed.get(VICTIM)?.message ?? '')
          ? assertRefused(failed, [VICTIM], ['PROTOCOL', 'PEER_LEFT'])
          : expect(failed);
    const rows: WholeRow[] = [
      { name: 'dropped', deed: () => [], expect: unlessTooEarly(assertUnheard) },
      { name: 'repeated', deed: (bytes) => [bytes, bytes], expect: assertHarmless },
      { name: 'held back until nothing else moves', deed: 'late', expect: unlessTooEarly(assertHarmless) },
      { name: 'overtaken by the next', deed: 'overtaken', expect: unlessTooEarly(assertHarmless) },
      {
        name: 'followed by another that differs',
        deed: (bytes) => [bytes, altered],
        // After the last message of a session, the receiver may have finished before the second version
        // arrives.
        expect: (failed) => (isLast && failed.size === 0) || assertRefused(failed, [VICTIM], ['PROTOCOL']),
      },
      {
        name: "another session's frame",
        deed: () => [other.bytes],
        expect: hasHelloEcho ? (failed) => assertRefused(failed, [VICTIM], ['EQUIVOCATION']) : assertUnheard,
      },
    ];
    if (earlier) {
      const { broadcast, direct } = earlier.frame;
      const renamed = encodeFrame({ ...message.frame, broadcast, direct });
      rows.push({ name: 'an earlier one again', deed: () => [earlier.bytes], expect: assertUnheard });
      if (!equalBytes(renamed, message.bytes))
        rows.push({
          name: 'an earlier one under its name',
          deed: () => [renamed],
          expect: (failed) => assertRefused(failed, [VICTIM], ['PROTOCOL', 'EQUIVOCATION']),
        });
    }
    return rows;
  }
}

function flippedLeaf(leaf: PlainData | Absent): PlainData {
  if (leaf === null) return 0;
  if (typeof leaf === 'boolean') return !leaf;
  if (typeof leaf === 'number') return leaf ^ 1;
  return (leaf as Uint8Array).map((byte) => byte ^ 1);
}

/** Returns the frame's direct part, or else its broadcast, with the first field altered. */
function alteredPart({ broadcast, direct }: RoundFrame): Partial<RoundFrame> {
  const altered = (part: Uint8Array) => {
    const value = decode(part, MESSAGE_LIMIT);
    const [path = []] = leafPaths(value);
    return encode(withAt(value, path, flippedLeaf(at(value, path))) as PlainData);
  };
  return direct ? { direct: altered(direct) } : { broadcast: altered(broadcast!) };
}
