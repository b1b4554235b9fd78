/**
 * Short forms of keys, signing policies and requests for the default output. With `--verbose`, full ids and
 * policy formulas are printed instead.
 */
import { summaryWords } from '../../mpc/crypto/access/policy-words.js';

/** Returns the name of a key, or the first digits of its id if it has no name. `--key` accepts both. */
export const keyLabel = ({
  name,
  keyId,
}: {
  readonly name?: string | undefined;
  readonly keyId: string;
}): string => name ?? keyId.slice(0, 8);

/**
 * Returns the first digits of a request id. Commands such as `requests` and `history` accept this short form,
 * but `approve` and `reject` need the full id.
 */
export const shortId = (id: string): string => id.slice(0, 16);

/**
 * Shortens the one-line summary of a request. The signing policy is shown in words, and the key id (`key`) is
 * replaced with the key's name (`name`). A key without a name keeps its full id, because approvers must see
 * exactly which key the request uses.
 */
export const briefSummary = (summary: string, key: string | undefined, name: string | undefined): string =>
  summaryWords(key === undefined || name === undefined ? summary : summary.replace(key, name));
