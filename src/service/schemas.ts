/**
 * What users and programs may ask a daemon for, and what it answers: one entry for each command. All endpoints share this
 * table. Operations on keys are commands, too; their orders and results stand in party/operations.
 */

import { z } from 'zod';
import { personField } from '../approvals/people-fields.js';
import { markSchema } from '../content/mark-schema.js';
import { backupField } from '../party/backups/backup-field.js';
import { keyField } from '../party/operations/fields.js';
import { madeBackupField, resultHead, sharingFields } from '../party/operations/results.js';
import { APPROVAL_COMMANDS } from './approval-schemas.js';
import { newClient } from './clients/clients-file.js';
import { FREEZE_COMMANDS } from './freeze-schemas.js';
import { earlierRejections, historyCommands } from './history-schemas.js';
import { requestIdField as id, LASTING_COMMANDS } from './lasting-schemas.js';
import { SETUP_COMMANDS } from './setup-schemas.js';
import { keyList, network, publicKey, solana, status } from './status-schemas.js';
import { WAITING_COMMANDS } from './waiting-schemas.js';

export type { DescribedSignature } from '../crypto/signatures/described.js';
export type { OperationResult } from './operation-result.js';
export { type KeyDescription, MAX_DESCRIBED, type Status } from './status-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();

const key = z.string().max(80).optional();

/** A descriptor of derived keys. A key without a chain code has none. */
const ranged = z.string().optional();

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
  /** All that is grave about the messages; see docs/approvals/hooks.md. Missing if nothing is. */
  grave: z.array(z.string()).optional(),
  earlierRejections,
  /** The requests for the same payment with other nonces, as `from` tells. A rejection of one of them rejects this one. */
  predecessors: z.array(z.string()).optional(),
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
  /** The typed parts of the summary and the fields. */
  marks: z.array(markSchema).optional(),
  /** The facts of the message, for programs; see docs/reference/message-types.md. */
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

const nothing = z.strictObject({});

export const COMMANDS = {
  ...FREEZE_COMMANDS,
  ...SETUP_COMMANDS,
  /** Backs up the share in force. */
  backup: {
    order: z.strictObject({ key, backup: backupField }),
    result: z.strictObject({ ...resultHead, ...sharingFields, backup: madeBackupField }),
  },
  /** Creates all missing backups and manifests. Fails unless the settings name this recovery key (its SHA-256) and folder. */
  'backup-all': {
    order: z.strictObject({ recipient: z.string(), folder: z.string() }),
    result: z.strictObject({
      event: z.literal('backup-all'),
      party,
      backedUp: z.array(z.strictObject({ keyId: z.string(), name: z.string().optional(), file: z.string() })),
      /** A damaged key may have no id. */
      left: z.array(
        z.strictObject({ keyId: z.string().optional(), name: z.string().optional(), reason: z.string() }),
      ),
    }),
  },
  /** `backups` of `status`, for one key or for all. Waits briefly for the reports of peers. */
  'backup-status': {
    order: z.strictObject({ key }),
    result: z.strictObject({ event: z.literal('backup-status'), party, backups: status.shape.backups }),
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
  /** A link that opens the console once, or that invites `person` to enrol a passkey. */
  console: {
    order: z.strictObject({ person: personField.optional() }),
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
  ...APPROVAL_COMMANDS,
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
} as const;

export type CommandName = keyof typeof COMMANDS;
export type CommandOrder<N extends CommandName> = z.output<(typeof COMMANDS)[N]['order']>;
export type CommandResult<N extends CommandName> = z.output<(typeof COMMANDS)[N]['result']>;
