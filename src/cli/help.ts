/** Shared parts of the help: each command's examples, and the table of exit statuses. */
import type { Command } from 'commander';
import { ERROR_CODES, type ErrorCode, exitStatus, UNDECIDED_PAYMENT } from '../core/errors.js';

/**
 * Returns the table of exit statuses, with one line for each error code. It is generated from
 * {@link ERROR_CODES}.
 */
export function exitStatusTable(): string {
  const codes = Object.keys(ERROR_CODES) as ErrorCode[];
  const lines = [line(0, 'done')];
  for (const status of new Set(codes.map(exitStatus)))
    codes
      .filter((code) => exitStatus(code) === status)
      .forEach((code, index) => {
        lines.push(line(index === 0 ? status : '', ERROR_CODES[code].meaning));
      });
  lines.splice(-1, 0, line(UNDECIDED_PAYMENT.exit, UNDECIDED_PAYMENT.meaning));
  return lines.join('\n');
}

const line = (status: number | '', meaning: string): string => `  ${String(status).padEnd(5)}${meaning}`;

export const addExamples = (command: Command, examples: string): Command =>
  command.addHelpText('after', `\nExamples:\n${examples}\n\nExit status: see \`ecdsa-mpc help exit-status\``);
