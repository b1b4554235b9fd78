/** Signs messages with a stored key (docs/protocol.md §8). Every signer reads each message and makes its digest itself. */

import { z } from 'zod';
import type { ClusterConfig } from '../../config/cluster.js';
import { catalogOf } from '../../content/catalog.js';
import { type KindName, kindByLooks, plainMessage, readContent } from '../../content/content.js';
import { refusal } from '../../content/kind.js';
import { signingKeyOf } from '../../content/signing-key.js';
import { bytesToBigint, concatBytes, equalBytes, toHex } from '../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { deriveKey, MAX_PATH_LENGTH, parsePath } from '../../crypto/curve/derivation.js';
import { messageDigest } from '../../crypto/curve/digest.js';
import type { Signature } from '../../crypto/curve/ecdsa.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import type { Presignature } from '../../protocol/presign.js';
import { MAX_ITEMS, reserveItems, signRounds, sign as signSession } from '../../protocol/sign.js';
import type { StoredKey } from '../../storage/keystore/keystore.js';
import { checkComplete, checkEnabled, checkParties, chooseKey } from '../choose-key.js';
import { checkUnfrozen, frozenLast } from '../freezes/check.js';
import { inForce, newestOf } from '../key-ring.js';
import { chooseQuorum, resolveQuorum } from '../quorum.js';
import { rootKeyOf } from '../root-key.js';
import { listOf, openSession } from '../session.js';
import { factsOf } from '../sharing-facts.js';
import {
  askedBy,
  askedFields,
  base64Field,
  keyField,
  keyIdField,
  kindField,
  partiesField,
  partyField,
  refused,
} from './fields.js';
import type { KeyContext, KeyOutcome, OrderedOperation, ReadMessage, SignInputs } from './operation.js';
import { presignBatch, signersOf } from './presign.js';
import { resultOf, sharingFields } from './results.js';
import { keyAt, signStored } from './sign-stored.js';

/** A message to sign, as orders have it. */
export const itemOrder = z.strictObject({
  /** Default: the one kind that the key signs, or `bytes`. */
  kind: kindField.optional(),
  message: base64Field,
  /** The path of a derived key, such as `0/5`. */
  path: z.string().max(120).optional(),
});

const order = z.strictObject({
  key: keyField,
  items: z.array(itemOrder).min(1).max(MAX_ITEMS),
  /** Default: as many parties as the policy needs. */
  quorum: z.array(z.string()).max(64).optional(),
  /** A member of the quorum, or `all` of it. */
  receiver: z.string().max(80).optional(),
});

const itemField = z.strictObject({
  kind: kindField,
  path: z.array(z.int().min(0).max(0x7fffffff)).max(MAX_PATH_LENGTH),
  message: z.custom<Uint8Array>((value) => value instanceof Uint8Array, 'not a message'),
});
export type Item = z.output<typeof itemField>;

const request = z.strictObject({
  operation: z.literal('sign'),
  ...askedFields,
  key: keyIdField,
  /** Exactly the parties that sign, in the order of their names. */
  quorum: partiesField,
  receivers: partiesField,
  /** Set when any quorum may sign: a party that each quorum must contain, or `all`. Then `quorum` and `receivers` are a proposal. */
  receiver: partyField.exactOptional(),
  items: z.array(itemField).min(1).max(MAX_ITEMS),
});
export type SignRequest = z.output<typeof request>;

export interface SignOutcome extends KeyOutcome {
  readonly receivers?: readonly PartyName[] | undefined;
}

/** `r` and `s` are hex of 32 bytes; `recovery` is 0 to 3. */
const signatureField = z.strictObject({ r: z.string(), s: z.string(), recovery: z.int(), der: z.string() });
export type DescribedSignature = z.output<typeof signatureField>;

const describeSignature = ({ r, s, recovery, der }: Signature): DescribedSignature => ({
  r: r.toString(16).padStart(64, '0'),
  s: s.toString(16).padStart(64, '0'),
  recovery,
  der: toHex(der),
});

const result = resultOf(
  {
    ...sharingFields,
    /** The parties that got the signatures. Undefined at a party outside the quorum. */
    receivers: z.array(z.string()).optional(),
    /** One signature for each digest. Undefined at a party that is no receiver: released programs refuse an empty list. */
    signatures: z.array(signatureField).optional(),
  },
  ({ sharing, receivers, signatures }: SignOutcome) => ({
    ...factsOf(sharing),
    receivers: receivers && [...receivers],
    signatures: signatures?.map(describeSignature),
  }),
);

export const sign: OrderedOperation<z.output<typeof order>, SignRequest, typeof result, SignInputs> = {
  name: 'sign',
  words: 'sign',
  autoMayApprove: true,
  makesShares: false,
  order,
  request,
  result,
  exclusive: false,

  requestOf(
    { key, items, quorum: wanted, receiver },
    { cluster, store, clock, random, client, note, isUp, failuresOf },
  ) {
    const stored = chooseKey(store, key);
    const { sharing } = newestOf(stored);
    checkComplete(stored);
    checkEnabled(stored, store.party, 'USAGE');
    checkParties(cluster, sharing);
    const { parties, policy, keyId } = sharing;
    if (isUp !== undefined) checkUnfrozen(store, keyId, 'REJECTED');
    const { quorum, receivers } =
      isUp === undefined
        ? resolveQuorum(parties, policy, wanted, receiver)
        : chooseQuorum(
            sharing,
            store.party,
            { isUp, failuresOf: frozenLast(store, keyId, failuresOf) },
            { quorum: wanted, receiver },
          );
    const { kinds } = stored.terms;
    return {
      operation: 'sign',
      ...askedBy({ clock, random, client, note }),
      key: keyId,
      quorum: [...quorum],
      receivers: [...receivers],
      // One-shot commands have no initiator who could choose.
      ...(isUp !== undefined && wanted === undefined && { receiver: receiver ?? store.party }),
      items: items.map((item) => orderedItem(item, kindOf(item, kinds))),
    };
  },

  participants({ key: keyId, quorum, receivers, receiver, items }, party) {
    const signers = signersOf({ keyId, quorum }, party);
    if (quorum.includes(party.store.party) && !party.isOpen) checkUnfrozen(party.store, keyId);
    if (quorum.filter((name) => receivers.includes(name)).join() !== receivers.join())
      throw refused('the receivers are not members of the quorum, or are named out of order');
    if (receiver !== undefined && receivers.join() !== receiversOf(quorum, receiver).join())
      throw refused('the receivers are not those that the request names');
    const { kinds } = party.store.key(keyId)!.terms;
    const other = items.find(({ kind }) => !kinds.includes(kind));
    if (other !== undefined)
      throw refused(`the key signs ${kinds.join(', ')} at ${party.store.party}, not ${other.kind}`);
    return signers;
  },

  nameAfter: () => undefined,

  isToldByFacts: true,

  choice: {
    holders: ({ sharing }) => sharing!.parties,
    choose({ key, receiver }, { store }, peers) {
      const stored = store.key(key);
      if (stored === undefined || receiver === undefined) return undefined;
      const ranked = { ...peers, failuresOf: frozenLast(store, key, peers.failuresOf) };
      return chooseQuorum(newestOf(stored).sharing, store.party, ranked, { receiver }).quorum;
    },
    with: (asked, quorum) =>
      asked.receiver === undefined
        ? undefined
        : { ...asked, quorum: [...quorum], receivers: receiversOf(quorum, asked.receiver) },
  },

  facts({ key: keyId, quorum, receivers, receiver, items }) {
    const key = printId(keyId);
    const kinds = [...new Set(items.map(({ kind }) => kind))].join(', ');
    const summary = `sign ${items.length === 1 ? 'a message' : `${items.length} messages`} (${kinds}) with the key ${key}`;
    return { summary, key, quorum, receivers, receiver, items: items.map(describeItem) };
  },

  read: ({ key, items }, { cluster, store }) => readItems(items, inForce(store.key(key)!).sharing, cluster),

  presignatures: ({ key, quorum }) => ({ keyId: key, quorum }),

  together: (requests) => ({ ...requests[0]!, items: requests.flatMap(({ items }) => items) }),

  run: (context, asked) =>
    context.stored !== undefined
      ? signStored(context, context.stored, asked, signingTerms(asked))
      : context.presignatures === undefined
        ? signAtOnce(context, asked)
        : signPrepared(context, context.presignatures, asked),
};

const receiversOf = (quorum: readonly PartyName[], receiver: string): PartyName[] =>
  receiver === 'all' ? [...quorum] : [receiver];

/** The kind of an item that names none, for a key that signs `kinds`. */
export const defaultKind = (kinds: readonly string[]): KindName =>
  kinds.length === 1 ? (kinds[0] as KindName) : 'bytes';

/** The kind of an item for a key that signs `kinds`. Throws `USAGE` unless the key signs it. */
export function kindOf({ kind, message }: z.output<typeof itemOrder>, kinds: readonly string[]): KindName {
  const chosen = kind ?? defaultKind(kinds);
  if (kinds.includes(chosen)) return chosen;
  throw kind === undefined ? unnamedKind(kinds, kindByLooks(message)) : otherKinds(kind, kinds);
}

/** The orders of all doors pass here, so that peers, approvers and logs get a message in its plain bytes only. */
const orderedItem = ({ message, path }: z.output<typeof itemOrder>, kind: KindName): Item => ({
  kind,
  message: plainMessage(kind, message),
  path: path === undefined ? [] : [...parsePath(path)],
});

const unnamedKind = (kinds: readonly string[], likely: KindName | undefined): MpcError =>
  new MpcError('USAGE', `the key signs several kinds: ${kinds.join(', ')}`, {
    hint: `name the kind of the message with --kind${likely === undefined ? '' : `; it looks like ${likely}`}`,
  });

const otherKinds = (kind: string, kinds: readonly string[]): MpcError =>
  new MpcError('USAGE', `the key does not sign ${kind}, only ${kinds.join(', ')}`, {
    hint: 'name one of these kinds with --kind, use another key, or change what this key signs: `ecdsa-mpc keys terms`',
  });

/** Kind, SHA-256 and length of the message, and the path of a derived key. */
const describeItem = ({ kind, path, message }: Item): string =>
  [kind, toHex(messageDigest(message)), message.length, ...(path.length === 0 ? [] : [path.join('/')])].join(
    ' ',
  );

/** The most inner calls of one request. Each rule judges each call. */
const MAX_CALLS = 1000;

/**
 * Reads all messages for the key of `sharing`. Throws `CONTENT` for one that cannot be read completely or whose digest
 * anybody can sign, `USAGE` for a derived key that does not exist, and when they need too many signatures.
 */
async function readItems(
  items: readonly Item[],
  sharing: Sharing,
  cluster: ClusterConfig,
): Promise<readonly ReadMessage[]> {
  const readings: ReadMessage[] = [];
  let calls = 0;
  for (const item of items) {
    // Some messages take a second to read. Let other requests be served in between.
    if (readings.length > 0) await new Promise((resolve) => setImmediate(resolve));
    readings.push(await readItem(item, sharing, cluster));
    calls += readings.at(-1)!.calls?.length ?? 0;
    if (calls > MAX_CALLS)
      throw new MpcError('USAGE', `the messages have more than ${MAX_CALLS} calls inside`, {
        hint: 'divide the messages among several requests',
      });
  }
  const count = readings.flatMap(({ digests }) => digests).length;
  if (count <= MAX_ITEMS) return readings;
  throw new MpcError('USAGE', `${count} signatures in one request, and ${MAX_ITEMS} are allowed`, {
    hint: 'divide the messages among several requests',
  });
}

async function readItem(item: Item, sharing: Sharing, cluster: ClusterConfig): Promise<ReadMessage> {
  const { kind, path, message } = item;
  const { publicKey, history, curve } = sharing;
  const derived = path.length === 0 ? undefined : deriveKey(rootKeyOf(sharing), path).publicKey;
  const key = signingKeyOf(publicKey, history?.chainCode, history?.network);
  const { hosts, names } = cluster;
  const reading = await readContent(kind, message, { ...catalogOf(cluster), key, path, hosts, names });
  if (reading.digests.some(({ digest }) => curve.mod(bytesToBigint(digest)) === 0n))
    throw refusal(
      'the digest is 0 modulo the order of the curve',
      'anybody can sign this digest without the key',
    );
  if (derived === undefined) return { kind, path, message, ...reading };
  const signedBy = { name: 'signed by', value: `derived key ${path.join('/')}, ${toHex(derived.toBytes())}` };
  return { kind, path, message, ...reading, fields: [signedBy, ...reading.fields] };
}

/** What this party reads in an item of an order. Throws what makes the key refuse it. */
export async function readOrdered(
  item: z.output<typeof itemOrder>,
  key: StoredKey,
  cluster: ClusterConfig,
): Promise<ReadMessage> {
  return await readItem(orderedItem(item, item.kind ?? 'bytes'), inForce(key).sharing, cluster);
}

/** The terms that signers and receivers must agree on in every session. */
const signingTerms = ({ quorum, receivers, items }: SignRequest) => ({
  quorum: listOf(quorum),
  receiver: listOf(receivers),
  kind: items.map(({ kind }) => kind).join(','),
  path: items.map(({ path }) => path.join('/')).join(','),
});

/** The terms of a request, before there are digests. */
const termsOf = (asked: SignRequest) => ({
  ...signingTerms(asked),
  message: toHex(
    messageDigest(
      asked.items.length === 1
        ? asked.items[0]!.message
        : concatBytes(...asked.items.map(({ message }) => messageDigest(message))),
    ),
  ),
});

/** Makes presignatures and signs with them. */
async function signAtOnce(context: KeyContext & SignInputs, asked: SignRequest): Promise<SignOutcome> {
  const { keys, session, name, shared } = context;
  const { key, quorum, items } = asked;
  const use = { operation: 'sign', parties: quorum, terms: termsOf(asked), shared };
  using state = await keys.open(context, key, use);
  const { sharing } = state.share;
  const messages = context.messages ?? (await readItems(items, sharing, session.cluster));
  const count = messages.flatMap(({ digests }) => digests).length;
  const presignatures = await presignBatch(session, `${name} presign`, state, quorum, count);
  context.presigned?.();
  return await signWith({ ...context, name: `${name} signature`, messages }, sharing, presignatures, asked);
}

/**
 * Signs with presignatures made before, in one session and without reading a secret from the store. Throws `USAGE` when
 * their sharing is gone.
 */
async function signPrepared(
  context: KeyContext & SignInputs,
  presignatures: readonly Presignature[],
  asked: SignRequest,
): Promise<SignOutcome> {
  const { keyId, shid } = presignatures[0]!.binding;
  const sharings = context.keys.store.key(keyId)?.sharings ?? [];
  const info = sharings.find(({ sharing }) => equalBytes(sharing.shid, shid));
  if (info !== undefined) return await signWith(context, info.sharing, presignatures, asked);
  for (const presignature of presignatures) presignature[Symbol.dispose]();
  throw new MpcError('USAGE', `the presignature is of a share of the key ${printId(keyId)} that is gone`, {
    hint: 'sign with another presignature: a refresh makes earlier ones void',
  });
}

/**
 * Signs with `presignatures`, one for each digest, which are used up however the session ends. Receivers get the
 * signatures, in the order of the messages.
 */
export async function signWith(
  {
    session,
    name,
    beforeShares,
    keeperOf,
    messages,
  }: Pick<KeyContext & SignInputs, 'session' | 'name' | 'beforeShares' | 'keeperOf' | 'messages'>,
  sharing: Sharing,
  presignatures: readonly Presignature[],
  asked: SignRequest,
): Promise<SignOutcome> {
  try {
    const { quorum, receivers } = asked;
    const { keyId, epoch, shid } = sharing;
    for (const { binding } of presignatures) {
      invariant(equalBytes(binding.shid, shid), 'a presignature was used with another sharing');
      invariant(listOf(binding.quorum) === listOf(quorum), 'a presignature was used with another quorum');
    }
    const readings = messages ?? (await readItems(asked.items, sharing, session.cluster));
    const digests = readings.flatMap((reading) => reading.digests);
    const items = digests.map(({ digest, path }, b) => ({
      presignature: presignatures[b]!,
      digest,
      ...keyAt(sharing, path),
    }));
    // The presignatures are reserved before the hello names them: no other request can take them any more.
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
      terms: Object.assign(signingTerms(asked), reserved.descriptor),
    };
    const signatures: readonly Signature[] | undefined = await openSession(session, plan, (run) =>
      signSession(run, {
        reserved,
        receivers,
        beforeShares: () => beforeShares?.(facts),
        keeper: keeperOf?.(facts),
      }),
    );
    return { sharing, receivers, signatures };
  } finally {
    for (const presignature of presignatures) presignature[Symbol.dispose]();
  }
}
