/**
 * What a test adds to the environment of parties that the real launcher starts, to save their base transfers
 * in the short form.
 */
import { either } from '../torture.js';

export const OPEN_TRANSFERS: NodeJS.ProcessEnv = either(
  { NODE_OPTIONS: `--import=${import.meta.resolve('./open-transfers-preload.js')}` },
  {},
);
