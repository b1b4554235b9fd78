/** Describes the risk flags of a message in words, for approvers. */
import { folded, printable } from '../../core/untrusted.js';
import { RISK_FLAGS } from './risk-flags.js';

const WORDS = new Map<string, string>(Object.entries(RISK_FLAGS));

/**
 * Returns one sentence for each risk flag. The flag `calls` (the message calls a contract) comes last. Most
 * high-risk messages have that flag, so it tells approvers the least.
 */
export const riskFlagWords = (riskFlags: readonly string[] = []): string[] =>
  riskFlags
    .toSorted((one, other) => Number(one === 'calls') - Number(other === 'calls'))
    .map(
      (name) => `High risk: ${WORDS.get(name)?.replaceAll('`', '') ?? 'unknown here'} (${printable(name)})`,
    );

/** Like {@link riskFlagWords}, but indented and wrapped for a terminal. */
export const riskFlagLines = (riskFlags: readonly string[] | undefined, indent = '  '): string[] =>
  riskFlagWords(riskFlags).flatMap((words) => folded(words, `${indent}! `, `${indent}  > `));
