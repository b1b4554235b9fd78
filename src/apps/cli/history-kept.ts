/**
 * When approvers decide on a request, the daemon stores the content that they saw: the summary, the
 * requester's note and the messages. This file fetches that content and formats it.
 */

import { folded, legible, quotedText } from '../../core/untrusted.js';
import { describe } from '../../policy/content/content.js';
import { riskFlagLines } from '../../policy/content/risk-flag-words.js';
import type { CommandResult } from '../../signer/api/schemas.js';
import { loadSetting, type SettingsSource } from '../../signer/config/settings.js';
import { runCommand } from '../endpoints/control/client.js';
import { findDaemonOf } from './daemon.js';

export type KeptRequestContent = Omit<CommandResult<'kept-request'>, 'event' | 'party' | 'id'>;

/**
 * Fetches the content that the daemon has kept for the request `id`. Throws `UNREACHABLE` if no daemon is
 * running, and `USAGE` if the daemon has not kept the content.
 */
export async function fetchKeptContent(
  id: string,
  source: SettingsSource,
  signal: AbortSignal,
): Promise<KeptRequestContent> {
  const socket = (await findDaemonOf(source)) ?? loadSetting(source, 'control');
  const { summary, note, messages } = await runCommand({ socket, signal }, 'kept-request', { id });
  return { summary, note, messages };
}

const WHOLE = Number.POSITIVE_INFINITY;

export const keptLines = ({ summary, note, messages }: KeptRequestContent): string[] => [
  'What approvers saw:',
  ...folded(legible(summary, WHOLE), '  ', '    > '),
  ...(note === undefined ? [] : folded(`requester's note: ${quotedText(note, WHOLE)}`, '  ', '    > ')),
  ...messages.flatMap((message) => [
    `  ${message.kind}${message.path === undefined ? '' : `, signed by the derived key ${message.path}`}`,
    ...riskFlagLines(message.grave, '    '),
    ...describe(message, 76).map((line) => `    ${line}`),
  ]),
];
