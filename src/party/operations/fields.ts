/** Fields that the requests and orders of several operations have. */

import { z } from 'zod';
import { isKindName } from '../../content/kind-names.js';
import {
  MAIN_NETWORK,
  NETWORK_NAMES,
  networkNamed,
  type OnNetwork,
  onNetwork,
  TEST_NETWORKS,
} from '../../core/bitcoin-networks.js';
import { bigintToBytes, bytesToBigint, concatBytes } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import { isPartyName, MAX_PARTIES } from '../../crypto/access/policy.js';
import { isKeyName } from '../../storage/keystore/terms.js';
import type { Requester } from './operation.js';

/**
 * A nonce makes two requests of the same content two requests. It begins with the time, milliseconds since 1970 in 6 bytes, so
 * that participants need not remember for ever which requests have begun. 10 random bytes follow.
 */
export const newNonce = ({ clock, random }: Pick<Requester, 'clock' | 'random'>): Uint8Array =>
  concatBytes(bigintToBytes(BigInt(clock.now().getTime()), 6), random(10));

/** When the request with this nonce was made, as its initiator says: milliseconds since 1970. */
export const timeOf = (nonce: Uint8Array): number => Number(bytesToBigint(nonce.subarray(0, 6)));

/** The name of a client, a program that has a daemon ask in its place. */
export const clientNameField = z
  .string()
  .regex(
    /^[a-z][a-z0-9-]{0,39}$/,
    'cannot be used: take up to 40 lower-case letters, digits and hyphens, a letter first',
  );

/** The asker's own word on a request. Nobody has checked what it says. */
export const noteField = z
  .string()
  .max(500, 'has more than 500 characters')
  .refine((text) => !/\p{Surrogate}/u.test(text), 'has half of a character');

/** What every request has. */
export const askedFields = {
  nonce: bytesField(16),
  /** The client that asks, as its own party tells; null: a user of that party. */
  client: clientNameField.nullable(),
  note: noteField.min(1).exactOptional(),
};

/** The values of {@link askedFields} in a new request. */
export const askedBy = (asker: Pick<Requester, 'clock' | 'random' | 'client' | 'note'>) => ({
  nonce: newNonce(asker),
  client: asker.client ?? null,
  ...(asker.note ? { note: asker.note } : {}),
});

export const keyIdField = bytesField(16);

export const partyField = z.string().refine(isPartyName, 'is not the name of a party');
/** No party, or several, each once. */
export const anyPartiesField = z
  .array(partyField)
  .max(MAX_PARTIES)
  .refine((list) => new Set(list).size === list.length, 'names a party twice');
/** Parties in the order of their names, each once. */
export const partiesField = anyPartiesField.min(1);

/** A kind of content. */
export const kindField = z.string().refine(isKindName, 'is not a message type');

export const kindsField = z.array(kindField).min(1).max(16);

/** In orders: a Bitcoin network, by any of its usual names. Default: the main network. */
export const networkField = z.string().max(40).optional();

/** In requests: missing for the main network. */
export const testNetworkField = z.enum(TEST_NETWORKS).exactOptional();

/** The field of a request for that of an order. Throws `USAGE` for an unknown name, which must not pass for the main network. */
export function orderedNetwork(text: string = MAIN_NETWORK): OnNetwork {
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

/** In orders: the name of a key, or the first digits of its id. May be left out where there is one key. */
export const keyField = z.string().max(80).optional();

/** Bytes, in JSON as base64. */
export const base64Field = z.codec(z.base64(), z.custom<Uint8Array>(), {
  decode: (text) => new Uint8Array(Buffer.from(text, 'base64')),
  encode: (bytes) => Buffer.from(bytes).toString('base64'),
});

/** A request that does not fit the cluster file or the keys of this party. */
export const refused = (message: string): MpcError =>
  new MpcError('DISAGREEMENT', message, { hint: 'start every party with the same configuration and keys' });

/** This party does not know the key of a request, or its initiator as a holder of that key. */
export class NotHolderError extends MpcError {
  constructor(message: string) {
    super('DISAGREEMENT', message, refused(message));
  }
}

/** A request for a name that another key has. */
export const nameTaken = (message: string): MpcError =>
  new MpcError('DISAGREEMENT', message, { hint: 'choose another name' });

/** A one-shot command was asked for what only daemons can do. */
export const needsDaemon = (party: PartyName, what: string): MpcError =>
  new MpcError('USAGE', `${party} runs no daemon, and only daemons can ${what}`, {
    hint: 'start a daemon: ecdsa-mpc serve',
  });
