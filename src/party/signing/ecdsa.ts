/**
 * Signs with ECDSA (docs/security/protocol.md §8). The presignatures were either created in advance, or are
 * created as part of the signing.
 */
import { equalBytes } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import {
  reserveItems,
  signAgain,
  signRounds,
  sign as signSession,
  storedDescriptor,
} from '../../protocol/sign.js';
import type { KeyContext, SignInputs } from '../operation.js';
import { listOf, openSession } from '../session.js';
import { decodeItems } from './messages.js';
import { presignBatch } from './presign.js';
import {
  descriptorWithMessageHash,
  keyAt,
  type SignatureScheme,
  type SigningParameters,
  type SignOutcome,
  signingDescriptor,
} from './scheme.js';

export const ecdsa: SignatureScheme = {
  hasPresignatures: true,

  sign: (context, asked) =>
    context.presignatures === undefined
      ? presignAndSign(context, asked)
      : signPrepared(context, context.presignatures, asked),

  resendSession(sharing, messages, { partials, presignatures }) {
    const items = messages
      .flatMap(({ digests }) => digests)
      .map(({ digest, path }, b) => {
        const partial = partials[b]!;
        invariant('w' in partial, 'a stored share is of another scheme');
        return {
          digest,
          publicKey: keyAt(sharing, path).publicKey,
          partial,
          presignature: presignatures[b]!,
        };
      });
    return {
      rounds: signRounds(sharing.curve, items.length),
      terms: storedDescriptor(items),
      run: (run, delivery) => signAgain(run, items, delivery),
    };
  },
};

async function presignAndSign(
  context: KeyContext & SignInputs,
  asked: SigningParameters,
): Promise<SignOutcome> {
  const { keys, session, name, shared } = context;
  const { key, quorum, items } = asked;
  const use = { operation: 'sign', parties: quorum, terms: descriptorWithMessageHash(asked), shared };
  using state = await keys.open(context, key, use);
  const { sharing } = state.share;
  const messages = context.messages ?? (await decodeItems(items, sharing, session.cluster));
  const count = messages.flatMap(({ digests }) => digests).length;
  const presignatures = await presignBatch(session, `${name} presign`, state, quorum, count);
  context.presigned?.();
  return await signWith({ ...context, name: `${name} signature`, messages }, sharing, presignatures, asked);
}

/**
 * Signs with existing presignatures. This needs only one protocol session, and reads no secret from the key
 * store. Throws `USAGE` if the presignatures belong to a sharing that has since been erased.
 */
async function signPrepared(
  context: KeyContext & SignInputs,
  presignatures: readonly Presignature[],
  asked: SigningParameters,
): Promise<SignOutcome> {
  const { keyId, shid } = presignatures[0]!.binding;
  const sharings = context.keys.store.key(keyId)?.sharings ?? [];
  const info = sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  if (info !== undefined) return await signWith(context, info.sharing, presignatures, asked);
  for (const presignature of presignatures) presignature[Symbol.dispose]();
  throw new MpcError('USAGE', `the presignature is of a share of the key ${printId(keyId)} that is gone`, {
    hint: 'sign with another presignature: a refresh invalidates earlier ones',
  });
}

/**
 * Signs with `presignatures`, one for each hash to sign. The presignatures are consumed whether or not the
 * session succeeds. The parties in `asked.receivers` get the signatures, in the order of the messages.
 */
export async function signWith(
  {
    session,
    name,
    gate,
    keeperOf,
    messages,
  }: Pick<KeyContext & SignInputs, 'session' | 'name' | 'gate' | 'keeperOf' | 'messages'>,
  sharing: Sharing,
  presignatures: readonly Presignature[],
  asked: SigningParameters,
): Promise<SignOutcome> {
  try {
    const { quorum, receivers } = asked;
    const { keyId, epoch, shid } = sharing;
    for (const { binding } of presignatures) {
      invariant(equalBytes(binding.shid, shid), 'a presignature was used with another sharing');
      invariant(listOf(binding.quorum) === listOf(quorum), 'a presignature was used with another quorum');
    }
    const decodings = messages ?? (await decodeItems(asked.items, sharing, session.cluster));
    const digests = decodings.flatMap((decoded) => decoded.digests);
    const items = digests.map(({ digest, path }, b) => ({
      presignature: presignatures[b]!,
      digest,
      ...keyAt(sharing, path),
    }));
    // The first message of the session tells the peers which presignatures are used. Reserve the
    // presignatures before that, so that no other request can use them.
    using reserved = reserveItems(items);
    const facts = {
      keyId,
      epoch,
      quorum,
      receivers,
      digests: digests.map(({ digest }) => digest),
      presignatures: presignatures.map(({ binding }) => binding.sid),
    };
    const plan = {
      id: name,
      operation: 'sign',
      parties: quorum,
      keyId,
      sharings: [sharing],
      rounds: signRounds(session.curve, items.length),
      terms: Object.assign(signingDescriptor(asked), reserved.descriptor),
    };
    const signatures: readonly Signature[] | undefined = await openSession(session, plan, (run) =>
      signSession(run, {
        reserved,
        receivers,
        gate: () => gate(facts, run.signal),
        keeper: keeperOf?.(facts),
      }),
    );
    return { sharing, receivers, signatures };
  } finally {
    for (const presignature of presignatures) presignature[Symbol.dispose]();
  }
}
