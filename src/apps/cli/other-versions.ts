/** Tells the operator which parties a daemon cannot reach during an upgrade, because of their version. */

import type { Status } from '../../signer/api/schemas.js';
import { warn } from './backup-warnings.js';
import { askDaemon } from './daemon.js';
import type { CommandContext, SharedOptions } from './options.js';

/** Returns one line, or none if no party is cut off by its version. */
export function otherVersionLines({ links }: Pick<Status, 'links'>): string[] {
  const others = links.flatMap(({ peer, up, version }) =>
    up || version === undefined ? [] : `${peer} (version ${version})`,
  );
  return others.length === 0
    ? []
    : [
        `not reached because of their version: ${others.join(', ')}. Until all parties run one version, limits count apart, and a freeze or suspension must be repeated there`,
      ];
}

/** Warns on standard error. It never fails, because the command itself has succeeded. */
export async function warnOfOtherVersions(options: SharedOptions, context: CommandContext): Promise<void> {
  const status = await askDaemon('status', {}, options, context).catch(() => undefined);
  for (const line of status ? otherVersionLines(status) : []) warn(line);
}
