/**
 * Patterns for the paths of derived keys, such as `7/*`. A derived key is a BIP-32 child of a stored key.
 * Approval rules and client permissions use these patterns to restrict which derived keys may sign.
 */
import { isPath, MAX_PATH_LENGTH, type Path } from '../../mpc/crypto/curve/derivation.js';
import { textField } from '../fields.js';

/** The path of the key itself, in BIP-32 notation. */
const ROOT = 'm';

const stepsOf = (pattern: string): readonly string[] => (pattern === ROOT ? [] : pattern.split('/'));

export const isPathPattern = (pattern: string): boolean =>
  stepsOf(pattern).length <= MAX_PATH_LENGTH &&
  stepsOf(pattern).every((step) => step === '*' || (String(Number(step)) === step && isPath([Number(step)])));

export const pathPattern = textField(
  isPathPattern,
  'is not a path of derived keys',
  'write for example "0/5", "7/*" for all keys below 7, or "m" for the key itself',
);

/**
 * Whether `path` matches `pattern`. A `*` at the end of the pattern matches one or more steps. Any other `*`
 * matches exactly one step.
 */
function fits(pattern: string, path: Path): boolean {
  const steps = stepsOf(pattern);
  const hasLength = steps.at(-1) === '*' ? path.length >= steps.length : path.length === steps.length;
  return hasLength && steps.every((step, at) => step === '*' || Number(step) === path[at]);
}

export const isAtPath = (patterns: readonly string[], path: Path): boolean =>
  patterns.some((pattern) => fits(pattern, path));

export const pathText = (path: Path): string => path.join('/') || ROOT;

export const pathOf = (pattern: string): Path => stepsOf(pattern).map(Number);
