import { savedText } from '../../core/saved-text.js';
import { MAX_SAVED_POLICY_BYTES } from '../../policy/size.js';
import { readBytes } from '../storage/files/files.js';

/** Reads the text of a policy file, which may be larger than other files. Throws `FILE` if that fails. */
export const readPolicyText = (path: string): string =>
  savedText(
    readBytes(
      path,
      { hint: 'check the name and the permissions; a policy has at most 2 MiB' },
      MAX_SAVED_POLICY_BYTES,
    ),
  );
