/** How a daemon describes its keys and itself, in the results of `keys` and `status`. */

import { z } from 'zod';
import { NETWORK_NAMES } from '../core/bitcoin-networks.js';
import { sharingFields } from '../party/operations/results.js';
import { KEY_STATES } from '../storage/keystore/terms.js';
import { frozenDescription } from './freeze-schemas.js';
import { sharesStatus } from './share-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();

/** A public key in hex: SEC 1 uncompressed, or the 32 bytes of Ed25519. */
export const publicKey = z.string();

/** The Bitcoin network of a key on secp256k1 or BIP-340. */
export const network = z.enum(NETWORK_NAMES).optional();
/** The address of a key that signs the kind `solana`. */
export const solana = z.string().optional();

const keyDescription = z.strictObject({
  ...sharingFields,
  name: z.string().optional(),
  /** Kinds of content that the key signs. */
  kinds: z.array(z.string()),
  network,
  solana,
  /** The public key is missing while the key is pending: nobody may use it yet. */
  publicKey: publicKey.optional(),
  /** Only an enabled key signs. */
  state: z.enum(KEY_STATES),
  frozen: frozenDescription.optional(),
  /** When this party erases its share of a key that is to be deleted. */
  deletedAt: time.optional(),
  /** The state of this party's share. `pending`: made, and not known to be stored by all; `recovered`: from a backup, and not refreshed since. */
  share: z.enum(['complete', 'pending', 'recovered']),
  parties,
  /** When the shares were made: by the last refresh or resharing, or with the key. */
  sharesSince: time.optional(),
  /** The key was recovered, and its attributes are missing or not yet verified by its other holders. */
  awaitsTerms: z.literal(true).optional(),
  /** Whether the private key has existed in one piece: whoever has a copy signs alone. */
  onceWhole: z.boolean(),
  /** When the newest backup was made that opens to the share in force. Missing: there is none, as far as is known here. */
  backedUp: time.optional(),
  /** Epoch of a refresh that was cut off before this party knew that all have stored its share. */
  unfinished: z.int().optional(),
  backups: z.array(
    z.strictObject({
      label: z.string(),
      epoch: z.int(),
      file: z.string(),
      /** SHA-256 of the recovery key, hex. */
      recipient: z.string(),
      madeAt: time,
      /** Whether a refresh has made the backup worthless. */
      void: z.boolean(),
    }),
  ),
});
export type KeyDescription = z.output<typeof keyDescription>;

/** Keys, sorted by their ids. There may be thousands: an answer has at most {@link MAX_DESCRIBED}. */
export const keyList = {
  keys: z.array(keyDescription),
  /** How many more keys there are. */
  moreKeys: z.int().optional(),
  /** Why keys cannot be used, an error for each of the first ones, which names its file. */
  damagedKeys: z.array(z.string()).optional(),
};
export const MAX_DESCRIBED = 100;

export const status = z.strictObject({
  event: z.literal('status'),
  party,
  running: z.literal(true),
  version: z.string(),
  since: time,
  address: z.string(),
  certificateExpires: time,
  approval: z.string(),
  approvalPolicy: z.strictObject({
    /** The hash of the approval policy, if there is one. */
    hash: z.string().optional(),
    /** Peers that have another approval policy, or none. */
    otherAt: parties,
    /** Parties whose consoles have another address than the approval policy says: no approval that is given there counts. */
    consolesElsewhere: parties,
  }),
  links: z.array(
    z.strictObject({
      peer: party,
      up: z.boolean(),
      /** The version of the peer's program, once the peer has told it. A one-shot command tells none. */
      version: z.string().optional(),
      roundTripMillis: z.number().optional(),
      /** How far the peer's clock is ahead, or behind if negative. Missing while the clocks agree. */
      clockAheadSeconds: z.number().optional(),
      certificateExpires: time.optional(),
      /** Why the link is not up. */
      problem: z.string().optional(),
    }),
  ),
  operations: z.array(
    z.strictObject({
      id: z.string(),
      operation: z.string(),
      key: z.string().optional(),
      since: time,
      stage: z.string(),
      done: z.int(),
      total: z.int(),
    }),
  ),
  /** Keys that a request has reserved or to itself. `key` is missing where one is made. */
  reservations: z.array(
    z.strictObject({ key: z.string().optional(), request: z.string(), from: party, since: time }),
  ),
  /** Requests that have not ended, and those that wait for a decision of this party. */
  requests: z.int(),
  waitingHere: z.int(),
  ...keyList,
  ...sharesStatus,
  /** The first Ethereum accounts whose transactions are stuck, and why. Missing when there are none, and for clients. */
  outboxProblems: z.array(z.string()).optional(),
  /** Why the last post to the chat webhook failed, if it did. Missing without a webhook, and for clients. */
  notifications: z.strictObject({ problem: z.string().optional() }).optional(),
  /** The backups, as the parties report them. */
  backups: z.strictObject({
    keys: z.int(),
    /** How many keys have a verified backup of every share in force. */
    complete: z.int(),
    /** The first of the other keys, and the parties without a backup. */
    missing: z.array(z.strictObject({ key: z.string(), name: z.string().optional(), parties })),
    /** Where this party backs up its shares. Missing without a recovery key. Clients get neither this field nor the next two. */
    folder: z.string().optional(),
    /** Why backups or manifests of this party are not current. Missing when they are. */
    problems: z.array(z.string()).optional(),
    /** The commands that fix missing backups, and where to run them. */
    hints: z.array(z.string()).optional(),
  }),
  presignatures: z.array(
    z.strictObject({ key: z.string(), quorum: parties, ready: z.int(), wanted: z.int() }),
  ),
  /** Last record of the audit log. */
  audit: z.strictObject({ n: z.int(), hash: z.string() }),
});
export type Status = z.output<typeof status>;
