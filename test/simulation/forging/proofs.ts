/**
 * Computes what a dishonest party could use to make a forged record or confirmation convincing: correct
 * hashes, consistent public shares, proofs replayed from other parties, and new proofs with its own shares.
 * This code never takes a discrete logarithm, although the simulated group would allow it.
 */
import { concatBytes, equalBytes, toHex } from '#src/core/bytes.js';
import type { PlainData } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import { leaves, policyFromPlain } from '#src/mpc/crypto/access/policy.js';
import { publicShares, share } from '#src/mpc/crypto/access/sharing.js';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import { proofContext } from '#src/mpc/crypto/zk/context.js';
import * as dlog from '#src/mpc/crypto/zk/dlog.js';
import { makeSharing } from '#src/mpc/protocol/key-share.js';
import type { RoundFrame } from '#src/mpc/protocol/session/frames.js';
import { historySchema, pointOf, recordOf } from '#src/mpc/protocol/stored-sharing.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import type { Dice } from '../world.js';
import type { Mend } from './forger.js';
import { encodedIn, type Fields, isFields, plainOf, type Seen } from './seen.js';

/** A proof that `party` holds its share, from the session `sid`. */
interface Proof {
  readonly sid: Uint8Array;
  /** H("holding"; shid). */
  readonly digest: Uint8Array;
  readonly party: PartyName;
  readonly bytes: Uint8Array;
}

const digestOf = (shid: Uint8Array): Uint8Array => hash('holding', [shid]);
const policyIn = (record: Fields) => policyFromPlain(plainOf(record.policy as Uint8Array));

export class Proofs {
  readonly #self: PartyName;
  readonly #curve: Curve;
  readonly #dice: Dice;
  readonly #seen: Seen;
  readonly #proofs: Proof[] = [];
  /** All shares that this party has ever held, keyed by their public shares in hex. */
  readonly #shares = new Map<string, bigint>();
  /** The genuine sharing records, keyed by their sharing ids in hex. */
  readonly #records = new Map<string, Fields>();
  readonly #read = new Set<string>();

  constructor(self: PartyName, curve: Curve, dice: Dice, seen: Seen) {
    this.#self = self;
    this.#curve = curve;
    this.#dice = dice;
    this.#seen = seen;
  }

  /** Copies the records, shares, confirmations and attributes of a key before the daemon erases them. */
  readStore(store: Keystore, keyId: Uint8Array): void {
    const key = store.key(keyId);
    for (const { sharing, confirmation } of key?.sharings ?? []) {
      const { shid, parties } = sharing;
      const state = `${toHex(shid)} ${confirmation !== null}`;
      if (this.#read.has(state)) continue;
      this.#read.add(state);
      this.#records.set(toHex(shid), plainOf(recordOf(sharing)) as Fields);
      using own = store.loadShare(keyId, shid);
      this.#shares.set(toHex(sharing.publicShares.get(this.#self)!.toBytes()), own.x.toBigint());
      this.#seen.note('key', keyId);
      this.#seen.note('terms', key!.terms);
      this.#seen.note('certificate', {
        sharing: recordOf(sharing),
        certificate: confirmation ?? { sid: shid, proofs: [] },
      });
      for (const [at, bytes] of confirmation?.proofs.entries() ?? [])
        this.#proofs.push({ sid: confirmation!.sid, digest: digestOf(shid), party: parties[at]!, bytes });
    }
  }

  /** Saves the proof from a round's message, if the message contains one. */
  readRound(party: PartyName, { sid }: RoundFrame, message: PlainData): void {
    if (!isFields(message) || !isFields(message.proof) || !(message.digest instanceof Uint8Array)) return;
    const bytes = concatBytes(message.proof.A as Uint8Array, message.proof.z as Uint8Array);
    this.#proofs.push({ sid, digest: message.digest, party, bytes });
    this.#seen.note('proofs item', bytes);
  }

  readonly mend: Mend = (changed, before) => {
    if (this.#dice.oneIn(8)) return changed;
    try {
      if ('publicShares' in changed) return this.#mendRecord(changed, before);
      const record = encodedIn(changed.sharing);
      if (!isFields(record) || !('certificate' in changed)) return changed;
      return { ...changed, certificate: this.#prove(record) };
    } catch {
      // The changed record has no usable policy, point or history, so it cannot be made consistent.
      return changed;
    }
  };

  /**
   * Gives the record public shares that match its signing policy, and usually also the correct sharing id.
   */
  #mendRecord(record: Fields, before: Fields): Fields {
    const [curve, dice] = [this.#curve, this.#dice];
    const policy = policyIn(record);
    const publicKey = pointOf(curve, record.publicKey as Uint8Array);
    // Prefer the public shares of the genuine record with this sharing id, because existing proofs for that
    // id only verify against them.
    const source = this.#records.get(toHex(record.shid as Uint8Array)) ?? before;
    const owners = leaves(policyIn(source));
    const real = (party: PartyName) => (source.publicShares as Uint8Array[])[owners.indexOf(party)];
    // Anybody can compute a fresh set of public shares for a public key, but then nobody has the matching
    // secret shares.
    const dealt = () =>
      publicShares(curve, policy, share(curve, policy, 1n, dice.bytes).commitments.with(0, publicKey));
    const points = dice.oneIn(6)
      ? dealt()
      : new Map(leaves(policy).map((party) => [party, pointOf(curve, real(party) ?? real(this.#self)!)]));
    const mended = { ...record, publicShares: leaves(policy).map((party) => points.get(party)!.toBytes()) };
    if (record.history === null || dice.oneIn(4)) return mended;
    const parts = { curve, policy, publicKey, epoch: record.epoch as number, publicShares: points };
    return { ...mended, shid: makeSharing(parts, historySchema.parse(record.history)).shid };
  }

  /**
   * Builds the most convincing confirmation for the record. It has new proofs where this party knows the
   * share, and replayed proofs elsewhere.
   */
  #prove(record: Fields): PlainData {
    const [curve, dice] = [this.#curve, this.#dice];
    const shid = record.shid as Uint8Array;
    const digest = digestOf(shid);
    const matching = this.#proofs.filter((proof) => equalBytes(proof.digest, digest));
    const sid = dice.pick(matching)?.sid ?? dice.bytes(32);
    const proofs = leaves(policyIn(record)).map((party, at) => {
      const x = this.#shares.get(toHex((record.publicShares as Uint8Array[])[at]!));
      if (x === undefined) {
        const replayed = matching.find((proof) => proof.party === party && equalBytes(proof.sid, sid));
        return (replayed ?? dice.pick(this.#proofs)).bytes;
      }
      const context = proofContext({ sid }, { step: 'holding', curve }, party, '*', shid);
      const { A, z } = dlog.prove(context, { X: curve.multiplyBase(x) }, { x }, dice.bytes);
      return concatBytes(A.toBytes(), curve.scalarBytes(z));
    });
    return { sid, proofs };
  }
}
