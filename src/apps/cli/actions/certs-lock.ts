/** `ecdsa-mpc certs lock`: refuses the TLS key of a stolen party, with or without a daemon. */
import type { CommandResult } from '../../../signer/api/schemas.js';
import { withDaemonOrStore } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { printJson, printLine } from '../ui.js';

interface LockOptions extends SharedOptions {
  readonly off?: boolean;
}

export async function lock(peer: string, options: LockOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const result = await withDaemonOrStore({ self, options, context, isEmergency: true }, (party) =>
    party.run('lock-key', { peer, on: !options.off }),
  );
  if (options.json) return printJson(result);
  for (const line of result.locked ? lockedLines(result) : unlockedLines(result)) printLine(line);
}

function lockedLines({ party, peer, locks, pinned, others }: CommandResult<'lock-key'>): string[] {
  const { publicKey } = locks[0]!;
  const lines =
    publicKey === undefined
      ? [
          `✓ Locked: ${party} refuses every key of ${peer}, because it does not know the present one`,
          `! A replacement of ${peer} connects only after: ecdsa-mpc certs lock ${peer} --off`,
        ]
      : [`✓ Locked: ${party} refuses the key ${publicKey.slice(0, 16)}… of ${peer}`];
  if (publicKey !== undefined && !pinned)
    lines.push(
      `! cluster.json pins no key of ${peer}, so any other key that the CA has certified still connects`,
    );
  if (others.length > 0)
    lines.push(`! Lock it at every party: run this command at ${others.join(', ')}, too`);
  return [
    ...lines,
    `! Freeze the keys that ${peer} holds, because its shares still work: ecdsa-mpc keys freeze KEY`,
  ];
}

const unlockedLines = ({ party, peer, locks }: CommandResult<'lock-key'>): string[] =>
  locks.length === 0
    ? [`No key of ${peer} is locked at ${party}`]
    : [`✓ Unlocked: ${party} accepts ${peer} as cluster.json says. Other parties keep their own locks`];
