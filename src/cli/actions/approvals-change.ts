/** `ecdsa-mpc approvals init`, `install` and `propose`: how a new approval policy is drafted and comes into force. */

import { firstDraft, nextDraft } from '../../approvals/draft.js';
import { parseAcceptedPolicy } from '../../approvals/parse.js';
import { loadCluster, partiesOf } from '../../config/cluster.js';
import { usualConsole } from '../../config/settings.js';
import { PUBLIC, writeNewFile } from '../../storage/files/files.js';
import { askDaemon, findDaemon } from '../daemon.js';
import { runOperation } from '../daemon-or-store.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printJson, printLine, tellResult } from '../ui.js';
import { soundFile, tellStraySpace } from './approvals-check.js';

export async function write(file: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const cluster = loadCluster(options.config);
  const isUp = options.self !== undefined && (await findDaemon(options, options.self)) !== undefined;
  const known = isUp ? await askDaemon('approval-policy', {}, options, context) : undefined;
  const parties = partiesOf(cluster);
  const consoles = new Map(
    parties.map((party) => [party, known?.consoles[party] ?? usualConsole(parties, party).origin]),
  );
  const confirmed = known?.enrolments.filter(({ confirmedAt }) => confirmedAt.length > 0) ?? [];
  const text =
    known?.text === undefined
      ? firstDraft(consoles, cluster)
      : nextDraft(parseAcceptedPolicy(known.text, 'approvals.json'), confirmed);
  writeNewFile(file, text, PUBLIC);
  if (options.json) return printJson({ event: 'approvals-draft', file });
  printLine(`made ${file}`);
  for (const { person, fingerprint, offeredAt, confirmedAt } of confirmed)
    printLine(`new: ${person}, passkey ${fingerprint}, used at ${[offeredAt, ...confirmedAt].join(', ')}`);
  printLine(`change the draft, and then run: ecdsa-mpc approvals check ${file}`);
}

export async function installFile(
  file: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const policy = soundFile(file);
  const installed = await askDaemon('install-approvals', { text: policy.text }, options, context);
  tellStraySpace(file, policy);
  if (options.json) return printJson(installed);
  printLine(`installed at ${installed.party}; compare the hash with the other parties:`);
  printLine(installed.hash);
}

export async function proposeFile(
  file: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const { text } = soundFile(file);
  await asParty(self, options, async (emit) => {
    const result = await runOperation('approvals', { text }, { self, options, context, emit });
    if (result !== undefined) tellResult(result, ['✓ The new approval policy is in force'], options);
  });
}
