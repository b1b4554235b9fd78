/** `ecdsa-mpc keys confirm`: gives recovered keys the attributes that their other holders report. */

import { MpcError } from '../../../core/errors.js';
import { terminalSafe } from '../../../core/untrusted.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { CommandResult } from '../../../signer/api/schemas.js';
import { listed } from '../../../signer/party/recovery/files.js';
import { Answers } from '../answers.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

type ReportedKey = CommandResult<'reported-terms'>['keys'][number];

/** `wanted` are names or prefixes of ids. If there are none, the command is for all keys without attributes. */
export async function confirm(
  wanted: readonly string[],
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const { party, keys: all } = await askDaemon('reported-terms', {}, options, context);
  const keys = wanted.length === 0 ? all : [...new Set(wanted.map((text) => chosenAmong(all, text)))];
  for (const line of keys.flatMap(linesOf)) process.stderr.write(`${terminalSafe(line)}\n`);
  const agreed = keys.filter(({ reports }) => reports.length === 1);
  if (agreed.length > 0) await askOperator(agreed.length, context.signal);
  // Send the attributes that were shown, because a holder may have changed its report since.
  for (const { keyId, reports } of agreed)
    await askDaemon('confirm-terms', { key: keyId, terms: reports[0]!.terms }, options, context);
  const confirmed = agreed.map(({ keyId }) => keyId);
  const left = keys.map(({ keyId }) => keyId).filter((keyId) => !confirmed.includes(keyId));
  if (options.json) printJson({ event: 'result', command: 'keys confirm', party, confirmed, left });
  else if (keys.length === 0) printLine('No key lacks its attributes');
  else if (agreed.length > 0)
    printLine(
      `✓ Confirmed the attributes of ${countOf(agreed.length, 'key')}; \`ecdsa-mpc status\` shows what is left to do`,
    );
  if (left.length === 0) return;
  throw new MpcError(
    'DISAGREEMENT',
    `the other holders report no attributes, or different ones, for ${listed(left.map((id) => id.slice(0, 8)))}`,
    {
      hint: 'start their daemons and repeat the command, or run `ecdsa-mpc keys terms KEY --name NAME --kinds KINDS` here',
    },
  );
}

function chosenAmong(keys: readonly ReportedKey[], text: string): ReportedKey {
  const [key, another] = keys.filter(
    ({ keyId, reports }) => keyId.startsWith(text) || reports.some(({ terms }) => terms.name === text),
  );
  if (key !== undefined && another === undefined) return key;
  throw new MpcError(
    'USAGE',
    `${JSON.stringify(text)} fits ${key ? 'several keys' : 'no key'} whose attributes are missing`,
    { hint: 'without a key, `ecdsa-mpc keys confirm` lists them all before it asks' },
  );
}

const linesOf = ({ keyId, publicKey, reports }: ReportedKey): string[] => [
  `Key ${keyId}`,
  `  public key ${publicKey}`,
  ...(reports.length === 0 ? ['  no holder reports its attributes'] : []),
  ...reports.map(({ parties, terms: { name, kinds, state, deletedAt } }) => {
    const erased = deletedAt === null ? '' : `, to be erased at ${deletedAt}`;
    return `  at ${parties.join(', ')}: ${name ?? 'no name'}, signs ${kinds.join(', ')}, ${state}${erased}`;
  }),
];

async function askOperator(count: number, signal: AbortSignal): Promise<void> {
  using answers = new Answers(signal);
  const question = `Compare these with your own records. Type "yes" to accept them for ${countOf(count, 'key')}: `;
  if ((await answers.ask(question)) === 'yes') return;
  throw new MpcError('USAGE', 'not confirmed; nothing was changed', {
    hint: 'name only the keys that are right; set others with `ecdsa-mpc keys terms KEY --name NAME --kinds KINDS`',
  });
}
