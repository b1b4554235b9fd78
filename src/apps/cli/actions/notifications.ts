/**
 * `ecdsa-mpc notifications`: sets up and tests the webhook that receives notifications. The webhook's URL is
 * a secret, so it is never accepted as a command-line argument and never printed.
 */

import { randomUUID } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import { systemClock } from '../../../core/clock.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import type { ChatFormat } from '../../../signer/config/chat-formats.js';
import { looksLikeUrl, type NotificationSettings } from '../../../signer/config/notification-settings.js';
import {
  loadSetting,
  loadSettings,
  SETTINGS_FILE,
  type SettingsSource,
} from '../../../signer/config/settings.js';
import {
  displayPath,
  MAX_FILE_BYTES,
  putInPlace,
  readBounded,
  readText,
  SECRET,
} from '../../../signer/storage/files/files.js';
import { readProxy } from '../../endpoints/configured-proxy.js';
import { isDaemonRunning, runCommand } from '../../endpoints/control/client.js';
import { chatText } from '../../endpoints/notifications/message.js';
import { ChatWebhook } from '../../endpoints/notifications/receiver.js';
import { attemptOf, failureOf } from '../../endpoints/webhooks/delivery-queue.js';
import type { PostResult } from '../../endpoints/webhooks/post.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { settingsSource } from '../party-files.js';
import { terminalPrompt } from '../prompt.js';
import { editSettings } from '../settings-file.js';
import { printJson, printLine } from '../ui.js';

/** Reads the webhook URL from `file`. If `file` is `-`, reads it from the terminal or from standard input. */
export async function askForWebhook(
  file: string,
  signal: AbortSignal,
  ca?: string,
  format?: ChatFormat,
): Promise<ChatWebhook> {
  if (looksLikeUrl(file))
    throw new MpcError('USAGE', 'the webhook URL is a secret, and other users can see arguments', {
      hint: 'name a file that contains the URL, or give - to enter it',
    });
  if (file !== '-') return new ChatWebhook(readText(file), displayPath(file), ca, format);
  using typed = await terminalPrompt(signal)?.('Webhook URL');
  return new ChatWebhook(
    new TextDecoder().decode(typed?.bytes ?? readBounded(0, MAX_FILE_BYTES)),
    'the input',
    ca,
    format,
  );
}

/**
 * Saves the webhook's URL in a file of its own, and returns the path of that file. The settings file (`path`)
 * is in the same folder, and gets only the file's name.
 */
export function saveWebhook(
  { url, ca }: ChatWebhook,
  path: string,
  self: PartyName,
  { events, format }: Partial<Pick<NotificationSettings, 'events' | 'format'>> = {},
): string {
  const save = (name: string, contents: string | Uint8Array): string => {
    putInPlace(resolve(dirname(path), name), contents, SECRET);
    return name;
  };
  const setting = {
    urlFile: save(`webhook-${self}.url`, url.bytes),
    ...(ca === null ? {} : { ca: save(`webhook-${self}-ca.pem`, ca) }),
    ...(events && { events }),
    ...(format && { format }),
  };
  editSettings(path, (text) => setAt(text, ['notifications'], setting));
  return resolve(dirname(path), setting.urlFile);
}

/** A message counts as delivered only if the service confirms that it has posted it. */
const OUTCOMES = {
  delivered: 'Test message delivered',
  accepted:
    'Test message accepted. The service does not confirm that it was posted, so look for it in the channel',
} as const;

function hintFor(result: PostResult): string {
  if (typeof result === 'string')
    return 'check the URL, the firewall and the setting `proxy`; for a private CA, run `ecdsa-mpc notifications setup --ca FILE`';
  if (attemptOf(result, () => false).outcome === 'unavailable') {
    const { retryAfterMillis: millis } = result;
    return `the service is busy or down: try again ${millis ? `in ${Math.ceil(millis / 1_000)} s` : 'later'}`;
  }
  return result.status === 400
    ? "check the URL; if it has another host than the service's own, name the service with `ecdsa-mpc notifications setup --format FORMAT`"
    : 'check that the webhook exists and needs no sign-in, and give its URL to `ecdsa-mpc notifications setup`';
}

async function postTest(
  webhook: ChatWebhook,
  party: PartyName,
  source: SettingsSource,
  signal: AbortSignal,
): Promise<keyof typeof OUTCOMES> {
  using proxy = readProxy(loadSetting(source, 'proxy'));
  const notification = { event: 'test', party, time: systemClock.now().toISOString() } as const;
  const message = { text: chatText(notification), ...notification };
  const result = await webhook.post(randomUUID(), message, systemClock, signal, proxy);
  throwIfAborted(signal);
  if (typeof result === 'string' || result.status < 200 || result.status >= 300)
    throw new MpcError('CONFIG', `the webhook did not accept the test message: ${failureOf(result)}`, {
      hint: hintFor(result),
    });
  return result.status === 200 && webhook.service.confirms(result.body) ? 'delivered' : 'accepted';
}

type WebhookOptions = SharedOptions & { readonly ca?: string; readonly format?: ChatFormat };

export const setup = (
  file: string | undefined,
  options: WebhookOptions,
  context: CommandContext,
): Promise<void> =>
  connectWebhook(
    () => askForWebhook(file ?? '-', context.signal, options.ca, options.format),
    options,
    context,
  );

/** Tests and saves a webhook. `read` is called only once the settings are known to be valid. */
export async function connectWebhook(
  read: () => ChatWebhook | Promise<ChatWebhook>,
  options: WebhookOptions,
  { signal }: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const source = settingsSource(options, self);
  const { path = resolve(source.stateFolder, SETTINGS_FILE), control, notifications } = loadSettings(source);
  using webhook = await read();
  const outcome = await postTest(webhook, self, source, signal);
  saveWebhook(webhook, path, self, { events: notifications?.events, format: options.format });
  const reloaded = await isDaemonRunning(control);
  try {
    if (reloaded) await runCommand({ socket: control, signal }, 'reload', {});
    if (reloaded && !(await runCommand({ socket: control, signal }, 'status', {})).notifications)
      throw new MpcError('CONFIG', 'it reads another settings file', {
        hint: 'name that file with --settings',
      });
  } catch (cause) {
    const { code, message, hint } = asMpcError(cause);
    throw new MpcError(code, `the webhook is saved, but the daemon does not use it: ${message}`, {
      hint,
      cause,
    });
  }
  if (options.json)
    return printJson({ event: 'result', party: self, command: 'notifications setup', reloaded, outcome });
  printLine(
    `✓ ${OUTCOMES[outcome]}. ${self} posts notifications ${reloaded ? 'from now on' : 'once its daemon starts'}`,
  );
}

export async function test(options: SharedOptions, { signal }: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const source = settingsSource(options, self);
  const settings = loadSetting(source, 'notifications');
  if (settings === undefined)
    throw new MpcError('CONFIG', `${self} has no webhook`, { hint: 'run: ecdsa-mpc notifications setup' });
  using webhook = ChatWebhook.read(settings);
  const outcome = await postTest(webhook, self, source, signal);
  if (options.json) printJson({ event: 'result', party: self, command: 'notifications test', outcome });
  else printLine(`✓ ${OUTCOMES[outcome]}`);
}
