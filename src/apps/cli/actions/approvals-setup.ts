/**
 * `ecdsa-mpc approvals setup`: gives a cluster its first approval policy with approvers. The operator of each
 * party runs the command once.
 *
 * 1. Each party checks the addresses of all consoles. It then installs an *enrolment policy*. That policy
 *    allows no request, but lets approvers *enrol*: create a passkey at one console, and confirm it at
 *    another.
 * 2. One operator names the approvers. That operator's party waits for the approvers' passkeys, writes the
 *    policy, and offers the policy to the other parties.
 * 3. Each operator reads the policy, checks that the other operators see the same hash, and installs the
 *    policy at their own party.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { show } from '../../../core/json-file.js';
import { asciiJson, folded, terminalSafe, visible } from '../../../core/untrusted.js';
import {
  checkChosen,
  classifyOffers,
  fingerprintsIn,
  type PolicyOffer,
  passkeysOf,
} from '../../../policy/authoring/adoption.js';
import { enrolmentDraft } from '../../../policy/authoring/draft.js';
import { addApprover } from '../../../policy/authoring/edits.js';
import { readApprovalPolicy } from '../../../policy/authoring/flaws.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { summaryOf } from '../../../policy/authoring/summary.js';
import { warningsOf } from '../../../policy/authoring/warnings/warnings.js';
import { normalizedAddress } from '../../../policy/content/addresses.js';
import { listingText } from '../../../policy/content/names.js';
import { approverName } from '../../../policy/fields.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import { APPROVALS_FILE, type ApprovalPolicy } from '../../../policy/policy.js';
import type { CommandName, CommandParams, CommandResult } from '../../../signer/api/schemas.js';
import { passkeyDomain, unusableConsoleError } from '../../../signer/approvals/console/console-addresses.js';
import { loadCluster, partiesOf } from '../../../signer/config/cluster.js';
import { displayPath, exists, removeFile } from '../../../signer/storage/files/files.js';
import { Answers } from '../answers.js';
import { askDaemon } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { printJson } from '../ui.js';
import { readPolicyFile } from './approvals-check.js';
import { type ApprovalPolicyReport, defaultDraftPath, newDraft } from './approvals-drafts.js';
import { letPolicyDecide, reportedConsoles, requireConsole } from './approvals-settings.js';
import { surroundingsOf } from './approvals-surroundings.js';

export interface ApprovalsSetupOptions extends SharedOptions {
  readonly file?: string;
  readonly group?: string[];
  /** Prefixes of the fingerprints of the passkeys to use. */
  readonly passkey?: string[];
  /**
   * The hash of the policy that the operator agrees to in advance. If it is given, the command does not ask
   * for confirmation.
   */
  readonly hash?: string;
}

const PAUSE_MILLIS = 300;

export const setup = (
  names: readonly string[],
  options: ApprovalsSetupOptions,
  context: CommandContext,
): Promise<void> => new ApprovalsSetup([...new Set(names)], options, context).run();

class ApprovalsSetup {
  readonly #self: PartyName;
  readonly #began = performance.now();
  readonly #printed = new Set<string>();
  /**
   * True once the console addresses have been checked: the active policy contains them, and passkeys can work
   * at them.
   */
  #areConsolesChecked = false;

  constructor(
    private readonly names: readonly string[],
    private readonly options: ApprovalsSetupOptions,
    private readonly context: CommandContext,
  ) {
    this.#self = requireSelf(options);
  }

  async run(): Promise<void> {
    const { options, context } = this;
    const report = await this.#ask('approval-policy', {});
    const policy =
      report.people.length > 0 ? await this.#keepInstalledPolicy(report) : await this.#adopt(report);
    await letPolicyDecide(options, context);
    const { hash } = policy;
    if (options.json)
      printJson({ event: 'approvals-installed', party: this.#self, hash, previous: report.hash });
    else this.#print(`✓ The approval policy ${hash.slice(0, 16)} decides at ${this.#self}`);
  }

  /**
   * Keeps the installed policy, which already has approvers. If the daemon does not use that policy for its
   * decisions yet, the operator must confirm the policy first.
   */
  async #keepInstalledPolicy({ text = '' }: ApprovalPolicyReport): Promise<ApprovalPolicy> {
    const policy = parseAcceptedPolicy(text, APPROVALS_FILE);
    if (this.options.file !== undefined || this.names.some((name) => !policy.people.has(name)))
      throw new MpcError('USAGE', `${this.#self} already has an approval policy with approvers`, {
        hint: 'change it by approval: ecdsa-mpc approvals add-person NAME, or ecdsa-mpc approvals propose FILE',
      });
    await requireConsole(this.options, this.context, policy);
    const { approval, approvalPolicy } = await this.#ask('status', {});
    for (const party of approvalPolicy.consolesElsewhere)
      this.#print(
        `warning: nobody can approve at ${party}: the approval policy does not name the address of its console`,
      );
    if (approval !== 'policy' || this.options.hash !== undefined) await this.#confirmWithOperator(policy);
    return policy;
  }

  /**
   * Writes the first policy with approvers, or receives that policy from a peer. Installs the policy after
   * the operator has confirmed it.
   */
  async #adopt(report: ApprovalPolicyReport): Promise<ApprovalPolicy> {
    const { names, options } = this;
    const defaultDraft = defaultDraftPath(options);
    const file = options.file ?? (exists(defaultDraft) ? defaultDraft : undefined);
    const draft = file === undefined ? undefined : readPolicyFile(file);
    const isAuthor = names.length > 0 || options.file !== undefined || (draft?.people.size ?? 0) > 0;
    // This temporary draft serves only to check the approvers' names. Leave out the console addresses,
    // because a bad address would cause an unclear parse error here. The addresses are checked later.
    if (isAuthor)
      this.#checkNames(
        draft ?? parseAcceptedPolicy(newDraft(options, { ...report, consoles: {} }), APPROVALS_FILE),
      );
    if (file !== undefined)
      this.#print(`${isAuthor ? 'taking' : 'not taking'} the draft ${displayPath(file)}`);
    if (report.hash === undefined || this.#self in report.consoles)
      await requireConsole(options, this.context);
    const policy = isAuthor ? await this.#write(draft) : await this.#awaitOffer();
    passkeyDomain(policy.consoles);
    await requireConsole(options, this.context, policy);
    try {
      if (isAuthor) await this.#ask('offer-approvals', { text: policy.text });
      const { hash, rules } = await this.#requireNoApprovers();
      if (rules.length > 0)
        this.#print(`warning: the following replaces the rules in force, those of ${hash}`);
      await this.#confirmWithOperator(policy);
      // Check again, because another policy may have been installed while the command waited for the
      // operator's answer.
      await this.#requireNoApprovers();
      await this.#ask('install-approvals', { text: policy.text });
    } finally {
      // Withdraw the policy that was offered to the other parties. Use a new signal, because Ctrl-C may have
      // aborted the command's signal. Ignore errors: if the daemon cannot be reached, the offer is gone
      // anyway.
      const context = { ...this.context, signal: AbortSignal.timeout(2_000) };
      if (isAuthor) await askDaemon('offer-approvals', {}, options, context).catch(() => {});
    }
    if (isAuthor && file === defaultDraft) removeFile(defaultDraft);
    return policy;
  }

  /**
   * Checks that the approvers' names are valid, that their groups exist, and that there are enough approvers.
   * Without this early check, a mistake would show only after everybody has enrolled.
   */
  #checkNames({ people, groups, rules }: ApprovalPolicy): void {
    const wrong = this.names.find((name) => !approverName.safeParse(name).success);
    if (wrong !== undefined)
      throw new MpcError('USAGE', `${show(wrong)} is not a valid approver name`, {
        hint: 'use up to 40 lower-case letters, digits and hyphens, a letter first',
      });
    const group = this.options.group?.find((name) => !groups.has(name));
    if (group !== undefined)
      throw new MpcError('USAGE', `the draft has no group ${show(group)}`, {
        hint: 'name a group of --file',
      });
    const { size } = new Set([...people.keys(), ...this.names]);
    const counts = rules
      .filter(({ operation }) => operation === 'approvals')
      .map(({ approvals }) => approvals);
    const needed = counts.length === 0 ? 1 : Math.min(...counts);
    if (size < needed)
      throw new MpcError('USAGE', `the rules need ${needed} approvers, but there would be ${size}`, {
        hint: 'name all approvers: ecdsa-mpc approvals setup ann bea cleo',
      });
  }

  /**
   * Waits until the named approvers have enrolled, and returns the draft's policy with these approvers added.
   */
  async #write(draft: ApprovalPolicy | undefined): Promise<ApprovalPolicy> {
    const { options } = this;
    const { passkey: chosen = [], group: groups } = options;
    const names = this.names.filter((name) => !draft?.people.has(name));
    const report = await this.#pollUntil(async (now) => {
      if (!this.#areConsolesChecked) return undefined;
      const missing = names.filter((name) => passkeysOf(name, now.enrolments, chosen).length === 0);
      for (const name of missing)
        if (!now.enrolments.some(({ person }) => person === name))
          await this.#invite(name, `${name} makes a passkey here`);
      if (missing.length === 0) return now;
      return this.#printOnce(`waiting for ${missing.join(', ')}`);
    });
    const enrolled = names.flatMap((name) => passkeysOf(name, report.enrolments, chosen));
    checkChosen(chosen, enrolled);
    let text = setAt(draft?.text ?? newDraft(options, report), ['previous'], report.hash);
    // Keep the passkey domain (`rpId`) and the console addresses of the enrolment policy, because the
    // passkeys were created for that domain and those addresses.
    text = setAt(text, ['rpId'], report.rpId);
    for (const [party, origin] of Object.entries(report.consoles))
      text = setAt(text, ['consoles', party], origin);
    for (const { person, passkey } of enrolled)
      text = addApprover(text, { name: person, passkeys: [passkey], groups }, 'draft');
    const { fit, doubts } = classifyOffers([{ peer: this.#self, text }], report.enrolments);
    if (fit[0] !== undefined) return fit[0];
    throw new MpcError('USAGE', doubts.join(), {
      hint: 'remove the approver from the draft, and name them in this command',
    });
  }

  /** Waits until a peer offers an acceptable policy, and returns that policy. */
  async #awaitOffer(): Promise<ApprovalPolicy> {
    // A party that is restored from the folder of its only peer would wait for a second witness for ever.
    const { links, keys } = await this.#ask('status', {});
    const hasOneWitness = links.length === 1 && keys.some(({ share }) => share === 'recovered');
    if (hasOneWitness)
      this.#print(
        `warning: only ${links[0]!.peer} can vouch for the approval policy: compare its rules, payees and passkeys with your own records`,
      );
    let last = '';
    let classified = classifyOffers([], []);
    return await this.#pollUntil(async ({ peers, enrolments }) => {
      const offers: PolicyOffer[] = [];
      for (const { peer, hash } of peers)
        offers.push({ peer, hash, text: (await this.#ask('offered-approvals', { peer })).text });
      // Evaluate the offers again only if the offers or the enrolments have changed. An evaluation runs the
      // tests that each policy contains, which can take a second.
      const now = JSON.stringify([offers, enrolments]);
      if (now !== last) [last, classified] = [now, classifyOffers(offers, enrolments, hasOneWitness ? 1 : 2)];
      const { fit, doubts } = classified;
      for (const doubt of doubts) this.#printOnce(`not yet: ${doubt}`);
      const wanted = fit.find(({ hash }) => hash === this.options.hash);
      if (wanted !== undefined || fit.length === 1) return wanted ?? fit[0];
      if (fit.length === 0) return this.#printOnce('waiting for the operator who names the approvers');
      throw new MpcError(
        'DISAGREEMENT',
        `peers offer different policies: ${fit.map(({ hash }) => hash).join(', ')}`,
        {
          hint: 'ask the other operators which is meant, and add --hash HASH',
        },
      );
    });
  }

  /**
   * Returns the daemon's report on its approval policy. Throws `USAGE` if the active policy has approvers,
   * because this command must not replace such a policy.
   */
  async #requireNoApprovers(): Promise<ApprovalPolicyReport> {
    const report = await this.#ask('approval-policy', {});
    if (report.people.length === 0) return report;
    throw new MpcError('USAGE', `${this.#self} has got an approval policy meanwhile`, {
      hint: 'look at it: ecdsa-mpc approvals setup',
    });
  }

  /**
   * Polls the daemon until `look` returns a value. While polling, this method also installs the enrolment
   * policy if necessary, and invites approvers to confirm their new passkeys at this party's console.
   */
  async #pollUntil<T>(look: (report: ApprovalPolicyReport) => Promise<T | undefined>): Promise<T> {
    const { signal } = this.context;
    for (;;) {
      const report = await this.#requireNoApprovers();
      if (!this.#areConsolesChecked && (await this.#settleAddresses(report))) continue;
      for (const { person, offeredAt, confirmedAt } of report.enrolments)
        if (
          this.#areConsolesChecked &&
          this.#self in report.consoles &&
          offeredAt !== this.#self &&
          confirmedAt.length === 0
        )
          await this.#invite(person, `${person} has made a passkey at ${offeredAt}, and can confirm it here`);
      const found = await look(report);
      if (found !== undefined) return found;
      for (const { peer, hash } of report.peers)
        if (hash !== undefined && hash !== report.hash)
          this.#printOnce(`${peer} has another approval policy`);
      if (performance.now() - this.#began > (this.options.timeout ?? Infinity))
        throw new MpcError('TIMEOUT', 'timed out before a policy with approvers was installed', {
          hint: 'run the command again: it continues where it stopped',
        });
      await sleep(PAUSE_MILLIS, undefined, { signal }).catch(() => throwIfAborted(signal));
    }
  }

  /**
   * Checks the console addresses that the parties report, and installs an enrolment policy for these
   * addresses. Installs nothing in these cases:
   *
   * - The address of some party is not known yet.
   * - The active policy already has these addresses.
   * - A peer has a different policy.
   *
   * Returns whether a policy was installed. Throws `CONFIG` if passkeys cannot work at these addresses.
   */
  async #settleAddresses({
    hash,
    rpId,
    consoles: named,
    rules,
    peers,
  }: ApprovalPolicyReport): Promise<boolean> {
    const reported = await reportedConsoles(this.options, this.context);
    const otherHashes = peers.flatMap((peer) =>
      peer.hash === undefined || peer.hash === hash ? [] : [peer.hash],
    );
    const consoles = new Map<PartyName, string>();
    const parties = hash === undefined ? partiesOf(loadCluster(this.options.config)) : Object.keys(named);
    for (const party of parties) {
      const origin = reported.has(party) ? reported.get(party) : named[party];
      if (origin !== undefined) consoles.set(party, origin);
      else if (reported.has(party) && otherHashes.length === 0)
        throw unusableConsoleError(
          `${party} serves no console, or its certificate is not valid for its address`,
          `run this command at ${party} for details`,
        );
      else this.#printOnce(`waiting for ${party}: not connected, or without a console`);
    }
    if (consoles.size < parties.length) return false;
    passkeyDomain(consoles);
    const moved = parties.find((party) => consoles.get(party) !== named[party]);
    if (hash !== undefined && moved === undefined) {
      for (const [party, origin] of consoles) this.#printFolded(`console of ${party}: ${origin}`);
      this.#printFolded(`passkeys will be bound to ${rpId}`);
      if (rpId === 'localhost')
        this.#print(
          'note: phones cannot reach localhost. For phones, stop here and run `ecdsa-mpc console setup URL` at each party',
        );
      this.#areConsolesChecked = true;
      return false;
    }
    if (rules.length > 0)
      throw unusableConsoleError(
        `the console of ${moved} is not at ${named[moved!]}, as the installed approval policy says`,
        'correct `rpId` and `consoles` in a copy of it, and run `ecdsa-mpc approvals install FILE` at each party',
      );
    const policy = readApprovalPolicy(enrolmentDraft(consoles), 'the consoles');
    if (otherHashes.some((other) => other !== policy.hash)) return false;
    await this.#ask('install-approvals', { text: policy.text });
    return true;
  }

  /** Shows the policy to the operator, and throws unless the operator confirms it. */
  async #confirmWithOperator(policy: ApprovalPolicy): Promise<void> {
    const { options } = this;
    // Prefix each rule with "rule: ". A rule's title may come from a peer. Without the prefix, a title could
    // imitate any other line of the output.
    for (const line of [...summaryOf(policy, 'rule: '), ...listsOf(policy)]) this.#printFolded(line);
    for (const warning of warningsOf(policy, await surroundingsOf(options, this.context)))
      this.#printFolded(`warning: ${warning}`);
    this.#print('Ask each approver whether the console has shown this fingerprint:');
    for (const [fingerprint, person] of fingerprintsIn(policy)) this.#print(`  ${fingerprint} ${person}`);
    this.#print('Ask each other operator whether the command shows this hash:');
    this.#print(`  ${policy.hash}`);
    if (options.hash === policy.hash) return;
    if (options.hash !== undefined)
      throw new MpcError(
        'DISAGREEMENT',
        `the approval policy has the hash ${policy.hash}, and --hash names another`,
        {
          hint: 'nothing was installed; find out why the two differ',
        },
      );
    using answers = new Answers(this.context.signal);
    const answer = await answers.ask(`Let this policy decide at ${this.#self}? Type yes or no: `);
    if (answer?.toLowerCase() !== 'yes')
      throw new MpcError('USAGE', `the policy does not decide at ${this.#self}: the answer was not yes`, {
        hint: 'run the command again; a script agrees with --hash HASH',
      });
  }

  #ask<N extends CommandName>(name: N, params: CommandParams<N>): Promise<CommandResult<N>> {
    return askDaemon(name, params, this.options, this.context);
  }

  #print(line: string): void {
    (this.options.json ? process.stderr : process.stdout).write(`${terminalSafe(line)}\n`);
  }

  /**
   * Prints a line that may contain text from a peer. If the line is wrapped, each continuation line starts
   * with "> ". Otherwise the peer's text could pass for a line of this command's own output.
   */
  #printFolded(line: string): void {
    const indent = /^ */.exec(line)![0];
    for (const part of folded(line.trimStart(), indent, `${indent}  > `)) this.#print(part);
  }

  #printOnce(line: string): undefined {
    if (!this.#printed.has(line)) this.#printFolded(line);
    this.#printed.add(line);
  }

  async #invite(person: string, words: string): Promise<void> {
    if (this.#printed.has(words)) return;
    this.#printed.add(words);
    this.#print(`${words}: ${(await this.#ask('console', { person })).link}`);
  }
}

/**
 * Yields lines for the parts of a policy that the summary of the rules leaves out:
 *
 * - the parties that each approver operates (`asks`)
 * - the console addresses
 * - the entries of each list, such as the list of recipients
 * - the tokens, chains, contracts and wallets
 */
function* listsOf({
  people,
  consoles,
  next,
  lists,
  names,
  tokens,
  chains,
  contracts,
  wallets,
}: ApprovalPolicy): Generator<string> {
  for (const [person, { asks }] of people)
    if (asks.length > 0) yield `${person} cannot approve the requests of ${asks.join(', ')}`;
  for (const [party, origin] of consoles) yield `console of ${party}: ${origin}`;
  for (const [party, origin] of next?.consoles ?? []) yield `next console of ${party}: ${origin}`;
  for (const [list, items] of lists)
    for (const item of items)
      yield `in @${list}: ${visible(item)} ${listingText(names.get(normalizedAddress(item) ?? '')) ?? ''}`.trimEnd();
  for (const [what, entries] of Object.entries({
    token: tokens,
    chain: chains,
    contract: contracts,
    wallet: wallets,
  }))
    for (const entry of entries) yield `${what}: ${asciiJson(entry)}`;
}
