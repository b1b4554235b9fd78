/**
 * `ecdsa-mpc clients`: manages the applications that may use the daemon over the network, and their
 * permissions.
 */

import { MpcError } from '../../../core/errors.js';
import type { MessageTypeName } from '../../../policy/content/content.js';
import type { NewIdentity, Permission } from '../../../signer/api/client-schemas.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import { readPem, readText } from '../../../signer/storage/files/files.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

interface SecretOptions {
  readonly expires?: number | 'never';
  readonly jwks?: string;
}

interface AddClientOptions extends SharedOptions, SecretOptions {
  readonly issuer?: string;
  readonly audience?: string;
  readonly claim?: string[];
  readonly issuerCa?: string;
  readonly keys?: string[];
  readonly kinds?: MessageTypeName[];
  readonly may: Permission[];
  readonly path?: string[];
  readonly webhook?: string;
  readonly webhookCa?: string;
}

const lifetimeOf = ({ expires }: SecretOptions): number | null | undefined =>
  expires === 'never' ? null : expires;

function identityOf({ issuer, audience, claim, jwks, issuerCa }: AddClientOptions): NewIdentity | undefined {
  if ((issuer ?? audience ?? claim ?? jwks ?? issuerCa) === undefined) return undefined;
  if (issuer === undefined || audience === undefined || claim === undefined)
    throw new MpcError('USAGE', 'a client with OIDC tokens needs --issuer, --audience and --claim', {
      hint: 'see docs/develop/pipelines.md',
    });
  const ca = issuerCa === undefined ? undefined : readPem(issuerCa);
  return { issuer, audience, claims: claim, jwks: jwks === undefined ? undefined : readText(jwks), ca };
}

export async function add(name: string, options: AddClientOptions, context: CommandContext): Promise<void> {
  const { keys = [], kinds, may, path, webhook } = options;
  const webhookCa = options.webhookCa === undefined ? undefined : readPem(options.webhookCa);
  const client = { name, keys, kinds: kinds && [...kinds], may, path, webhook, webhookCa };
  const identity = identityOf(options);
  if (identity !== undefined) {
    const added = await askDaemon('add-oidc-client', { ...client, identity }, options, context);
    return printAdded(added, [`added ${name}, for ${tokensOf(identity)}`], options);
  }
  const added = await askDaemon('add-client', { ...client, lifetime: lifetimeOf(options) }, options, context);
  const lines = [
    `access key id:      ${added.accessKeyId}`,
    `secret access key:  ${added.secretAccessKey}`,
    ...(added.expires === undefined ? [] : [`expires:            ${added.expires}`]),
  ];
  printAdded(added, lines, options);
}

function printAdded(
  added: CommandResult<'add-oidc-client'>,
  lines: readonly string[],
  { json }: SharedOptions,
): void {
  const { webhookSecret } = added;
  if (json) printJson(added);
  else [...lines, ...(webhookSecret ? [`webhook secret:     ${webhookSecret}`] : [])].forEach(printLine);
}

export async function rotate(
  name: string,
  options: SharedOptions & SecretOptions & { readonly keepOld: number; readonly webhook?: true },
  context: CommandContext,
): Promise<void> {
  const { keepOld, webhook } = options;
  if (options.jwks !== undefined) {
    const replaced = await askDaemon(
      'replace-issuer-keys',
      { name, jwks: readText(options.jwks) },
      options,
      context,
    );
    return options.json ? printJson(replaced) : printLine(`replaced the keys of the issuer of ${name}`);
  }
  const params = { name, keepOld, lifetime: lifetimeOf(options), webhook };
  const rotated = await askDaemon('rotate-client', params, options, context);
  if (options.json) return printJson(rotated);
  printLine(`access key id:      ${rotated.accessKeyId}`);
  if (webhook) printLine(`webhook secret:     ${rotated.webhookSecret}`);
  else printLine(`secret access key:  ${rotated.secretAccessKey}`);
  if (rotated.expires !== undefined) printLine(`expires:            ${rotated.expires}`);
  printLine(`old secret:         ${keepOld === 0 ? 'revoked' : `valid until ${rotated.oldSecretUntil}`}`);
}

export async function finishRotation(
  name: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const finished = await askDaemon('finish-rotation', { name }, options, context);
  if (options.json) printJson(finished);
  else printLine(`${name} has no old secret any more`);
}

export async function resume(options: SharedOptions, context: CommandContext): Promise<void> {
  const resumed = await askDaemon('resume-clients', {}, options, context);
  if (options.json) printJson(resumed);
  else printLine(`${resumed.party} serves its clients ${resumed.wasStopped ? 'again' : 'already'}`);
}

export async function list(options: SharedOptions, context: CommandContext): Promise<void> {
  const found = await askDaemon('clients', {}, options, context);
  if (options.json) printJson(found);
  else found.clients.map(clientLine).forEach(printLine);
}

export async function remove(name: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const removed = await askDaemon('remove-client', { name }, options, context);
  if (options.json) printJson(removed);
  else printLine(`removed ${name}`);
}

const tokensOf = ({ issuer, audience, claims }: NewIdentity): string =>
  `tokens of ${issuer} to ${audience} with ${claims.join(', ')}`;

function clientLine(client: CommandResult<'clients'>['clients'][number]): string {
  const { name, accessKeyId, keys, kinds, allKindsOfMade, may, path, identity, expires, webhook } = client;
  const parts = [
    `may ${may.join(', ')}`,
    `keys ${keys.join(', ') || 'none'}`,
    `kinds ${kinds.join(', ') || 'none'}${allKindsOfMade ? ', and all kinds of the keys that it makes' : ''}`,
    path && `path ${path.join(', ')}`,
    identity && tokensOf(identity),
    expires && `secret ${Date.parse(expires) > Date.now() ? 'expires' : 'EXPIRED'} ${expires}`,
    webhook && `webhook ${webhook}`,
    client.oldSecretUntil && `old secret until ${client.oldSecretUntil}`,
    client.oldWebhookSecretUntil && `old webhook secret until ${client.oldWebhookSecretUntil}`,
  ];
  return `${name}  ${accessKeyId}  ${parts.filter((part) => part !== undefined).join('; ')}`;
}
