/**
 * Simulates operators who follow the procedures of the manual. They work at one party after another, with
 * pauses and sometimes a long interruption. The other steps of the run continue in the meantime.
 */
import { approveByTwo, enrol, standing, succeeds } from './approvers.js';
import { ask, type Call } from './callers.js';
import type { Cluster } from './cluster.js';
import { editPolicy, withApprover, withConsoles } from './fixtures.js';
import { ignoreLiars } from './limits.js';
import { holdersOf, satisfies, sharingOf } from './model/state.js';
import { APPROVERS, KEYS, MINUTE, type Pace, SECOND, type Step } from './plan.js';
import { copyBackups, pruneBackups } from './pruning.js';
import type { Site } from './site.js';

/**
 * How many times an operator tries a command while the daemon is down. The attempts are ten seconds apart.
 */
const TRIES = 30;

/** The operators who carry out one procedure. */
class Operators {
  /** The reasons of the commands that have failed in spite of all retries. */
  readonly failures: string[] = [];
  readonly #cluster: Cluster;
  readonly #pace: Pace;
  #steps = 0;

  constructor(cluster: Cluster, pace: Pace) {
    this.#cluster = cluster;
    this.#pace = pace;
  }

  /** Waits until the next step is due. */
  async pause(): Promise<void> {
    const { pause, interruption } = this.#pace;
    this.#steps += 1;
    await this.#cluster.world.sleep(this.#steps === interruption?.after ? interruption.millis : pause);
  }

  /** Runs `act` at each party of the cluster in turn, beginning with `first`, and pauses after each. */
  async inTurn(first: Site, act: (site: Site) => unknown): Promise<void> {
    const { sites } = this.#cluster;
    const start = Math.max(0, sites.indexOf(first));
    for (const site of [...sites.slice(start), ...sites.slice(0, start)]) {
      await act(site);
      await this.pause();
    }
  }

  /** Runs a command, and repeats it while the daemon is down or its disk fails. */
  async run(site: Site, command: () => Promise<unknown>): Promise<boolean> {
    for (let tries = 0; tries < TRIES && site.isMember; tries += 1) {
      if (site.running && (await succeeds(this.#cluster, site.name, command()))) return true;
      await this.#cluster.world.sleep(10 * SECOND);
    }
    this.failures.push(`a command fails at ${site.name}`);
    return false;
  }

  /**
   * Submits a request, and lets approvers approve it. If it fails, retries once with a new draft, because the
   * manual says "If it is interrupted, run it again".
   */
  async request(
    site: Site,
    draft: (isRepeated: boolean) => Omit<Call, 'party'> | undefined,
  ): Promise<boolean> {
    const cluster = this.#cluster;
    const accepted = (id: string): void =>
      void cluster.world.after(SECOND, () => approveByTwo(cluster, id, approverAfter(suspendedIn(cluster))));
    for (const isRepeated of [false, true]) {
      const call = site.running && draft(isRepeated);
      const fields = { ...call?.fields, timeout: MINUTE };
      const answer = call && (await ask(cluster, { ...call, party: site.name, fields, accepted }));
      if (answer?.end === 'done') return true;
      if (isRepeated) this.failures.push(answer?.reason ?? `${site.name} cannot make the request`);
      else await cluster.world.sleep(MINUTE);
    }
    return false;
  }

  /** Proposes a change of the approval policy that is in force at `site`. */
  propose(site: Site, edit: (text: string, hash: string) => string): Promise<boolean> {
    return this.request(site, () => {
      const { policy } = site;
      return policy && { operation: 'approvals', fields: { text: edit(policy.text, policy.hash) } };
    });
  }

  /** Runs `approvals install`. */
  install(site: Site, text: string): Promise<boolean> {
    return this.run(site, () => site.command('install-approvals', { text }));
  }

  /**
   * Simulates `certs install --reload` with the newest bundle, and restarts the daemon if it asks for that.
   */
  async reload(site: Site): Promise<void> {
    site.installBundle();
    if (site.running) await this.run(site, () => site.reload());
  }
}

/** Returns the approver named in the newest suspension that has not been lifted. */
const suspendedIn = (cluster: Cluster): string | undefined => standing(cluster, 'suspension').at(-1)?.subject;

const approverAfter = (name: string | undefined): string =>
  APPROVERS[((APPROVERS as readonly unknown[]).indexOf(name) + 1) % APPROVERS.length]!;

function newCa(cluster: Cluster, { name }: Site): void {
  cluster.authority.replace();
  cluster.note({ type: 'new-ca', party: name });
}

type Procedure<S> = (
  operators: Operators,
  cluster: Cluster,
  site: Site,
  step: S,
) => Promise<false | undefined>;

/**
 * Turns a procedure into a step handler. The handler returns `false` if the procedure had nothing to act on.
 */
const procedure =
  <S extends Pace & { readonly action: string }>(follow: Procedure<S>) =>
  async (cluster: Cluster, site: Site, step: S): Promise<false | undefined> => {
    const operators = new Operators(cluster, step);
    if ((await follow(operators, cluster, site, step)) === false) return false;
    cluster.note({ type: 'followed', party: site.name, action: step.action, failure: operators.failures[0] });
    return undefined;
  };

/**
 * Operators revert to the previous policy file, or install a wrong file and then the right one
 * (docs/approvals/approvers.md).
 */
export const installPolicy = procedure<Step<'install-policy'>>(async (operators, cluster, site, step) => {
  const { policy } = site;
  if (policy === undefined) return false;
  const install = async (textOf: () => string): Promise<void> => {
    // Skip a party that has no approval policy yet. A new party gets its first policy when it is added.
    const at = (each: Site): unknown =>
      cluster.trace.last('policy', { party: each.name }) && operators.install(each, textOf());
    if (step.isEverywhere) return await operators.inTurn(site, at);
    await at(site);
    await operators.pause();
  };
  if (step.file === 'previous') {
    const previous = cluster.trace.last('policy', { hash: policy.previous ?? '' });
    if (previous === undefined) return false;
    const text = JSON.stringify(previous.file);
    if (step.isEverywhere) cluster.agreedPolicy = text;
    return void (await install(() => text));
  }
  const wrong =
    step.file === 'without an approver'
      ? withApprover(policy.text, policy.hash, suspendedIn(cluster) ?? step.approver, false)
      : editPolicy(policy.text, policy.hash, step.file);
  // Skip a wrong file that would leave fewer than two approvers.
  if (Object.keys(JSON.parse(wrong).people).length < 2) return false;
  cluster.knownPolicies.add(wrong);
  await install(() => wrong);
  return void (await install(() => cluster.agreedPolicy));
});

/** docs/approvals/approvers.md: an approver is removed, and later added again with the same passkey. */
export const removeAndAddApprover = procedure<Step<'readd-approver'>>(
  async (operators, cluster, site, step) => {
    const approver = suspendedIn(cluster) ?? step.approver;
    const propose = (isNamed: boolean): Promise<boolean> =>
      operators.propose(site, (text, hash) => withApprover(text, hash, approver, isNamed));
    if (site.policy === undefined) return false;
    if (site.policy.people.has(approver) && !(await propose(false))) return undefined;
    await operators.pause();
    const other = cluster.sites.find((each) => each !== site && each.policy?.consoles.has(each.name));
    for (const each of other ? [site, other] : []) {
      await operators.run(each, () => enrol(each, approver));
      await operators.pause();
    }
    // Wait until the enrolment has reached all parties.
    await cluster.world.sleep(5 * SECOND);
    return void (await propose(true));
  },
);

/** docs/deploy/tls.md, "Renewing a certificate" and "Changing a party's key". */
export const renewCertificate = procedure<Step<'renew-certificate'>>(
  async (operators, cluster, site, { hasNewKey }) => {
    const { name: party } = site;
    const checkStatus = async (): Promise<void> => {
      await cluster.world.sleep(2 * SECOND);
      const peers = cluster.sites.map(({ name }) => name).filter((name) => name !== party);
      const missing = peers.filter((peer) => !cluster.wires.isUp(party, peer));
      cluster.note({ type: 'renewing', party, hasNewKey, missing });
    };
    cluster.authority.certify(party, hasNewKey);
    await operators.pause();
    if (!hasNewKey) {
      site.installCertificate();
      if (site.running) await operators.run(site, () => site.reload());
      return void (await checkStatus());
    }
    const holders = holdersOf(sharingOf(cluster.trace, 'treasury')!.policy);
    const first = cluster.sites.find((each) => each !== site && holders.includes(each.name));
    // Iterate over all sites, because a party may join while the operators pause.
    for (const each of new Set([first ?? site, site, ...cluster.allSites])) {
      if (!each.isMember) continue;
      await operators.reload(each);
      await checkStatus();
      await operators.pause();
    }
    return undefined;
  },
);

/**
 * Follows docs/deploy/tls.md, "A new CA". The bundles are installed first, so a daemon that restarts before
 * its turn already uses the new bundle.
 */
export const replaceAuthority = procedure<Step<'new-ca'>>(async (operators, cluster, site) => {
  newCa(cluster, site);
  for (const each of cluster.sites) each.installBundle();
  return void (await operators.inTurn(site, (each) => operators.reload(each)));
});

/** docs/operate/resharing.md, "Add a party". */
export const addParty = procedure<Step<'add-party'>>(async (operators, cluster, site) => {
  const newcomer = cluster.allSites.find(({ name }) => name === cluster.plan.newcomer)!;
  if (cluster.authority.bundleOf(newcomer.name) || cluster.trace.last('left', { party: newcomer.name }))
    return false;
  cluster.authority.certify(newcomer.name);
  await operators.inTurn(site, (each) => operators.reload(each));
  newcomer.join();
  await operators.pause();
  // Simulate `approvals setup`, which installs the other parties' approval policy and switches the daemon to
  // deciding by it.
  await operators.install(newcomer, cluster.agreedPolicy);
  newcomer.approveBy(cluster.plan.approval);
  await operators.reload(newcomer);
  await operators.pause();
  await operators.propose(site, (text, hash) =>
    withConsoles(text, hash, [...Object.keys(JSON.parse(text).consoles), newcomer.name]),
  );
  await operators.pause();
  // The manual says "A nested policy needs `--policy`", so give the whole signing policy in that case.
  const [first, ...others] = holdersOf(sharingOf(cluster.trace, 'treasury')!.policy);
  const policy = { and: [first, { threshold: 2, of: [...new Set([...others, newcomer.name])] }] };
  const fields = cluster.plan.shape === 'nested' ? { policy } : { add: [newcomer.name] };
  return void (await operators.request(site, () => ({ operation: 'reshare-all', fields })));
});

/**
 * Follows docs/operate/resharing.md, "Remove a party", for the step's party. The operators give up if one of
 * the first two steps fails.
 */
export const removeParty = procedure<Step<'remove-party'>>(async (operators, cluster, leaving) => {
  const { name } = leaving;
  const policies = (): string[] => KEYS.map((key) => sharingOf(cluster.trace, key)!.policy);
  const others = cluster.sites.filter((each) => each !== leaving);
  const names = others.map((each) => each.name);
  const site = others.find((each) => holdersOf(policies()[0]!).includes(each.name));
  if (site === undefined || !policies().every((policy) => satisfies(names, policy))) return false;
  // Do not remove the party that runs the JSON-RPC endpoint if the plan needs it, because the simulation has
  // only one endpoint.
  if (name === cluster.endpoint.party && cluster.plan.steps.some(({ action }) => action === 'send'))
    return false;
  const holdsKeys = (): boolean => policies().some((policy) => holdersOf(policy).includes(name));
  const takeKeys = async (): Promise<boolean> =>
    !holdsKeys() ||
    (await operators.request(site, (isRepeated) => ({
      operation: 'reshare-all',
      fields: { remove: [name], lost: isRepeated ? [name] : undefined },
    })));
  if (!(await takeKeys())) return undefined;
  await operators.pause();
  const withoutConsole = (text: string, hash: string): string =>
    withConsoles(
      text,
      hash,
      Object.keys(JSON.parse(text).consoles).filter((each) => each !== name),
    );
  if (!(await operators.propose(site, withoutConsole))) return undefined;
  await operators.pause();
  // The party may have become a holder of one of the two initial keys again, so reshare once more if needed.
  // The operators overlook keys that were created in the meantime.
  if (!(await takeKeys()) || holdsKeys()) return undefined;
  // Stop if another procedure has already removed this party, or has left only two parties in the cluster.
  const listed = cluster.authority.bundleOf(name)?.parties ?? [];
  if (listed.length < 3) return undefined;
  cluster.authority.remove(name);
  cluster.note({ type: 'left', party: name });
  await operators.inTurn(site, (each) => each !== leaving && operators.reload(each));
  return void leaving.leave();
});

/**
 * Follows docs/operate/incidents.md, "A recovery key is stolen". The off-site copy of the settings is not
 * updated.
 */
export const replaceRecoveryKey = procedure<Step<'replace-recovery-key'>>(async (operators, _, site) => {
  site.newestRecoveryKey += 1;
  await operators.run(site, () => site.setUpBackups());
  await operators.pause();
  if (site.running?.context.store.list().length)
    await operators.request(site, () => ({ operation: 'refresh-all', fields: { again: true } }));
  return undefined;
});

/** docs/operate/backups.md, "Delete old backups". The pauses give copies of different epochs. */
export const pruneOldBackups = procedure<Step<'prune-backups'>>(async (operators, cluster, site) => {
  await operators.pause();
  await operators.inTurn(site, copyBackups);
  return void (await operators.inTurn(site, (each) => pruneBackups(cluster, each)));
});

/** Each honest operator ignores the spend totals of the dishonest parties. */
export const ignoreTotals = procedure<Step<'ignore-totals'>>(async (operators, cluster, site) => {
  if (cluster.plan.dishonest.length === 0) return false;
  await operators.inTurn(site, async (each) => {
    if (!cluster.trace.isHonest(each.name)) return;
    await operators.run(each, () => ignoreLiars(cluster, each));
  });
  return undefined;
});

export interface Recovery extends Partial<Pace> {
  readonly trust?: readonly string[] | undefined;
  /** Whether the CA's key was lost, too. */
  readonly hasNewCa?: boolean;
  /** The items that are restored from the last off-site copy although newer versions exist. */
  readonly stale?: readonly ('backups' | 'settings' | 'approvals')[];
  /** Whether the party's own folder is gone, so that the operator uses the folders of its peers. */
  readonly usesCopies?: boolean;
  /** The epoch that the operator names for all keys. */
  readonly epoch?: number;
  /** If set, the new daemon starts when one peer has installed its bundle. The others wait for this. */
  readonly beforeLastPeers?: () => Promise<void>;
}

/**
 * docs/operate/recovery.md, "Replace a lost machine" up to the resharing, "Recover from a backup", steps 1 to 3, and
 * "If a key does not recover".
 */
export async function recover(cluster: Cluster, site: Site, recovery: Recovery): Promise<void> {
  const { trust, hasNewCa, stale = [], pause = 0, interruption } = recovery;
  const operators = new Operators(cluster, { pause, interruption });
  const { authority } = cluster;
  // Files that the operator has put there first take precedence over those of the backup folder.
  if (stale.includes('settings')) site.restoreSettings(true);
  if (stale.includes('approvals')) site.installPolicy(site.offSitePolicy);
  if (recovery.usesCopies) await site.recoverFromCopies();
  else await site.recoverShares(stale.includes('backups'), trust, recovery.epoch);
  // A party without a usable folder is set up anew.
  site.restoreSettings(false);
  if (hasNewCa) newCa(cluster, site);
  if (authority.bundleOf(site.name)) authority.certify(site.name, true);
  const start = (): void => {
    site.installBundle();
    site.isLost = false;
    site.start();
  };
  if (recovery.beforeLastPeers !== undefined) {
    await operators.reload(cluster.sites.find((each) => each !== site)!);
    start();
    await recovery.beforeLastPeers();
  }
  await operators.inTurn(site, (each) => operators.reload(each));
  start();
  if (!site.hasPolicyFile) {
    // It denies everything until `approvals setup` has taken the approval policy from another party.
    await cluster.world.sleep(2 * SECOND);
    await operators.install(site, cluster.agreedPolicy);
  }
  if (stale.includes('backups')) {
    await cluster.world.sleep(5 * SECOND);
    await operators.pause();
    await site.withoutDaemon(() => site.recoverShares(false, trust));
  }
}

/** Simulates `keys confirm`. The operator's own records expose what only dishonest parties report. */
export async function confirmAttributes(cluster: Cluster, site: Site): Promise<void> {
  const { keys } = await site.command('reported-terms');
  for (const { keyId, reports } of keys) {
    const [report, another] = reports;
    if (another === undefined && report?.parties.some((party) => cluster.trace.isHonest(party)))
      await site.confirmAttributes(keyId, report.terms);
  }
  if (keys.length > 0) await cluster.world.sleep(10 * SECOND);
}
