/**
 * What users and programs may ask a daemon for, and what it answers: one entry for each command. All doors share this
 * table. Operations on keys are commands, too; their orders and results stand in party/operations.
 */

import { z } from 'zod';
import { personalDecisionSchema } from '../approvals/assertion.js';
import { firstUse, passkeyField, personField } from '../approvals/people.js';
import { NETWORK_NAMES } from '../core/bitcoin-networks.js';
import { backupField } from '../party/backups/backup-field.js';
import { keyField } from '../party/operations/fields.js';
import { madeBackupField, resultHead, sharingFields } from '../party/operations/results.js';
import { KEY_STATES } from '../storage/keystore/terms.js';
import { newClient } from './clients/clients-file.js';
import { FREEZE_COMMANDS, frozenDescription } from './freeze-schemas.js';
import { earlierRejections, historyCommands } from './history-schemas.js';
import { requestIdField as id, LASTING_COMMANDS } from './lasting-schemas.js';
import { SETUP_COMMANDS } from './setup-schemas.js';
import { sharesStatus } from './share-schemas.js';
import { WAITING_COMMANDS } from './waiting-schemas.js';

export type { DescribedSignature } from '../crypto/signatures/described.js';
export type { OperationResult } from './operation-result.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();

const key = z.string().max(80).optional();

/** A public key: SEC 1 uncompressed, hex. */
const publicKey = z.string();

/** The Bitcoin network of a key on secp256k1. */
const network = z.enum(NETWORK_NAMES).optional();
/** The address of a key that signs the kind `solana`. */
const solana = z.string().optional();

/** A descriptor of derived keys. A key without a chain code has none. */
const ranged = z.string().optional();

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
  /** The key was recovered, and its name and kinds have not come back. */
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
const keyList = {
  keys: z.array(keyDescription),
  /** How many more keys there are. */
  moreKeys: z.int().optional(),
  /** Why keys cannot be used, an error for each of the first ones, which names its file. */
  damagedKeys: z.array(z.string()).optional(),
};
export const MAX_DESCRIBED = 100;

const requestDescription = z.strictObject({
  id: z.string(),
  from: party,
  /** The client in whose name `from` asks, as it tells. */
  client: z.string().optional(),
  /** The asker's own word, unchecked and unescaped. */
  note: z.string().optional(),
  since: time,
  /** `waiting` for the decisions of `waitingFor`; `approved`: the initiator is to begin the request. */
  state: z.enum(['waiting', 'approved', 'running']),
  waitingFor: parties,
  /** When this party's approval of a peer's request ends, unless it has begun. */
  until: time.optional(),
  /** The id of another request that has reserved or locked the key. This request waits for its end. */
  keyTakenBy: z.string().optional(),
  /** The approval policy of this party waits for people to approve. */
  waitsForPeople: z.literal(true).optional(),
  operation: z.string(),
  summary: z.string(),
  key: z.string().optional(),
  /** The name that this party has stored for the key, for those who decide. */
  keyName: z.string().optional(),
  quorum: parties.optional(),
  receivers: parties.optional(),
  /** One line for each of the first messages to sign, made by this party's own reader, and how many more there are. */
  contents: z.array(z.string()),
  more: z.int().optional(),
  /** A line of `contents` has lost its end. The messages of the whole request have all. */
  cut: z.boolean().optional(),
  /** All that is grave about the messages; see docs/deciding.md. Missing if nothing is. */
  grave: z.array(z.string()).optional(),
  earlierRejections,
  /** The messages, for the user of the daemon; see party/one-message.ts. `shortened`: the list has no room for the last two. */
  items: z.array(z.string()).optional(),
  messageHash: z.string().optional(),
  messageBytes: z.int().optional(),
  message: z.string().optional(),
  text: z.string().optional(),
  shortened: z.boolean().optional(),
});
/** A message to sign, as this party has read it. */
const messageDescription = z.strictObject({
  kind: z.string(),
  /** The path of a derived key. */
  path: z.string().optional(),
  /** The message, base64. */
  message: z.string(),
  summary: z.string(),
  /** Everything that the message says. */
  fields: z.array(z.strictObject({ name: z.string(), value: z.string() })),
  /** The facts of the message, for programs; see docs/content.md. */
  facts: z.record(z.string(), z.unknown()),
  /** What is grave about the message and its calls. */
  grave: z.array(z.string()).optional(),
  /** The innermost calls, if the message wraps some. */
  calls: z
    .array(z.strictObject({ facts: z.record(z.string(), z.unknown()), grave: z.array(z.string()) }))
    .optional(),
  /** The Ethereum address of the key that signs. */
  signer: z.string().optional(),
});

export type RequestDescription = z.output<typeof requestDescription>;

const status = z.strictObject({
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
  /** The backups, as the parties report them. */
  backups: z.strictObject({
    keys: z.int(),
    /** How many keys have a verified backup of every share in force. */
    complete: z.int(),
    /** The first of the other keys, and the parties without a backup. */
    missing: z.array(z.strictObject({ key: z.string(), name: z.string().optional(), parties })),
  }),
  presignatures: z.array(
    z.strictObject({ key: z.string(), quorum: parties, ready: z.int(), wanted: z.int() }),
  ),
  /** Last record of the audit log. */
  audit: z.strictObject({ n: z.int(), hash: z.string() }),
});
export type Status = z.output<typeof status>;

const nothing = z.strictObject({});

export const COMMANDS = {
  ...FREEZE_COMMANDS,
  ...SETUP_COMMANDS,
  /** Backs up the share in force. */
  backup: {
    order: z.strictObject({ key, backup: backupField }),
    result: z.strictObject({ ...resultHead, ...sharingFields, backup: madeBackupField }),
  },
  keys: {
    /** `after` is the id of the last key of the answer before. */
    order: z.strictObject({ after: z.string().max(32).optional() }),
    result: z.strictObject({ event: z.literal('keys'), party, ...keyList }),
  },
  'public-key': {
    /** `path` of a derived key, such as `0/5`. */
    order: z.strictObject({ key, path: z.string().max(120).optional() }),
    result: z.strictObject({
      event: z.literal('public-key'),
      party,
      keyId: z.string(),
      curve: z.string(),
      publicKey,
      path: z.string().optional(),
      /** SubjectPublicKeyInfo. */
      pem: z.string(),
      /** Addresses of the key on secp256k1. A key on BIP-340 has only `bitcoin`. */
      ethereum: z.string().optional(),
      bitcoin: z.string().optional(),
      solana,
      /** Extended public keys, for wallets that watch the key and those derived from it. */
      xpub: z.string().optional(),
      zpub: z.string().optional(),
      network,
      /** From these a Bitcoin wallet watches the key: see content/descriptors.ts. */
      fingerprint: z.string().optional(),
      descriptors: z
        .strictObject({ receive: ranged, change: ranged, wallet: ranged, address: z.string() })
        .optional(),
      keyExpression: z.string().optional(),
      internalKey: z.string().optional(),
      outputKey: z.string().optional(),
    }),
  },
  status: { order: nothing, result: status },
  /** The open requests, or those of one asker. */
  requests: {
    order: z.strictObject({ from: party.optional() }),
    result: z.strictObject({ event: z.literal('requests'), party, requests: z.array(requestDescription) }),
  },
  /** One request with all that it says. */
  request: {
    order: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('request-details'),
      party,
      request: requestDescription,
      messages: z.array(messageDescription),
    }),
  },
  ...LASTING_COMMANDS,
  ...WAITING_COMMANDS,
  ...historyCommands(id, messageDescription),
  /** A link that opens the console once. */
  console: {
    order: nothing,
    result: z.strictObject({ event: z.literal('console'), party, link: z.string() }),
  },
  /** Programs that may use the daemon over the network. */
  clients: {
    order: nothing,
    result: z.strictObject({
      event: z.literal('clients'),
      party,
      clients: z.array(
        z.strictObject({
          name: z.string(),
          accessKeyId: z.string(),
          /** Names of keys, or their ids. */
          keys: z.array(z.string()),
          kinds: z.array(z.string()),
          /** Set when the client may also sign every kind of the keys that it makes. */
          allKindsOfMade: z.literal(true).optional(),
          may: z.array(z.string()),
          /** The derived keys to which it is restricted. */
          path: z.array(z.string()).optional(),
          /** Its URL. */
          webhook: z.string().optional(),
        }),
      ),
    }),
  },
  'add-client': {
    order: newClient,
    result: z.strictObject({
      event: z.literal('client-added'),
      party,
      name: z.string(),
      accessKeyId: z.string(),
      /** The secret is shown only in this result. */
      secretAccessKey: z.string(),
      /** So is the secret of its webhook. */
      webhookSecret: z.string().optional(),
    }),
  },
  'remove-client': {
    order: z.strictObject({ name: z.string() }),
    result: z.strictObject({ event: z.literal('client-removed'), party, name: z.string() }),
  },
  approve: {
    order: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('approved'),
      party,
      id,
      /** The request that was approved. */
      request: requestDescription.optional(),
    }),
  },
  /** Rejects one request, or all of one asker that wait for a decision here. */
  reject: {
    order: z.union([
      z.strictObject({ id, reason: z.string().max(300).optional() }),
      z.strictObject({ from: party, reason: z.string().max(300).optional() }),
    ]),
    result: z.strictObject({
      event: z.literal('rejected'),
      party,
      id: id.optional(),
      ids: z.array(z.string()),
    }),
  },
  /** The approval policy in force, and what is known of that of the peers. */
  'approval-policy': {
    order: nothing,
    result: z.strictObject({
      event: z.literal('approval-policy'),
      party,
      /** Hash and text are missing when no approval policy is installed. */
      hash: z.string().optional(),
      text: z.string().optional(),
      /** Hash of the file that this one has replaced. */
      previous: z.string().optional(),
      rpId: z.string().optional(),
      /** The origin of each console by its party: as the file has it or, before there is one, as the parties tell. */
      consoles: z.record(z.string(), z.string()),
      people: z.array(
        z.strictObject({
          name: z.string(),
          passkeys: z.array(passkeyField),
          /** Whether the person's approvals do not count for now. */
          suspended: z.boolean(),
          /** The parties that have suspended the person. */
          suspendedBy: z.array(party).optional(),
          /** The parties whose suspensions of the person do not count here. */
          ignored: z.array(party).optional(),
        }),
      ),
      /** The names of the rules. */
      rules: z.array(z.string()),
      /** Tests of the file that fail, and addresses with a wrong checksum. */
      warnings: z.array(z.string()).optional(),
      /** `hash` is missing where the peer has no file, or has not told it. */
      peers: z.array(z.strictObject({ peer: party, hash: z.string().optional() })),
      /** New passkeys that no approval policy names yet. */
      enrolments: z.array(
        z.strictObject({
          person: z.string(),
          passkey: passkeyField,
          fingerprint: z.string(),
          /** The party at whose console the passkey was made, and the parties at which it was used since. */
          offeredAt: party,
          confirmedAt: parties,
        }),
      ),
    }),
  },
  /** What the approval policy says of an open request. */
  explain: {
    order: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('explanation'),
      party,
      id,
      decision: z.enum(['approved', 'waiting', 'rejected']),
      /** What each rule says, and what it waits for or why it refuses. */
      verdicts: z.array(
        z.strictObject({
          rule: z.string(),
          state: z.enum(['allows', 'waits', 'refuses']),
          reasons: z.array(z.string()),
        }),
      ),
      /** The people who could still approve the request. */
      people: z.array(z.string()),
      given: z.array(
        z.strictObject({
          person: z.string(),
          /** The party at whose console the approval was given. */
          console: party,
          decision: z.enum(['approved', 'rejected']),
          until: time,
        }),
      ),
      /** Peers with another approval policy, or none: they judge otherwise. */
      otherAt: parties,
      earlierRejections,
    }),
  },
  /** Hands in what a person has decided with a passkey. */
  'give-approval': {
    order: z.strictObject({ id, approval: personalDecisionSchema }),
    result: z.strictObject({
      event: z.literal('approval-given'),
      party,
      id,
      /** How the request stands now at this party. */
      decision: z.enum(['approved', 'waiting', 'rejected']),
    }),
  },
  /**
   * Tells all parties that a person has used a new passkey at the console of this party. The first party offers the passkey, and the
   * second confirms it.
   */
  enrol: {
    order: firstUse,
    result: z.strictObject({
      event: z.literal('enrolled'),
      party,
      person: z.string(),
      /** The fingerprint of the passkey, for people to compare. */
      fingerprint: z.string(),
    }),
  },
  /** Puts an approval policy in force here that nobody has approved: the first one, or when nobody can approve any more. */
  'install-approvals': {
    order: z.strictObject({ text: z.string().max(128 * 1024) }),
    result: z.strictObject({
      event: z.literal('approvals-installed'),
      party,
      hash: z.string(),
      /** Hash of the file that was in force before. */
      previous: z.string().optional(),
    }),
  },
  /** Erases this party's share of a deleted key whose days of waiting are over by this party's clock. */
  erase: {
    order: z.strictObject({ key: keyField }),
    result: z.strictObject({ event: z.literal('erased'), party, keyId: z.string() }),
  },
  /** Erases this party's share of a key that others hold now. */
  forget: {
    order: z.strictObject({ key: keyField }),
    result: z.strictObject({ event: z.literal('forgotten'), party, keyId: z.string() }),
  },
  /** Suspends a person at all daemons, or lifts suspensions: this party's own everywhere, and those of peers here. */
  suspend: {
    order: z.strictObject({
      person: personField,
      on: z.boolean(),
      /** Where `on` is false: peers whose later suspensions of the person do not count here either. */
      ignore: z.array(z.string()).optional(),
    }),
    result: z.strictObject({
      event: z.literal('suspended'),
      party,
      person: z.string(),
      suspended: z.boolean(),
    }),
  },
} as const;

export type CommandName = keyof typeof COMMANDS;
export type CommandOrder<N extends CommandName> = z.output<(typeof COMMANDS)[N]['order']>;
export type CommandResult<N extends CommandName> = z.output<(typeof COMMANDS)[N]['result']>;
