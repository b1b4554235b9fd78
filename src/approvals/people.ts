/**
 * What the daemons tell each other about people beside the approval policy, and the file that keeps it.
 *
 * New passkeys: the party at whose console one was made offers it to all; the person uses it at the console of a second
 * party, which confirms it to all. So no party alone can pass off a passkey of its own as somebody else's.
 *
 * A name is only a claim of whoever enrols. So each party also tells whether its operator has invited the passkey. That word can
 * be withdrawn, and never comes back. Without it, commands take the passkey only by its fingerprint.
 */
import { z } from 'zod';
import { toHex } from '../core/bytes.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { savedText } from '../core/saved-text.js';
import { hash } from '../core/transcript.js';
import { checkedJson } from '../storage/files/checked-json.js';
import { jsonIn, newerVersion } from '../storage/files/files.js';
import type { SecretFolder } from '../storage/files/folder.js';
import { checkPersonalApproval, isForDomain } from './assertion.js';
import { keyOf } from './checks.js';
import { firstUse, passkeyField, personField } from './people-fields.js';
import type { ApprovalPolicy, Passkey } from './policy.js';

export { firstUse, passkeyField, personField };

/** A suspension as versions up to 0.3 have stored it. `times` counts its repetitions; `lifted` and `ignored` are by this party's operator. */
const suspensionSchema = z.strictObject({
  person: personField,
  by: z.string(),
  times: z.int().min(0),
  state: z.enum(['stands', 'lifted', 'ignored']),
});

export const PEOPLE_FILE = 'people.json';
const MAX_BYTES = 16 * 1024 * 1024;

/** Most first uses of new passkeys that are known at a time, of each party. */
const MAX_USES = 100;
/** Their largest size together. The first uses of 64 parties fill at most half of the file. */
const MAX_USES_BYTES = 128 * 1024;

/** What a person proves with a new passkey: an approval of this id is the proof. 64 hex digits, also for people to compare. */
export const enrolmentId = (person: string, { id, algorithm, key }: Passkey): string =>
  toHex(hash('enrolment', [person, id, BigInt(-algorithm), key]));

/** `invited` is missing in the files of versions up to 0.4, which let every signed-in approver enrol under any name. */
const storedUse = firstUse.extend({ invited: z.boolean().optional() });
export type FirstUse = z.output<typeof storedUse>;

/** First uses of a passkey, by the party at whose console they were. */
const usesField = z.record(z.string(), z.array(storedUse));

/** The file in the state folder. */
export const peopleSchema = z.strictObject({
  version: z.literal(3),
  uses: usesField,
  suspensions: z.array(suspensionSchema),
});
type PeopleFile = z.output<typeof peopleSchema>;

const secondVersion = peopleSchema
  .extend({ version: z.literal(2) })
  .transform((file): PeopleFile => ({ ...file, version: 3 }));

/** Version 1 has whom each party has suspended, and for whom the operator has lifted that. */
const firstVersion = z
  .strictObject({
    version: z.literal(1),
    uses: usesField,
    suspended: z.record(z.string(), z.array(personField)),
    trusted: z.array(personField),
  })
  .transform(
    ({ uses, suspended, trusted }): PeopleFile => ({
      version: 3,
      uses,
      suspensions: Object.entries(suspended).flatMap(([by, people]) =>
        people.map((person) => ({
          person,
          by,
          times: people.filter((name) => name === person).length,
          state: trusted.includes(person) ? 'lifted' : 'stands',
        })),
      ),
    }),
  );

interface PeopleContext {
  readonly self: PartyName;
}

export interface Enrolment {
  readonly person: string;
  readonly passkey: Passkey;
  /** {@link enrolmentId}. */
  readonly fingerprint: string;
  /** The parties at whose consoles the person has used it, the first one first. */
  readonly seenAt: readonly PartyName[];
  /** Whether the operators of all these parties have invited it, and no proposal with it has been rejected. */
  readonly invited: boolean;
}

export class People {
  readonly #context: PeopleContext;
  readonly #folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>;
  #suspensions: PeopleFile['suspensions'];
  #uses: Map<PartyName, readonly FirstUse[]>;
  #hasApprovers = false;

  /** Throws `FILE` when the file in the state folder cannot be read. */
  constructor(context: PeopleContext, folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>) {
    this.#context = context;
    this.#folder = folder;
    const bytes = folder.read(PEOPLE_FILE, MAX_BYTES, HINT);
    const file = bytes && readFile(savedText(bytes), folder.path);
    this.#uses = new Map(Object.entries(file?.uses ?? {}));
    this.#suspensions = file?.suspensions ?? [];
  }

  /** New passkeys that no approval policy names yet: all, or those of one domain. */
  enrolments(rpId?: string): readonly Enrolment[] {
    const all = new Map<string, Enrolment>();
    for (const [party, uses] of this.#uses)
      for (const { person, passkey, proof, invited = false } of uses) {
        if (rpId !== undefined && !isForDomain(proof, rpId)) continue;
        const fingerprint = enrolmentId(person, passkey);
        const earlier = all.get(fingerprint) ?? { seenAt: [], invited: true };
        const seenAt = [...earlier.seenAt, party];
        all.set(fingerprint, { person, passkey, fingerprint, seenAt, invited: invited && earlier.invited });
      }
    return [...all.values()];
  }

  /** The first uses at the console of this party, for a peer that may not know them. */
  get usesHere(): readonly FirstUse[] {
    return this.#uses.get(this.#context.self) ?? [];
  }

  /**
   * Notes that `party` has seen a person use a new passkey at its console. Returns the fingerprint. Throws `FORBIDDEN` when
   * the proof does not hold, or was given at the console of another party.
   */
  addUse(policy: ApprovalPolicy, party: PartyName, use: FirstUse): string {
    const { person, passkey, proof } = use;
    const fingerprint = enrolmentId(person, passkey);
    const before = this.#uses.get(party) ?? [];
    if (before.some((each) => enrolmentId(each.person, each.passkey) === fingerprint)) {
      // This party may have missed the rejection that the other one has seen.
      if (!use.invited) this.withdrawInvitations(new Set([fingerprint]));
      return fingerprint;
    }
    if (keyOf(passkey) === undefined)
      throw new MpcError('FORBIDDEN', `the new passkey of ${person} has no valid public key`);
    const people = new Map([[person, { passkeys: [passkey], asks: [] }]]);
    // A move can outlast several policies, and every party must learn its passkeys.
    const site =
      policy.next && !isForDomain(proof, policy.rpId) ? { ...policy.next, hash: proof.policy } : policy;
    const console = checkPersonalApproval({ ...policy, ...site, people }, fingerprint, proof);
    if (console !== party)
      throw new MpcError('FORBIDDEN', `${person} has used the new passkey at ${console}, not at ${party}`);
    this.#write(new Map(this.#uses).set(party, withUse(before, use)));
    return fingerprint;
  }

  /** The passkeys with these fingerprints no longer count as invited. Returns the changed first uses at this party's console. */
  withdrawInvitations(fingerprints: ReadonlySet<string>): readonly FirstUse[] {
    const isMeant = ({ person, passkey, invited = false }: FirstUse): boolean =>
      invited && fingerprints.has(enrolmentId(person, passkey));
    if (![...this.#uses.values()].flat().some(isMeant)) return [];
    const withdrawn = (use: FirstUse): FirstUse => (isMeant(use) ? { ...use, invited: false } : use);
    const own = this.usesHere.filter(isMeant).map(withdrawn);
    // The withdrawal holds in this daemon even if the file cannot be written.
    this.#uses = new Map(Array.from(this.#uses, ([party, uses]) => [party, uses.map(withdrawn)]));
    this.#write();
    return own;
  }

  /** Hands the suspensions of an earlier version to `store`, and then takes them out of the file. */
  moveSuspensions(store: (suspensions: PeopleFile['suspensions']) => void): void {
    if (this.#suspensions.length === 0) return;
    store(this.#suspensions);
    this.#suspensions = [];
    this.#write();
  }

  /** This file is in force. The passkeys that it names are not new. */
  begin({ people, hash }: ApprovalPolicy): void {
    const count = (): number => [...this.#uses.values()].flat().length;
    const before = count();
    const isNew = ({ person, passkey }: FirstUse): boolean =>
      !people.get(person)?.passkeys.some(({ id }) => id === passkey.id);
    this.#uses = new Map(Array.from(this.#uses, ([party, uses]) => [party, uses.filter(isNew)]));
    if (count() < before) this.#write();
    // The first draft takes all invited passkeys. A setup that starts over must not inherit those of other policies.
    if (this.#hasApprovers && people.size === 0) {
      const stale = [...this.#uses.values()].flat().filter(({ proof }) => proof.policy !== hash);
      this.withdrawInvitations(new Set(stale.map(({ person, passkey }) => enrolmentId(person, passkey))));
    }
    this.#hasApprovers = people.size > 0;
  }

  #write(all = this.#uses): void {
    const file: PeopleFile = {
      version: 3,
      uses: Object.fromEntries(Array.from(all, ([party, uses]) => [party, [...uses]])),
      suspensions: this.#suspensions,
    };
    this.#folder.replace(PEOPLE_FILE, checkedJson(PEOPLE_FILE, peopleSchema, MAX_BYTES, file));
    this.#uses = all;
  }
}

/** The oldest uses make room, uninvited ones first: otherwise a signed-in approver could push out the passkeys of others. */
function withUse(before: readonly FirstUse[], use: FirstUse): readonly FirstUse[] {
  const kept = [...before];
  while (kept.length >= MAX_USES || JSON.stringify([...kept, use]).length > MAX_USES_BYTES) {
    const uninvited = kept.findIndex(({ invited }) => !invited);
    kept.splice(Math.max(uninvited, 0), 1);
  }
  return [...kept, use];
}

const HINT =
  'restore the file; without it new passkeys have to be offered again, and suspensions of earlier versions are lost';

function readFile(text: string, folder: string): PeopleFile {
  const path = `${folder}/${PEOPLE_FILE}`;
  const json = jsonIn(text, path);
  const file = z.union([peopleSchema, secondVersion, firstVersion]).safeParse(json);
  if (file.success) return file.data;
  if (Number((json as { version?: unknown } | undefined)?.version) > 3) throw newerVersion(path);
  throw new MpcError('FILE', `${path} is damaged`, { hint: HINT });
}
