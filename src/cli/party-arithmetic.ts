/** Chooses the arithmetic of a command that acts as a party, and the address on which it listens. */
import { existsSync } from 'node:fs';
import type { Settings } from '../config/settings.js';
import { type ArithmeticName, chooseArithmetic } from '../core/arithmetic-choice.js';
import { MpcError } from '../core/errors.js';
import { hasWebAssembly } from '../core/webassembly/availability.js';
import type { SharedOptions } from './options.js';

/** A party of the ceremony seldom has settings, and should not wait for their schemas to load. */
export const partySetting = async <F extends 'arithmetic' | 'listen'>(
  { settings: file }: SharedOptions,
  stateFolder: string,
  field: F,
): Promise<Settings[F] | undefined> =>
  existsSync(file ?? stateFolder)
    ? (await import('../config/settings.js')).settingIfReadable({ stateFolder, file }, field)
    : undefined;

/**
 * `--arithmetic` outranks the setting of the party with this state folder, and that outranks `otherwise`.
 * Throws `USAGE` if the arithmetic cannot run here: the other one is not constant-time, so the operator must
 * choose it.
 */
export async function choosePartyArithmetic(
  options: SharedOptions,
  stateFolder: string,
  otherwise: ArithmeticName,
): Promise<void> {
  const name = options.arithmetic ?? (await partySetting(options, stateFolder, 'arithmetic')) ?? otherwise;
  if (name === 'openssl' && !hasWebAssembly())
    throw new MpcError('USAGE', 'the arithmetic openssl needs WebAssembly, which this process cannot run', {
      hint: 'start Node.js without --jitless and without a limit on virtual memory (ulimit -v, LimitAS); or accept slower arithmetic that is not constant-time, with --arithmetic typescript',
    });
  chooseArithmetic(name);
}
