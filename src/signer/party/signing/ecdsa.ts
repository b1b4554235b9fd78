/**
 * Signs with ECDSA (docs/security/protocol.md §8). The presignatures were either created in advance, or are
 * created as part of the signing.
 */
import { equalBytes } from '../../../core/bytes.js';
import { invariant, MpcError } from '../../../core/errors.js';
import type { Signature } from '../../../mpc/crypto/curve/ecdsa.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import { presignAndSign, presignAndSignRounds } from '../../../mpc/protocol/presign-and-sign.js';
import {
  type DigestItem,
  digestsDescriptor,
  reserveItems,
  signAgain,
  signRounds,
  sign as signSession,
  storedDescriptor,
} from '../../../mpc/protocol/sign.js';
import type { DecodedItem, KeyContext, SignInputs } from '../operation.js';
import { listOf, openSession } from '../session.js';
import { decodeItems } from './messages.js';
import {
  descriptorWithMessageHash,
  keyAt,
  type SignatureScheme,
  type SigningParameters,
  type SignOutcome,
  signingDescriptor,
  signingPlan,
} from './scheme.js';

export const ecdsa: SignatureScheme = {
  hasPresignatures: true,

  sign: (context, asked) =>
    context.presignatures === undefined
      ? signUnprepared(context, asked)
      : signPrepared(context, context.presignatures, asked),

  resendSession(sharing, messages, { partials, presignatures }) {
    const items = itemsOf(sharing, messages).map(({ digest, publicKey }, b) => {
      const partial = partials[b]!;
      invariant('w' in partial, 'a stored share is of another scheme');
      return { digest, publicKey, partial, presignature: presignatures[b]! };
    });
    return {
      rounds: signRounds(sharing.curve, items.length),
      terms: storedDescriptor(items),
      run: (run, delivery) => signAgain(run, items, delivery),
    };
  },
};

/** Agrees on a sharing and a pairwise setup, and then presigns and signs in one session. */
async function signUnprepared(
  context: KeyContext & SignInputs,
  asked: SigningParameters,
): Promise<SignOutcome> {
  const { keys, session, name, shared, gate, keeperOf } = context;
  const { key: keyId, quorum, receivers } = asked;
  const use = { operation: 'sign', parties: quorum, terms: descriptorWithMessageHash(asked), shared };
  using state = await keys.open(context, keyId, use);
  const { share, setup } = state;
  const { sharing } = share;
  const { multiplication } = session;
  const items = itemsOf(
    sharing,
    context.messages ?? (await decodeItems(asked.items, sharing, session.cluster)),
  );
  const digests = items.map(({ digest }) => digest);
  const plan = signingPlan(name, asked, {
    sharings: [sharing],
    rounds: presignAndSignRounds(multiplication, items.length),
    setup,
    terms: digestsDescriptor(items),
  });
  const signatures = await openSession(session, plan, (run, leaveSetup) =>
    presignAndSign(run, { share, setup, multiplication }, items, (presignatures) => {
      // The error of a setup that becomes invalid later must not hide that partial signatures have left.
      leaveSetup();
      context.presigned?.();
      const facts = { keyId, epoch: sharing.epoch, quorum, receivers, digests, presignatures };
      return { receivers, gate: () => gate(facts, run.signal), keeper: keeperOf?.(facts) };
    }),
  );
  return { sharing, receivers, signatures };
}

const itemsOf = (sharing: Sharing, messages: readonly DecodedItem[]): DigestItem[] =>
  messages
    .flatMap(({ digests }) => digests)
    .map(({ digest, path }) => {
      const { publicKey, offset } = keyAt(sharing, path);
      return { digest, publicKey, offset };
    });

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
    const items = itemsOf(sharing, decodings).map(({ digest, publicKey, offset }, b) => ({
      presignature: presignatures[b]!,
      digest,
      publicKey,
      offset,
    }));
    // The first message of the session tells the peers which presignatures are used. Reserve the
    // presignatures before that, so that no other request can use them.
    using reserved = reserveItems(items);
    const facts = {
      keyId,
      epoch,
      quorum,
      receivers,
      digests: items.map(({ digest }) => digest),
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
