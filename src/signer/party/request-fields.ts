/** Fields and errors that several operations use in their requests and API calls. */

import { z } from 'zod';
import { bigintToBytes, bytesToBigint, concatBytes } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import { isPartyName, MAX_PARTIES } from '../../mpc/crypto/access/policy.js';
import {
  MAIN_NETWORK,
  NETWORK_NAMES,
  networkNamed,
  type OnNetwork,
  onNetwork,
  TEST_NETWORKS,
} from '../../mpc/crypto/curve/bitcoin-networks.js';
import { isMessageTypeName } from '../../policy/content/message-type-names.js';
import { isKeyName } from '../../policy/key-attributes.js';
import type { RequesterContext } from './operation.js';

/**
 * Returns a new nonce, which distinguishes two requests with the same content. It consists of the time
 * (milliseconds since 1970, 6 bytes) and 10 random bytes.
 *
 * To detect a replay, participants remember the requests that they have seen. The time lets them refuse old
 * requests outright, so they need not remember every request forever.
 */
export const newNonce = ({ clock, random }: Pick<RequesterContext, 'clock' | 'random'>): Uint8Array =>
  concatBytes(bigintToBytes(BigInt(clock.now().getTime()), 6), random(10));

/** Returns the creation time that the initiator put into a request's nonce, in milliseconds since 1970. */
export const timeOf = (nonce: Uint8Array): number => Number(bytesToBigint(nonce.subarray(0, 6)));

/** The name of a client: an application on whose behalf a daemon makes requests. */
export const clientNameField = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,39}$/,
    'cannot be used: take up to 40 lower-case letters, digits and hyphens, a letter first',
  );

/** The requester's note on a request. Its content is not verified. */
export const noteField = z
  .string()
  .max(500, 'has more than 500 characters')
  .refine((text) => !/\p{Surrogate}/u.test(text), 'has half of a character');

export const fileNameField = noteField.min(1).max(120, 'has more than 120 characters');

export const idempotencyKeyField = z
  .string()
  .regex(/^[\x20-\x7e]{1,255}$/, 'cannot be used: take 1 to 255 printable ASCII characters, such as a UUID');

export const MAX_CLIENT_CLAIMS_LENGTH = 1_000;

export const commonRequestFields = {
  nonce: bytesField(16),
  /**
   * The client that made the request, as reported by the initiator. Null if the initiator's operator made the
   * request.
   */
  client: clientNameField.nullable(),
  /** The claims of the OIDC token with which the client has authenticated, as reported by the initiator. */
  clientClaims: z
    .string()
    .max(MAX_CLIENT_CLAIMS_LENGTH)
    .regex(/^[ -~]+$/)
    .exactOptional(),
  note: noteField.min(1).exactOptional(),
  /** The caller's idempotency key. Peers only record it, so that it can be found if the initiator is lost. */
  idempotencyKey: idempotencyKeyField.exactOptional(),
};

/** Returns the values of {@link commonRequestFields} for a new request. */
export const commonFieldsFor = (
  requester: Pick<RequesterContext, 'clock' | 'random' | 'client' | 'note'>,
) => ({
  nonce: newNonce(requester),
  client: requester.client ?? null,
  ...(requester.note ? { note: requester.note } : {}),
});

export const keyIdField = bytesField(16);

export const partyField = z.string().refine(isPartyName, 'is not the name of a party');
/** A list of distinct parties, which may be empty. */
export const anyPartiesField = z
  .array(partyField)
  .max(MAX_PARTIES)
  .refine((list) => new Set(list).size === list.length, 'names a party twice');
/** A non-empty list of distinct parties. Requests list them in the order of their names. */
export const partiesField = anyPartiesField.min(1);

export const kindField = z.string().refine(isMessageTypeName, 'is not a message type');

export const kindsField = z.array(kindField).min(1).max(16);

/** The Bitcoin network in an API call. A network can have several accepted names. The default is mainnet. */
export const networkField = z.string().max(40).optional();

/** The Bitcoin network in a request. It is omitted for mainnet. */
export const testNetworkField = z.enum(TEST_NETWORKS).exactOptional();

/**
 * Converts the network name in an API call to the field `network` of a request. Throws `USAGE` for an unknown
 * name, so that a mistyped name does not select mainnet.
 */
export function parseNetwork(text: string = MAIN_NETWORK): OnNetwork {
  const network = networkNamed(text);
  if (network !== undefined) return onNetwork(network);
  throw new MpcError('USAGE', `${quoted(text)} is not a Bitcoin network`, {
    hint: `${didYouMean(text, NETWORK_NAMES)}choose from ${NETWORK_NAMES.join(', ')}`,
  });
}

export const keyNameField = z
  .string()
  .refine(
    isKeyName,
    'cannot be used: take up to 40 lower-case letters, digits and hyphens, a letter first, and not only a to f',
  );

/**
 * The key in an API call: its name, or the first digits of its id. May be omitted if there is only one key.
 */
export const keyField = z.string().max(80).optional();

/** Bytes, in JSON as base64. */
export const base64Field = z.codec(z.base64(), z.custom<Uint8Array>(), {
  decode: (text) => new Uint8Array(Buffer.from(text, 'base64')),
  encode: (bytes) => Buffer.from(bytes).toString('base64'),
});

/** Returns the error for a request that does not match this party's cluster file or keys. */
export const refused = (message: string): MpcError =>
  new MpcError('DISAGREEMENT', message, { hint: 'start every party with the same configuration and keys' });

/**
 * Thrown if this party does not know the key of a request. Also thrown if, according to this party, the
 * initiator is not a holder of that key.
 */
export class NotHolderError extends MpcError {
  constructor(message: string) {
    super('DISAGREEMENT', message, refused(message));
  }
}

export const nameTaken = (message: string): MpcError =>
  new MpcError('DISAGREEMENT', message, { hint: 'choose another name' });

/** Returns the error for a command that runs without a daemon, if the requested action needs a daemon. */
export const needsDaemon = (party: PartyName, what: string): MpcError =>
  new MpcError('USAGE', `${party} runs no daemon, and only daemons can ${what}`, {
    hint: 'start a daemon: ecdsa-mpc serve',
  });
