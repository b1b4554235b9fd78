/**
 * Encrypts a session from end to end, so that whoever relays its messages learns no secret, and cannot take
 * part (docs/security/protocol.md §9, the library's handshake).
 *
 * The keys come from an ephemeral Diffie–Hellman exchange: the scheme C(2e, 0s) of NIST SP 800-56A. As in
 * SIGMA (Krawczyk, CRYPTO 2003), each party that has a share then signs all ephemeral keys with it, under the
 * new keys. A party without a share is authenticated by people, who compare a short code on their devices
 * (Laur and Pasini, PKC 2008). For that, everything that the code covers is fixed before any key is shown.
 */
import { z } from 'zod';
import { hpkePrimitives } from '#platform';
import { whenAborted } from '../../core/abort-signal.js';
import { checkArgument } from '../../core/arguments.js';
import { bytesToBigint, equalBytes, Secret } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { hash } from '../../core/transcript.js';
import { type Curve, type Point, SCALAR_BYTES } from '../crypto/curve/curve.js';
import { pointField } from '../crypto/curve/fields.js';
import { proofContext } from '../crypto/zk/context.js';
import * as dlog from '../crypto/zk/dlog.js';
import type { Sharing } from '../protocol/key-share.js';
import { DisclosedError, notGenuine } from '../protocol/session/blame.js';
import {
  type AnyRound,
  broadcastRound,
  type Cipher,
  confirmRound,
  directRound,
  ofPeer,
  type PeerMap,
  peerMap,
  type Run,
  toEach,
} from '../protocol/session/run.js';
import { messageOf } from './errors.js';
import { MAX_NAMED_BYTES, type NamedKeys, namedKeysField } from './named-keys.js';
import type { Confirm } from './types.js';

/** What AES-GCM adds to each part of a message. */
export const TAG_BYTES = 16;
const NONCE_BYTES = 12;
/** Somebody between the devices makes two codes equal in one of 10^8 attempts. */
const CODE_DIGITS = 8;

const step = 'handshake';

const roundsOf = memoized((curve: Curve) => ({
  commit: broadcastRound({
    step,
    name: 'commit',
    broadcast: z.strictObject({ V: bytesField(32), recoveryKeys: namedKeysField }),
    maxBytes: 64 + MAX_NAMED_BYTES,
    echo: 'rides',
  }),
  key: broadcastRound({
    step,
    name: 'key',
    broadcast: z.strictObject({ E: pointField(curve) }),
    maxBytes: 64,
    echo: 'rides',
  }),
  proof: directRound({
    step,
    name: 'proof',
    direct: z.strictObject({ proof: dlog.proofSchema(curve).nullable() }),
    maxBytes: 256,
  }),
  confirmed: confirmRound(step, 'confirmed'),
}));

/** The rounds of {@link shakeHandsToSign}. */
export const signingHandshakeRounds = (curve: Curve): readonly AnyRound[] => {
  const { key, proof } = roundsOf(curve);
  return [key, proof];
};

/** The rounds of {@link shakeHandsToDeal}. */
export const dealingHandshakeRounds = (curve: Curve): readonly AnyRound[] => Object.values(roundsOf(curve));

/** The shares by which parties prove who they are. */
export interface Credentials {
  /** This party's own record. */
  readonly sharing: Sharing;
  readonly provers: readonly PartyName[];
  /** This party's share. */
  readonly x: Secret;
}

interface Ephemeral {
  readonly e: bigint;
  readonly E: Point;
}

function ephemeralKey(run: Run, curve: Curve): Ephemeral {
  const e = curve.randomScalar(run.random);
  return { e, E: curve.multiplyBaseAll([e])[0]! };
}

/** The handshake among parties that all have a share. */
export async function shakeHandsToSign(run: Run, credentials: Credentials): Promise<void> {
  const { curve } = credentials.sharing;
  const { key } = roundsOf(curve);
  const own = ephemeralKey(run, curve);
  const shown = await run.broadcast(key, { E: own.E });
  await authenticate(run, own, shown, hash('handshake', [run.hellos, run.echo(key)]), credentials);
}

export interface DealingHandshake {
  readonly curve: Curve;
  /** Undefined at a party that brings no share. It has no record either, and relies on the code. */
  readonly credentials?: Credentials | undefined;
  readonly recoveryKeys: NamedKeys;
  /** Is given what each participant has named, before the code is shown. It throws if it does not agree. */
  readonly onRecoveryKeys: (named: PeerMap<NamedKeys>) => void;
  readonly confirm?: Confirm | null | undefined;
}

/** The handshake before a dealing. It resolves when every party's application has confirmed the code. */
export async function shakeHandsToDeal(run: Run, handshake: DealingHandshake): Promise<void> {
  const { curve, credentials, recoveryKeys, confirm } = handshake;
  const rounds = roundsOf(curve);
  const own = ephemeralKey(run, curve);
  const commitment = (party: PartyName, E: Point): Uint8Array =>
    hash('handshake commit', [run.sid, party, E.toBytes()]);

  const committed = await run.broadcast(rounds.commit, { V: commitment(run.self, own.E), recoveryKeys });
  const shown = await run.broadcast(rounds.key, { E: own.E });
  for (const [peer, { E }] of shown)
    if (!equalBytes(ofPeer(committed, peer).V, commitment(peer, E)))
      notGenuine(`the ephemeral key of ${peer} is not the one that was committed`);
  const binding = hash('handshake', [run.hellos, run.echo(rounds.commit), run.echo(rounds.key)]);
  await authenticate(run, own, shown, binding, credentials);

  handshake.onRecoveryKeys(
    peerMap(run.parties, (party) => committed.get(party)?.recoveryKeys ?? recoveryKeys),
  );
  if (confirm) await ask(confirm, codeOf(binding), run.signal);
  await run.confirm(rounds.confirmed, binding);
}

/** Turns encryption on, and has the provers sign `binding`, which covers the session and all its keys. */
async function authenticate(
  run: Run,
  { e, E: { curve } }: Ephemeral,
  shown: PeerMap<{ readonly E: Point }>,
  binding: Uint8Array,
  credentials: Credentials | undefined,
): Promise<void> {
  const agreed = curve.sums(run.peers.map((peer) => ({ multiples: [[ofPeer(shown, peer).E, e]] })));
  run.encrypt(cipherOf(run, agreed, binding));

  const contextOf = ({ shid }: Sharing, prover: PartyName): ReturnType<typeof proofContext> =>
    proofContext({ sid: binding }, { step, curve }, prover, '*', shid);
  const statementOf = ({ publicShares }: Sharing, prover: PartyName): { readonly X: Point } => ({
    X: ofPeer(publicShares, prover),
  });
  const own =
    credentials &&
    dlog.prove(
      contextOf(credentials.sharing, run.self),
      statementOf(credentials.sharing, run.self),
      { x: credentials.x.toBigint() },
      run.random,
    );
  const received = await run.exchange(roundsOf(curve).proof, toEach(run.peers, { proof: own ?? null }));
  if (credentials === undefined) return;
  const { sharing, provers } = credentials;
  for (const peer of provers.filter((party) => party !== run.self)) {
    const { proof } = ofPeer(received, peer);
    if (proof === null || !dlog.verify(contextOf(sharing, peer), statementOf(sharing, peer), proof))
      notGenuine(`the share of ${peer} is not proved`);
  }
}

/** `agreed` has the Diffie–Hellman point of each peer. The keys are wiped when the session ends. */
function cipherOf(run: Run, agreed: readonly Point[], binding: Uint8Array): Cipher {
  const keys = peerMap(run.peers, (peer) => {
    using shared = Secret.fromBigint(agreed[run.peers.indexOf(peer)]!.x, SCALAR_BYTES);
    const keyOf = (from: PartyName, to: PartyName): Secret =>
      Secret.own(hash('handshake key', [shared.bytes, binding, from, to]));
    return { sending: keyOf(run.self, peer), receiving: keyOf(peer, run.self) };
  });
  whenAborted(run.signal, () => {
    for (const pair of keys.values()) for (const key of Object.values(pair)) key.dispose();
  });
  const aead = (
    key: Secret,
    label: string,
    associated: Uint8Array,
  ): ReturnType<typeof hpkePrimitives.aesGcm> =>
    hpkePrimitives.aesGcm(key.bytes, hash('handshake nonce', [label], NONCE_BYTES), associated);
  return {
    seal: (peer, label, associated, plaintext) =>
      aead(ofPeer(keys, peer).sending, label, associated).encrypt(plaintext),
    open(peer, label, associated, sealed) {
      try {
        return new Uint8Array(aead(ofPeer(keys, peer).receiving, label, associated).decrypt(sealed));
      } catch {
        return undefined;
      }
    },
  };
}

/** Such as `0412 9973`. */
function codeOf(binding: Uint8Array): string {
  const number = bytesToBigint(hash('handshake code', [binding], 16)) % 10n ** BigInt(CODE_DIGITS);
  const digits = `${number}`.padStart(CODE_DIGITS, '0');
  return `${digits.slice(0, CODE_DIGITS / 2)} ${digits.slice(CODE_DIGITS / 2)}`;
}

/** Does not wait for the user once the session has failed. */
async function ask(confirm: Confirm, code: string, signal: AbortSignal): Promise<void> {
  const answer: unknown = await new Promise((resolve, reject) => {
    whenAborted(signal, reject);
    if (signal.aborted) return;
    const failed = (cause: unknown): void =>
      reject(new MpcError('REJECTED', `confirm has failed: ${messageOf(cause)}`, { cause }));
    (async () => confirm(code, signal))().then(resolve, failed);
  });
  checkArgument(
    typeof answer === 'boolean',
    'confirm has returned neither true nor false',
    'return true once the user has seen the same code on all devices',
  );
  if (!answer)
    throw new DisclosedError('REJECTED', 'the code was not confirmed', {
      hint: 'if the devices have shown different codes, somebody is between them: do not simply try again',
    });
}
