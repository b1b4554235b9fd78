/**
 * Environment variables for parties that the real launcher starts. They replace the slow base transfers with
 * cheap, insecure stand-ins, except in a torture run.
 */
import { either } from '../torture.js';

export const OPEN_TRANSFERS: NodeJS.ProcessEnv = either(
  { NODE_OPTIONS: `--import=${import.meta.resolve('./open-transfers-preload.js')}` },
  {},
);
