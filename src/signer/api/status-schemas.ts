/** The schemas that describe a daemon and its keys in the results of `keys` and `status`. */

import { z } from 'zod';
import { NETWORK_NAMES } from '../../mpc/crypto/curve/bitcoin-networks.js';
import { KEY_STATES } from '../../policy/key-attributes.js';
import { sharingFields } from '../party/operations/results.js';
import { frozenDescription } from './freeze-schemas.js';
import { peerKeysStatus } from './peer-key-schemas.js';
import { nodeHealth } from './setup-schemas.js';
import { sharesStatus } from './share-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();

/** A public key in hex: SEC 1 uncompressed, or the 32 bytes of Ed25519. */
export const publicKey = z.string();

/** The Bitcoin network of a key on secp256k1 or BIP-340. */
export const network = z.enum(NETWORK_NAMES).optional();
/** The Solana address of a key that signs the message type `solana`. */
export const solana = z.string().optional();

const keyDescription = z.strictObject({
  ...sharingFields,
  name: z.string().optional(),
  /** The message types that the key signs. */
  kinds: z.array(z.string()),
  network,
  solana,
  /** The public key. Missing while `share` is `pending`, because nobody may use the key yet. */
  publicKey: publicKey.optional(),
  /** The key can sign only in the state `enabled`. */
  state: z.enum(KEY_STATES),
  frozen: frozenDescription.optional(),
  /** For a key that is scheduled for deletion: the time when this party erases its share. */
  deletedAt: time.optional(),
  /**
   * The state of this party's share. A `pending` share has been created, but not all holders are known to
   * have stored theirs. A `recovered` share was restored from a backup, and has not been refreshed since.
   */
  share: z.enum(['complete', 'pending', 'recovered']),
  parties,
  /** The time when the current shares were created, by key generation or by the last refresh or resharing. */
  sharesSince: time.optional(),
  /**
   * Set if the key was restored from a backup, and its attributes (name, message types and state) are missing
   * or not yet verified by the other holders.
   */
  awaitsTerms: z.literal(true).optional(),
  /**
   * Whether the private key has ever existed in one piece. If so, anyone with a copy of it can sign alone.
   */
  onceWhole: z.boolean(),
  /**
   * The creation time of the newest backup of the current share. Missing if this party knows of no such
   * backup. A daemon counts only one that exists, and is for its current recovery key.
   */
  backedUp: time.optional(),
  /**
   * Set if a refresh was interrupted before this party learned that all holders had stored their new shares.
   * The value is the epoch of those new shares.
   */
  unfinished: z.int().optional(),
  backups: z.array(
    z.strictObject({
      label: z.string(),
      epoch: z.int(),
      file: z.string(),
      /** SHA-256 of the recovery key, hex. */
      recipient: z.string(),
      madeAt: time,
      /** True if a refresh has superseded the backup. */
      void: z.boolean(),
      /** True if the daemon has looked for this backup of the current share in vain. */
      absent: z.boolean().optional(),
    }),
  ),
});
export type KeyDescription = z.output<typeof keyDescription>;

/**
 * A page of keys, sorted by id. A party may have thousands of keys, so one result has at most
 * {@link MAX_DESCRIBED}.
 */
export const keyList = {
  keys: z.array(keyDescription),
  moreKeys: z.int().optional(),
  /**
   * The errors of the first few keys that are damaged and cannot be used. Each error names the key's file.
   */
  damagedKeys: z.array(z.string()).optional(),
};
export const MAX_DESCRIBED = 100;

/** The latest check of a node. One that has stopped following its chain has a `block` and a `problem`. */
const nodeStatus = nodeHealth.extend({ chainName: z.string(), checked: time });
export type NodeStatus = z.output<typeof nodeStatus>;

/** The latest known balances of a key on one chain. */
const accountStatus = z.strictObject({
  key: z.string(),
  keyName: z.string().optional(),
  address: z.string(),
  chain: z.int(),
  chainName: z.string(),
  /** The coin comes first. A token has either an `amount` or a `problem`. */
  balances: z.array(
    z.strictObject({ asset: z.string(), amount: z.string().optional(), problem: z.string().optional() }),
  ),
  /** For how many payments the coin covers the fees, up to a million. Missing if the key is unused there. */
  paymentsLeft: z.int().optional(),
  isGasLow: z.boolean(),
  checked: time,
});
export type AccountStatus = z.output<typeof accountStatus>;

export const status = z.strictObject({
  event: z.literal('status'),
  party,
  running: z.literal(true),
  version: z.string(),
  since: time,
  address: z.string(),
  /** The setting `listen`, or else why the peers may not reach `address`. Never sent to clients. */
  listen: z.string().optional(),
  addressProblem: z.string().optional(),
  /** The SHA-256 of the cluster file that the daemon has loaded, in hex. Never sent to clients. */
  clusterHash: z.string().optional(),
  certificateExpires: time,
  /**
   * Messages about web certificates of the console that have expired, or expire soon. Missing if there are
   * none. Never sent to clients.
   */
  certificateProblems: z.array(z.string()).optional(),
  approval: z.string(),
  approvalPolicy: z.strictObject({
    hash: z.string().optional(),
    /** Peers that have another approval policy, or none. */
    otherAt: parties,
    /**
     * The parties whose console address differs from the address in the approval policy. Approvals given at
     * those consoles do not count.
     */
    consolesElsewhere: parties,
  }),
  links: z.array(
    z.strictObject({
      peer: party,
      up: z.boolean(),
      /**
       * The peer's version of ecdsa-mpc, once the peer has reported it. A peer that runs a command without a
       * daemon reports no version. A peer that is down has one only if that version keeps it from connecting.
       */
      version: z.string().optional(),
      roundTripMillis: z.number().optional(),
      /** How far the peer's clock is ahead, or behind if negative. Missing while the clocks agree. */
      clockAheadSeconds: z.number().optional(),
      certificateExpires: time.optional(),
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
  /** The keys that a request has reserved or locked. `key` is missing if the request creates a new key. */
  reservations: z.array(
    z.strictObject({ key: z.string().optional(), request: z.string(), from: party, since: time }),
  ),
  /**
   * `requests` is the number of open requests. `waitingHere` is the number of those that wait for this
   * party's decision.
   */
  requests: z.int(),
  waitingHere: z.int(),
  ...keyList,
  ...sharesStatus,
  ...peerKeysStatus,
  /** Both are missing if they are empty. Never sent to clients. */
  nodes: z.array(nodeStatus).optional(),
  accounts: z.array(accountStatus).optional(),
  /**
   * Messages about Ethereum accounts whose transactions are stuck. The list is limited in length. Missing if
   * there are none, and never shown to clients.
   */
  outboxProblems: z.array(z.string()).optional(),
  /**
   * Messages about what keeps the cluster's limits from working normally. Missing if there are none. Never
   * sent to clients.
   */
  limitProblems: z.array(z.string()).optional(),
  /**
   * The keys whose payment ids may be lost or are still being copied, and the ignored parties. The list is
   * limited in length. Missing if it is empty. Never sent to clients.
   */
  paymentIdProblems: z
    .array(
      z.strictObject({
        kind: z.enum(['lost', 'awaited', 'ignored']),
        key: z.string().optional(),
        keyName: z.string().optional(),
        message: z.string(),
      }),
    )
    .optional(),
  /**
   * Messages that name the parties whose disks are slow or hang. Missing if there are none. Never sent to
   * clients.
   */
  diskProblems: z.array(z.string()).optional(),
  /**
   * Messages that name the peers that have failed a check of a pairwise setup. Missing if there are none.
   * Never sent to clients.
   */
  peerProblems: z.array(z.string()).optional(),
  /**
   * Messages that name the clients whose webhooks have not taken all results. Missing if there are none.
   * Never sent to clients.
   */
  webhookProblems: z.array(z.string()).optional(),
  /** The names in `api.publicJwks` that have no key. */
  keySetProblems: z.array(z.string()).optional(),
  /**
   * The state of chat notifications. Missing if no chat webhook is configured, and never shown to clients.
   * While a notification is undelivered, `problem` says so.
   */
  notifications: z.strictObject({ problem: z.string().optional() }).optional(),
  /** The backups, as the parties report them. */
  backups: z.strictObject({
    keys: z.int(),
    /** The number of keys for which every current share has a backup, and its copies at the peers. */
    complete: z.int(),
    /**
     * The first few keys with missing backups, each with the parties concerned. Those in `withoutCopies` have
     * a backup themselves, but the others cannot do without them, and are not known to have a copy.
     */
    missing: z.array(
      z.strictObject({
        key: z.string(),
        name: z.string().optional(),
        parties,
        withoutCopies: parties.optional(),
      }),
    ),
    /**
     * What each party does with a new share: it backs it up (`ready`), cannot (`failing`), wants no backup
     * (`declined`), or refuses it (`undecided`). Clients get neither this field nor the following ones.
     */
    parties: z
      .array(
        z.strictObject({
          party: z.string(),
          state: z.enum(['ready', 'failing', 'declined', 'undecided', 'unknown']),
          /** SHA-256 of the recovery key, hex. */
          recoveryKey: z.string().optional(),
        }),
      )
      .optional(),
    /** The number of keys that need a refresh to give the holders their copies of each other's backups. */
    needRefresh: z.int().optional(),
    /** The recovery keys that open the backups of `parties`, who are a quorum of so many `keys`. */
    sharedRecoveryKeys: z
      .array(z.strictObject({ recoveryKey: z.string(), parties, keys: z.int() }))
      .optional(),
    /** The folder in which this party backs up its shares. Missing if no recovery key is configured. */
    folder: z.string().optional(),
    /**
     * The reasons why this party's backups, or the manifest files beside them, are out of date, and each
     * of `sharedRecoveryKeys` in words. Missing if there are none.
     */
    problems: z.array(z.string()).optional(),
    /** The commands that fix missing backups, and where to run them. */
    hints: z.array(z.string()).optional(),
  }),
  presignatures: z.array(
    z.strictObject({ key: z.string(), quorum: parties, ready: z.int(), wanted: z.int() }),
  ),
  /** The number and the hash of the last record in the audit log. */
  audit: z.strictObject({ n: z.int(), hash: z.string() }),
});
export type Status = z.output<typeof status>;
