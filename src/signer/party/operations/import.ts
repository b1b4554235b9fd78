/**
 * The operation that imports an existing private key, and splits it into shares for all parties of a signing
 * policy (docs/security/protocol.md §5). The operation needs daemons, because the other parties must learn
 * the public key from the initiator's request. Only the initiator has the private key.
 *
 * A sharing is confirmed once all parties have proved that they have stored their shares. Until then it is
 * pending.
 */

import { z } from 'zod';
import { equalBytes, fromHex, Secret, toHex } from '../../../core/bytes.js';
import { bytesField } from '../../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { formatPolicy, isPartyName, parsePolicy } from '../../../mpc/crypto/access/policy.js';
import { MAIN_NETWORK } from '../../../mpc/crypto/curve/bitcoin-networks.js';
import { type Curve, curveByName, POINT_BYTES, type Point } from '../../../mpc/crypto/curve/curve.js';
import { keyIdOf } from '../../../mpc/crypto/curve/key-id.js';
import { CURVE_NAMES, type CurveName } from '../../../mpc/crypto/curve/names.js';
import { importRounds, importKey as importSession } from '../../../mpc/protocol/import.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { policyField } from '../../../mpc/protocol/stored-sharing.js';
import { checkKinds, defaultKindsOn } from '../../../policy/content/content.js';
import type { DisplayField } from '../../../policy/content/message-type.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '../../../policy/key-attributes.js';
import { partiesOf } from '../../config/cluster.js';
import { newShareBackups, storeWithBackups } from '../backups/new-share.js';
import { gated } from '../gate.js';
import { checkNetwork, networkText } from '../key-network.js';
import type { CallableOperation, ImportInputs, KeyContext, KeyHolder } from '../operation.js';
import {
  commonFieldsFor,
  commonRequestFields,
  keyNameField,
  kindsField,
  nameTaken,
  needsDaemon,
  networkField,
  parseNetwork,
  refused,
  testNetworkField,
} from '../request-fields.js';
import { openSession } from '../session.js';
import { describeSharing } from '../sharing-facts.js';
import { inForce, isPending } from '../sharings.js';
import { attributesText, completePendingKey, finishKey, partiesUnder } from './keygen.js';
import { keyResult } from './results.js';

/** A private key: 32 bytes, in JSON as hex. */
const privateKeyField = z.codec(
  z.string().regex(/^[0-9a-f]{64}$/, 'does not have 64 hex digits'),
  z.custom<Secret>((value) => value instanceof Secret),
  { decode: (digits) => Secret.own(fromHex(digits)!), encode: ({ bytes }) => toHex(bytes) },
);

const params = z.strictObject({
  /** The private key. It is sent only to the importer's own daemon. */
  privateKey: privateKeyField,
  curve: z.enum(CURVE_NAMES),
  /**
   * Must be true for Ed25519, to confirm that `privateKey` is the secret scalar in big-endian form. Other
   * tools mean something else by an Ed25519 private key: the seed from which that scalar is computed.
   */
  isScalar: z.boolean().optional(),
  /** `name`, `policy`, `kinds` and `network` have the same meaning as for `keygen`. */
  name: keyNameField.optional(),
  policy: z.unknown().optional(),
  kinds: kindsField.optional(),
  network: networkField,
  /**
   * The BIP-32 chain code, 32 bytes in hex. Give it if child keys have already been derived from this key.
   * Default: a new chain code.
   */
  chainCode: z
    .string()
    .regex(/^[0-9a-f]{64}$/, 'does not have 64 hex digits')
    .optional(),
});

const request = z
  .strictObject({
    operation: z.literal('import'),
    ...commonRequestFields,
    /** The party that has the private key. */
    importer: z.string().refine(isPartyName, 'is not the name of a party'),
    curve: z.enum(CURVE_NAMES),
    publicKey: bytesField(POINT_BYTES),
    policy: policyField,
    name: keyNameField.nullable(),
    kinds: kindsField,
    network: testNetworkField,
    chainCode: bytesField(32).nullable(),
  })
  .refine(({ curve, publicKey }) => curveByName(curve).point(publicKey) !== undefined, {
    path: ['publicKey'],
    error: 'not a point of the curve',
  });
type ImportRequest = z.output<typeof request>;

export const importKey: CallableOperation<
  z.output<typeof params>,
  ImportRequest,
  typeof keyResult,
  ImportInputs
> = {
  name: 'import',
  words: 'import a private key',
  autoMayApprove: false,
  makesShares: { event: 'key' },
  params,
  request,
  result: keyResult,
  exclusive: true,

  privateKey: (call) => call.privateKey,

  requestOf({ privateKey, curve: name, policy, kinds = defaultKindsOn(name), ...asked }, party) {
    const { cluster, store, clock, random, client, note, fingerprintOf } = party;
    if (fingerprintOf === undefined) throw needsDaemon(store.party, 'import a key');
    const curve = curveByName(name);
    if (name === 'Ed25519' && asked.isScalar !== true)
      throw new MpcError(
        'USAGE',
        'the call does not confirm that its private key is a scalar rather than a seed',
        {
          hint: 'give the scalar with "isScalar": true, or let `ecdsa-mpc import` read the seed',
        },
      );
    const x = privateKey.toBigint();
    if (x === 0n || x >= curve.q)
      throw new MpcError('USAGE', `the private key is not valid on ${name}`, { hint: 'name its curve' });
    return {
      operation: 'import',
      ...commonFieldsFor({ clock, random, client, note }),
      importer: store.party,
      curve: name,
      publicKey: curve.multiplyBase(x).toBytes(),
      policy: policy === undefined ? cluster.policy : parsePolicy(policy, partiesOf(cluster), true),
      name: asked.name ?? null,
      kinds,
      ...parseNetwork(asked.network),
      chainCode: asked.chainCode === undefined ? null : fromHex(asked.chainCode)!,
    };
  },

  participants(asked, { cluster, store, backups }) {
    const { importer, policy, name, kinds } = asked;
    const { curve, keyId } = keyOf(asked);
    checkKinds(kinds, curve.name);
    checkNetwork(asked, curve.name);
    checkScheme(asked, store);
    backups?.checkDecided();
    const parties = partiesUnder(policy);
    const unknownParties = parties.filter((party) => !partiesOf(cluster).includes(party));
    if (unknownParties.length > 0)
      throw refused(`the policy names ${unknownParties.join(', ')}, not a party here`);
    if (!parties.includes(importer))
      throw refused(`${importer} imports the key, and would get no share of it`);
    const stored = store.key(keyId);
    const held = stored && inForce(stored);
    // Refuse a key that this party already holds. The exception is a key that may come from an interrupted
    // import: it is pending, or was imported with the same parameters. The operation then finishes that
    // import.
    if (
      held &&
      !isPending(held) &&
      !(held.origin === 'import' && matchesRequest(asked, held.sharing, stored.terms))
    )
      throw alreadyHeld(store.party, keyId);
    const namesake = name === null ? undefined : store.find(name).find((each) => each.terms.name === name);
    if (namesake !== undefined && printId(namesake.keyId) !== printId(keyId))
      throw nameTaken(`${store.party} has another key named ${name}`);
    return { parties, curve, policy, hasSetup: false };
  },

  nameAfter: ({ name }) => name,

  facts(asked) {
    const key = printId(keyOf(asked).keyId);
    const attributes = `policy ${formatPolicy(asked.policy)}, ${attributesText(asked)}${networkText(asked)}`;
    return { summary: `import the private key of ${key} from ${asked.importer}, ${attributes}`, key };
  },

  async decode(asked) {
    const { publicKey } = asked;
    const summary = `a private key from ${asked.importer}, which has existed in one piece`;
    return [
      {
        kind: 'import',
        path: [],
        message: publicKey,
        summary,
        fields: explain(asked),
        facts: {},
        digests: [],
      },
    ];
  },

  run: gated(
    'before the private key is dealt out, or a pending share is confirmed',
    async (context, asked) => {
      const { keyId } = keyOf(asked);
      const { keys, emit } = context;
      const attributes = { ...DEFAULT_ATTRIBUTES, name: asked.name, kinds: asked.kinds };
      const isAsked = (sharing: Sharing): boolean => matchesRequest(asked, sharing, attributes);
      const sharing = await keys.confirming(
        keyId,
        async () =>
          (await completePendingKey(context, attributes, {
            operation: 'import',
            keyId,
            network: asked.network,
            isWanted: isAsked,
          })) ?? (await shareImportedKey(context, asked, attributes)),
      );
      // Report success only after `finishKey`, in which all parties state that the sharing is confirmed. The
      // order matters, because a user who sees success may destroy the original private key.
      await finishKey(context, sharing);
      emit({ event: 'key', party: keys.self, ...describeSharing(sharing), imported: true });
      return { sharing };
    },
  ),
};

const OTHER_SCHEME_CURVE: Readonly<Partial<Record<CurveName, CurveName>>> = {
  secp256k1: 'BIP-340',
  'BIP-340': 'secp256k1',
};

/**
 * Throws `USAGE` in two cases:
 *
 * - An Ed25519 key comes with a chain code.
 * - This party already holds the private key, or its negation, for the other signature scheme. One key must
 *   not make both ECDSA signatures (`secp256k1`) and Schnorr signatures (`BIP-340`).
 */
function checkScheme({ curve: name, publicKey, chainCode }: ImportRequest, store: KeyHolder['store']): void {
  if (name === 'Ed25519' && chainCode !== null)
    throw new MpcError(
      'USAGE',
      'a key on Ed25519 takes no chain code: wallets derive their keys in another way',
      {
        hint: 'import each key by itself',
      },
    );
  const otherSchemeCurve = OTHER_SCHEME_CURVE[name];
  if (otherSchemeCurve === undefined) return;
  const curve = curveByName(otherSchemeCurve);
  const X = curve.point(publicKey)!;
  const held = [X, X.negate()]
    .map((point) => keyIdOf(curve, point))
    .find((id) => store.key(id) !== undefined);
  if (held !== undefined)
    throw new MpcError(
      'USAGE',
      `${store.party} has this private key on ${otherSchemeCurve}, as ${printId(held)}: no key makes both ECDSA and Schnorr signatures`,
      {
        hint: `create a new key on ${name}, and move the coins`,
      },
    );
}

const matchesRequest = (
  asked: ImportRequest,
  { policy, history }: Sharing,
  attributes: KeyAttributes,
): boolean =>
  formatPolicy(policy) === formatPolicy(asked.policy) &&
  attributesText(attributes) === attributesText(asked) &&
  history?.network === asked.network &&
  (asked.chainCode === null || equalBytes(asked.chainCode, history!.chainCode));

interface NamedKey {
  readonly curve: Curve;
  readonly publicKey: Point;
  readonly keyId: Uint8Array;
}

function keyOf({ curve: name, publicKey: bytes }: Pick<ImportRequest, 'curve' | 'publicKey'>): NamedKey {
  const curve = curveByName(name);
  const publicKey = curve.point(bytes);
  invariant(publicKey !== undefined, 'the schema lets only points through');
  return { curve, publicKey, keyId: keyIdOf(curve, publicKey) };
}

const TEST_COINS = 'all that the key spends is shown as tBTC, also real coins. Import no key that has any';

/** Describes the import for approvers. */
function explain(asked: ImportRequest): readonly DisplayField[] {
  const { curve, publicKey, keyId } = keyOf(asked);
  return [
    { name: 'from', value: asked.importer },
    { name: 'public key', value: `${toHex(publicKey.toUncompressed())} on ${curve.name}` },
    { name: 'key', value: printId(keyId) },
    ...(asked.network === undefined
      ? []
      : [{ name: 'Bitcoin network', value: `${asked.network}: ${TEST_COINS}` }]),
    { name: 'held then by', value: formatPolicy(asked.policy) },
    {
      name: 'careful',
      value: 'this key has existed in one piece: whoever has a copy signs alone, whatever the policy says',
    },
  ];
}

/** Runs the protocol session in which the importer splits the private key into shares for all parties. */
async function shareImportedKey(
  context: KeyContext & ImportInputs,
  asked: ImportRequest,
  attributes: KeyAttributes,
): Promise<Sharing> {
  const { keys, session, name, privateKey } = context;
  const { self, store } = keys;
  const { importer, policy, chainCode, network } = asked;
  const { curve, publicKey, keyId } = keyOf(asked);
  const backups = newShareBackups(context);
  const params = { curve, policy, importer, publicKey, chainCode, network, backups };
  const stored = store.key(keyId);
  // Never import a key again once it is confirmed. Otherwise a peer could claim that it has no share, and so
  // force a second import with another chain code or other attributes.
  if (stored !== undefined && !isPending(inForce(stored))) throw alreadyHeld(self, keyId);
  const epoch = Math.max(0, ...(stored?.sharings ?? []).map(({ sharing }) => sharing.epoch));
  const plan = {
    id: `${name} import`,
    operation: 'import',
    parties: partiesUnder(policy),
    keyId,
    rounds: importRounds(params),
    terms: {
      importer,
      terms: attributesText(attributes),
      network: network ?? MAIN_NETWORK,
      chainCode: chainCode === null ? 'new' : toHex(chainCode),
    },
  };
  using share = await openSession(session, plan, async (run) => {
    if (importer === self && privateKey === undefined) throw noPrivateKey(self);
    const input = { privateKey, epoch, beforeDealing: () => context.gate() };
    return await importSession(run, params, input, async (pending, made) => {
      await storeWithBackups(backups, pending, made, () => {
        // An earlier attempt may have stored other attributes.
        if (stored !== undefined) store.changeAttributes(keyId, attributes);
        store.addSharing(pending, 'import', undefined, attributes);
      });
    });
  });
  keys.confirm(share.sharing, share.confirmation);
  return share.sharing;
}

const alreadyHeld = (party: PartyName, keyId: Uint8Array): MpcError =>
  new MpcError('DISAGREEMENT', `${party} has the key ${printId(keyId)} already`, {
    hint: 'to give the key to other parties, or another policy: ecdsa-mpc reshare',
  });

const noPrivateKey = (party: PartyName): MpcError =>
  refused(`${party} was not given the private key: its own user must ask for the import`);
