/**
 * The table of a daemon's commands, with the schemas of each command's input and result. All endpoints share
 * this table. Operations on keys, such as signing, are called like commands, but their schemas are in
 * `signer/party/operations`.
 *
 * This folder describes what can be asked of a daemon. It has no state, so clients load it without the
 * daemon.
 */

import { z } from 'zod';
import { markSchema } from '../../policy/content/mark-schema.js';
import { approverField } from '../approvals/people/approver-fields.js';
import { backupField } from '../party/backups/backup-field.js';
import { madeBackupField, resultHead, sharingFields } from '../party/operations/results.js';
import { keyField } from '../party/request-fields.js';
import { APPROVAL_COMMANDS } from './approval-schemas.js';
import {
  identityDescription,
  jwksField,
  lifetimeField,
  MAX_KEEP_MILLIS,
  newClient,
  newOidcClient,
} from './client-schemas.js';
import { DRY_RUN_COMMANDS } from './dry-run-schemas.js';
import { DURABLE_COMMANDS, requestIdField as id } from './durable-schemas.js';
import { FREEZE_COMMANDS } from './freeze-schemas.js';
import { earlierRejections, historyCommands, paymentWarnings } from './history-schemas.js';
import { LIMIT_COMMANDS, noEffect, waitsBecause } from './limit-schemas.js';
import { CONFIRM_PAYMENT_IDS, PAYMENT_COMMANDS } from './payment-schemas.js';
import { PEER_KEY_COMMANDS } from './peer-key-schemas.js';
import { RECOVERY_COMMANDS } from './recovery-schemas.js';
import { SETUP_COMMANDS } from './setup-schemas.js';
import { keyList, network, publicKey, solana, status } from './status-schemas.js';
import { WAITING_COMMANDS } from './waiting-schemas.js';

export type { DescribedSignature } from '../../mpc/crypto/signatures/described.js';
export type { OperationResult } from './operation-result.js';
export { type KeyDescription, MAX_DESCRIBED, type Status } from './status-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();

const key = z.string().max(80).optional();

/**
 * A Bitcoin output descriptor (BIP-380) for a range of derived keys. Missing if the key has no BIP-32 chain
 * code, which is needed to derive keys.
 */
const ranged = z.string().optional();

const requestDescription = z.strictObject({
  id: z.string(),
  from: party,
  /** The client on whose behalf the party `from` makes the request, according to that party. */
  client: z.string().optional(),
  /** The claims of that client's OIDC token, according to that party. */
  clientClaims: z.string().optional(),
  /** The requester's note. It is neither verified nor escaped. */
  note: z.string().optional(),
  since: time,
  /**
   * A `waiting` request needs the decisions of the parties in `waitingFor`. An `approved` request waits for
   * the party `from` to start it.
   */
  state: z.enum(['waiting', 'approved', 'running']),
  waitingFor: parties,
  /**
   * Only for a peer's request: the time when this party's approval expires, unless the request has started by
   * then.
   */
  until: time.optional(),
  /**
   * The id of another request that has reserved or locked the key. This request waits until the other one
   * ends.
   */
  keyTakenBy: z.string().optional(),
  /** Set if this party's approval policy is waiting for approvers. */
  waitsForPeople: z.literal(true).optional(),
  waitsBecause,
  operation: z.string(),
  summary: z.string(),
  /** The total of each asset, if the request has several payments. */
  total: z.string().optional(),
  key: z.string().optional(),
  /** The name that this party has stored for the key. It is shown to the operator and the approvers. */
  keyName: z.string().optional(),
  quorum: parties.optional(),
  receivers: parties.optional(),
  /**
   * One-line summaries of the first few messages, as this party has decoded them. `more` is the number of
   * further messages.
   */
  contents: z.array(z.string()),
  more: z.int().optional(),
  /** True if a line in `contents` was truncated. The command `request` returns the messages in full. */
  cut: z.boolean().optional(),
  /** All risk flags of the messages; see docs/reference/rules.md. Missing if there are none. */
  grave: z.array(z.string()).optional(),
  earlierRejections,
  /** Says which new holders of a key would not back up their shares, as far as this party knows. */
  backupWarnings: z.array(z.string()).optional(),
  paymentWarnings,
  /**
   * The ids of earlier requests for the same Ethereum transaction or payments, according to the party
   * `from`. If one of them is rejected, this request is rejected too.
   */
  predecessors: z.array(z.string()).optional(),
  /**
   * One line for each message: its type, its SHA-256 in hex, its length in bytes, and any derivation path.
   * Sent only to the operator.
   */
  items: z.array(z.string()).optional(),
});
/** A message to sign, as this party has decoded it. */
const messageDescription = z.strictObject({
  kind: z.string(),
  path: z.string().optional(),
  /** The message, base64. */
  message: z.string(),
  summary: z.string(),
  /** The full content of the message, as fields for display. */
  fields: z.array(z.strictObject({ name: z.string(), value: z.string() })),
  /** The ranges in the summary and the fields that have a special meaning, such as amounts. */
  marks: z.array(markSchema).optional(),
  /** The decoded fields of the message, for applications; see docs/reference/message-types.md. */
  facts: z.record(z.string(), z.unknown()),
  /** The risk flags of the message and of its calls. */
  grave: z.array(z.string()).optional(),
  /** If the message wraps other contract calls, such as a batch of calls: the innermost calls. */
  calls: z
    .array(z.strictObject({ facts: z.record(z.string(), z.unknown()), grave: z.array(z.string()) }))
    .optional(),
  /** The Ethereum address of the key that signs. */
  signer: z.string().optional(),
});

export type RequestDescription = z.output<typeof requestDescription>;

const nothing = z.strictObject({});

/** The route `POST /v1/NAME` of the REST API. */
interface RestRoute {
  /** Never change it, because generated clients use it as the name of a method. */
  readonly operationId: string;
  readonly summary: string;
  /** Skips the replay protection. Set it only if the command just reads, or is bound to an id. */
  readonly isRepeatable: boolean;
}

interface Command {
  /**
   * Where the command can be called by its name. The control `socket` takes every command, and takes those
   * for an `emergency` even when it is full. The `console` takes those that carry a passkey's signature.
   */
  readonly route: 'socket' | 'emergency' | 'console' | RestRoute;
  /**
   * - `decoding`: the command needs the messages of requests, which are listed before they are decoded.
   * - `configuration backup`: the command changes what the backup folder's configuration file holds.
   * - `peers`: the answer may take long, so the call must not take the place of a quick one on the socket.
   * - `peers if asked`: the same, if the call has the field `wait`.
   */
  readonly waitsFor: 'nothing' | 'decoding' | 'configuration backup' | 'peers' | 'peers if asked';
  readonly params: z.ZodType;
  readonly result: z.ZodType;
}

export const COMMANDS = {
  ...FREEZE_COMMANDS,
  ...SETUP_COMMANDS,
  /** Backs up the current share of a key. */
  backup: {
    route: {
      operationId: 'createBackup',
      summary: "Back up this party's share to the configured backup folder",
      isRepeatable: false,
    },
    waitsFor: 'configuration backup',
    params: z.strictObject({ key, backup: backupField }),
    result: z.strictObject({ ...resultHead, ...sharingFields, backup: madeBackupField }),
  },
  /**
   * Creates all missing backups, and the manifest files that record each key's attributes. `recipient` is the
   * SHA-256 of the recovery key. Fails unless `recipient` and `folder` match the recovery key and the backup
   * folder in the daemon's settings.
   */
  'backup-all': {
    route: 'socket',
    waitsFor: 'configuration backup',
    params: z.strictObject({ recipient: z.string().nullable(), folder: z.string() }),
    result: z.strictObject({
      event: z.literal('backup-all'),
      party,
      backedUp: z.array(z.strictObject({ keyId: z.string(), name: z.string().optional(), file: z.string() })),
      /** The keys that could not be backed up. The id may be missing for a damaged key. */
      left: z.array(
        z.strictObject({ keyId: z.string().optional(), name: z.string().optional(), reason: z.string() }),
      ),
    }),
  },
  /**
   * Returns the `backups` field of `status`, for one key or for all keys. Waits briefly for the reports of
   * peers.
   */
  'backup-status': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ key }),
    result: z.strictObject({ event: z.literal('backup-status'), party, backups: status.shape.backups }),
  },
  keys: {
    route: {
      operationId: 'queryKeys',
      summary: "List this client's keys, or get one of them",
      isRepeatable: false,
    },
    waitsFor: 'nothing',
    /** `after` is the id of the last key on the previous page. */
    params: z.strictObject({ after: z.string().max(32).optional() }),
    result: z.strictObject({ event: z.literal('keys'), party, ...keyList }),
  },
  'public-key': {
    route: {
      operationId: 'queryPublicKey',
      summary: 'The same as getPublicKey, with its parameters in the body',
      isRepeatable: true,
    },
    waitsFor: 'nothing',
    /** `path` selects a derived key, for example `0/5`. */
    params: z.strictObject({ key, path: z.string().max(120).optional() }),
    result: z.strictObject({
      event: z.literal('public-key'),
      party,
      keyId: z.string(),
      curve: z.string(),
      publicKey,
      path: z.string().optional(),
      /** The public key as a SubjectPublicKeyInfo, in PEM. */
      pem: z.string(),
      /** The addresses of a secp256k1 key. A BIP-340 key has only `bitcoin`. */
      ethereum: z.string().optional(),
      bitcoin: z.string().optional(),
      solana,
      /** The extended public keys, for watch-only wallets of this key and its derived keys. */
      xpub: z.string().optional(),
      zpub: z.string().optional(),
      network,
      /** The remaining fields let a Bitcoin wallet watch the key: see `policy/content/descriptors.ts`. */
      fingerprint: z.string().optional(),
      descriptors: z
        .strictObject({ receive: ranged, change: ranged, wallet: ranged, address: z.string() })
        .optional(),
      keyExpression: z.string().optional(),
      internalKey: z.string().optional(),
      outputKey: z.string().optional(),
    }),
  },
  status: {
    route: {
      operationId: 'getStatus',
      summary: "Get the status of the daemon and of this client's keys",
      isRepeatable: true,
    },
    waitsFor: 'nothing',
    params: z.strictObject({ limits: noEffect }),
    result: status,
  },
  /** Lists the open requests, optionally only those of the requester `from`. */
  requests: {
    route: {
      operationId: 'listOpenRequests',
      summary: "List the open requests for this client's keys",
      isRepeatable: true,
    },
    waitsFor: 'decoding',
    params: z.strictObject({ from: party.optional(), limits: noEffect }),
    result: z.strictObject({ event: z.literal('requests'), party, requests: z.array(requestDescription) }),
  },
  /** Returns one open request with the full content of its messages. */
  request: {
    route: 'socket',
    waitsFor: 'decoding',
    params: z.strictObject({ id, limits: noEffect }),
    result: z.strictObject({
      event: z.literal('request-details'),
      party,
      request: requestDescription,
      messages: z.array(messageDescription),
    }),
  },
  ...DURABLE_COMMANDS,
  ...WAITING_COMMANDS,
  ...historyCommands(id, messageDescription),
  /** Creates a single-use sign-in link for the console, or an invitation for `person` to enrol a passkey. */
  console: {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ person: approverField.optional() }),
    result: z.strictObject({ event: z.literal('console'), party, link: z.string() }),
  },
  /** Lists the applications that may use the daemon over the network. */
  clients: {
    route: 'socket',
    waitsFor: 'nothing',
    params: nothing,
    result: z.strictObject({
      event: z.literal('clients'),
      party,
      clients: z.array(
        z.strictObject({
          name: z.string(),
          accessKeyId: z.string(),
          /** The keys that the client may use, by name or by id. */
          keys: z.array(z.string()),
          kinds: z.array(z.string()),
          /**
           * Set if `kinds` restricts only keys that the client has not created. With its own keys, the client
           * may sign every message type that the key allows.
           */
          allKindsOfMade: z.literal(true).optional(),
          may: z.array(z.string()),
          /** The patterns of the derivation paths to which the client is restricted. */
          path: z.array(z.string()).optional(),
          /** Set if the client authenticates with OIDC tokens. */
          identity: identityDescription.optional(),
          /** When its secret expires, or has expired. */
          expires: z.iso.datetime().optional(),
          webhook: z.string().optional(),
          /** During a rotation: when the last old secret of the client, or of its webhook, expires. */
          oldSecretUntil: z.iso.datetime().optional(),
          oldWebhookSecretUntil: z.iso.datetime().optional(),
        }),
      ),
    }),
  },
  'add-client': {
    route: 'socket',
    waitsFor: 'nothing',
    params: newClient,
    result: z.strictObject({
      event: z.literal('client-added'),
      party,
      name: z.string(),
      accessKeyId: z.string(),
      /** The secret is shown only in this result. */
      secretAccessKey: z.string(),
      expires: z.iso.datetime().optional(),
      /** The secret of the client's webhook. It is also shown only in this result. */
      webhookSecret: z.string().optional(),
    }),
  },
  'add-oidc-client': {
    route: 'socket',
    waitsFor: 'nothing',
    params: newOidcClient,
    result: z.strictObject({
      event: z.literal('client-added'),
      party,
      name: z.string(),
      /** The secret of the client's webhook. It is shown only in this result. */
      webhookSecret: z.string().optional(),
    }),
  },
  /** Replaces a client's secret access key or, with `webhook`, the secret of its webhook. */
  'rotate-client': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({
      name: z.string(),
      /** How long the old secret stays valid, in milliseconds. */
      keepOld: z.int().min(0).max(MAX_KEEP_MILLIS),
      lifetime: lifetimeField.optional(),
      webhook: z.boolean().optional(),
    }),
    result: z.strictObject({
      event: z.literal('client-rotated'),
      party,
      name: z.string(),
      accessKeyId: z.string(),
      /** The new secret is one of these two. It is shown only in this result. */
      secretAccessKey: z.string().optional(),
      webhookSecret: z.string().optional(),
      expires: z.iso.datetime().optional(),
      oldSecretUntil: z.iso.datetime(),
    }),
  },
  /** Replaces the public keys with which a client's OIDC tokens are verified. */
  'replace-issuer-keys': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ name: z.string(), jwks: jwksField }),
    result: z.strictObject({ event: z.literal('issuer-keys-replaced'), party, name: z.string() }),
  },
  /** Revokes all old secrets of a client and its webhook. */
  'finish-rotation': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ name: z.string() }),
    result: z.strictObject({ event: z.literal('rotation-finished'), party, name: z.string() }),
  },
  /** Lets a party that runs on an old copy of its state folder serve clients again. */
  'resume-clients': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({}),
    result: z.strictObject({ event: z.literal('clients-resumed'), party, wasStopped: z.boolean() }),
  },
  'remove-client': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ name: z.string() }),
    result: z.strictObject({ event: z.literal('client-removed'), party, name: z.string() }),
  },
  approve: {
    route: {
      operationId: 'approveRequest',
      summary: 'Approve a request on behalf of this party',
      isRepeatable: false,
    },
    waitsFor: 'decoding',
    params: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('approved'),
      party,
      id,
      request: requestDescription.optional(),
    }),
  },
  /** Rejects one request, or all requests of the requester `from` that wait for this party's decision. */
  reject: {
    route: {
      operationId: 'rejectRequest',
      summary: 'Reject a request on behalf of this party',
      isRepeatable: false,
    },
    waitsFor: 'decoding',
    params: z.union([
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
  ...DRY_RUN_COMMANDS,
  ...LIMIT_COMMANDS,
  ...PEER_KEY_COMMANDS,
  ...RECOVERY_COMMANDS,
  ...PAYMENT_COMMANDS,
  'confirm-payment-ids': CONFIRM_PAYMENT_IDS,
  /**
   * Erases this party's share of a key that is scheduled for deletion. The deletion's waiting period must be
   * over according to this party's clock.
   */
  erase: {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ key: keyField }),
    result: z.strictObject({ event: z.literal('erased'), party, keyId: z.string() }),
  },
  /** Erases this party's share of a key that was reshared to other holders. */
  forget: {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ key: keyField }),
    result: z.strictObject({ event: z.literal('forgotten'), party, keyId: z.string() }),
  },
} as const satisfies Record<string, Command>;

export type CommandName = keyof typeof COMMANDS;
export type CommandParams<N extends CommandName> = z.output<(typeof COMMANDS)[N]['params']>;
export type CommandResult<N extends CommandName> = z.output<(typeof COMMANDS)[N]['result']>;

export const isCommand = (name: unknown): name is CommandName =>
  typeof name === 'string' && Object.hasOwn(COMMANDS, name);

export function restRouteOf(name: string): RestRoute | undefined {
  const route = isCommand(name) && COMMANDS[name].route;
  return typeof route === 'object' ? route : undefined;
}
