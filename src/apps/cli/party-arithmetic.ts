/** Chooses the arithmetic of a command that acts as a party, and the address on which it listens. */
import { existsSync } from 'node:fs';
import { type ArithmeticName, chooseArithmetic } from '../../core/arithmetic-choice.js';
import { checkArithmetic } from '../../core/webassembly/availability.js';
import type { Settings } from '../../signer/config/settings.js';
import type { SharedOptions } from './options.js';

/** A party of the ceremony seldom has settings, and should not wait for their schemas to load. */
export const partySetting = async <F extends 'arithmetic' | 'listen'>(
  { settings: file }: SharedOptions,
  stateFolder: string,
  field: F,
): Promise<Settings[F] | undefined> =>
  existsSync(file ?? stateFolder)
    ? (await import('../../signer/config/settings.js')).settingIfReadable({ stateFolder, file }, field)
    : undefined;

/**
 * `--arithmetic` outranks the setting of the party with this state folder, and that outranks `otherwise`.
 * Throws `USAGE` if the arithmetic cannot run here, so that a daemon fails at its start.
 */
export async function choosePartyArithmetic(
  options: SharedOptions,
  stateFolder: string,
  otherwise: ArithmeticName,
): Promise<void> {
  chooseArithmetic(
    options.arithmetic ?? (await partySetting(options, stateFolder, 'arithmetic')) ?? otherwise,
  );
  checkArithmetic();
}
