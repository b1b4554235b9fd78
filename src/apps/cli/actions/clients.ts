/**
 * `ecdsa-mpc clients`: manages the applications that may use the daemon over the network, and their
 * permissions.
 */

import type { MessageTypeName } from '../../../policy/content/content.js';
import type { Permission } from '../../../signer/api/client-schemas.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import { readPem } from '../../../signer/storage/files/files.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

interface AddClientOptions extends SharedOptions {
  readonly keys?: string[];
  readonly kinds?: MessageTypeName[];
  readonly may: Permission[];
  readonly path?: string[];
  readonly webhook?: string;
  readonly webhookCa?: string;
}

export async function add(name: string, options: AddClientOptions, context: CommandContext): Promise<void> {
  const { keys = [], kinds, may, path, webhook } = options;
  const webhookCa = options.webhookCa === undefined ? undefined : readPem(options.webhookCa);
  const added = await askDaemon(
    'add-client',
    { name, keys, kinds: kinds && [...kinds], may, path, webhook, webhookCa },
    options,
    context,
  );
  if (options.json) return printJson(added);
  printLine(`access key id:      ${added.accessKeyId}`);
  printLine(`secret access key:  ${added.secretAccessKey}`);
  if (added.webhookSecret !== undefined) printLine(`webhook secret:     ${added.webhookSecret}`);
}

export async function rotate(
  name: string,
  options: SharedOptions & { readonly keepOld: number; readonly webhook?: true },
  context: CommandContext,
): Promise<void> {
  const { keepOld, webhook } = options;
  const rotated = await askDaemon('rotate-client', { name, keepOld, webhook }, options, context);
  if (options.json) return printJson(rotated);
  printLine(`access key id:      ${rotated.accessKeyId}`);
  if (webhook) printLine(`webhook secret:     ${rotated.webhookSecret}`);
  else printLine(`secret access key:  ${rotated.secretAccessKey}`);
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

const clientLine = ({
  name,
  accessKeyId,
  keys,
  kinds,
  allKindsOfMade,
  may,
  path,
  webhook,
  oldSecretUntil,
  oldWebhookSecretUntil,
}: CommandResult<'clients'>['clients'][number]) =>
  `${name}  ${accessKeyId}  may ${may.join(', ')}; keys ${keys.join(', ') || 'none'}; kinds ${kinds.join(', ') || 'none'}${allKindsOfMade ? ', and all kinds of the keys that it makes' : ''}${path ? `; path ${path.join(', ')}` : ''}${webhook ? `; webhook ${webhook}` : ''}${oldSecretUntil ? `; old secret until ${oldSecretUntil}` : ''}${oldWebhookSecretUntil ? `; old webhook secret until ${oldWebhookSecretUntil}` : ''}`;
