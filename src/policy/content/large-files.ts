/** What a user is told about a message that is too large to be signed. */

import { MpcError } from '../../core/errors.js';

export const TOO_LARGE_HINT =
  'sign a list of checksums in place of a large file: see docs/integrations/releases.md, "Large files"';

export const tooLargeForDaemon = (): MpcError =>
  new MpcError('USAGE', 'a daemon signs messages of at most 1 MiB, since every approver gets all of them', {
    hint: `${TOO_LARGE_HINT}; or stop the daemons and run \`sign\` at all parties of the quorum: that signs longer messages`,
  });
