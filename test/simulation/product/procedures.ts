/**
 * The procedures of the manual, as operators follow them: one party after the other, with pauses, and perhaps
 * with a long interruption. Everything else in a history goes on meanwhile.
 */
import { approveByTwo, enrol, standing, succeeds } from './approvers.js';
import { ask, type Call } from './callers.js';
import type { Cluster } from './cluster.js';
import { editPolicy, withApprover, withConsoles } from './fixtures.js';
import { holdersOf, satisfies, sharingOf } from './model/state.js';
import { APPROVERS, KEYS, MINUTE, type Pace, SECOND, type Step } from './plan.js';
import type { Site } from './site.js';

/** So often an operator tries a command whose daemon is down, with ten seconds in between. */
const TRIES = 30;

/** The operators who carry out one procedure. */
class Operators {
  /** Why commands have failed for good. */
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

  /** One step at each party of the cluster, beginning with `first`. */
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
   * Makes a request, which approvers approve. "If it is interrupted, run it again": once, with a new draft.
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

  /** `approvals install`. */
  install(site: Site, text: string): Promise<boolean> {
    return this.run(site, () => site.command('install-approvals', { text }));
  }

  /** `certs install --reload` with the newest bundle, and a restart if the daemon asks for one. */
  async reload(site: Site): Promise<void> {
    site.installBundle();
    if (site.running) await this.run(site, () => site.reload());
  }
}

/** The approver of the newest suspension that stands. */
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

/** Makes a procedure a handler of steps. It returns `false` if it had nothing to act on. */
const procedure =
  <S extends Pace & { readonly action: string }>(follow: Procedure<S>) =>
  async (cluster: Cluster, site: Site, step: S): Promise<false | undefined> => {
    const operators = new Operators(cluster, step);
    if ((await follow(operators, cluster, site, step)) === false) return false;
    cluster.note({ type: 'followed', party: site.name, action: step.action, failure: operators.failures[0] });
    return undefined;
  };

/**
 * docs/approvals/approvers.md: operators go back to the previous file, or install a wrong file and then the
 * right one.
 */
export const installPolicy = procedure<Step<'install-policy'>>(async (operators, cluster, site, step) => {
  const { policy } = site;
  if (policy === undefined) return false;
  const install = async (textOf: () => string): Promise<void> => {
    // A newcomer gets its first approval policy when it is added.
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
  // Two approvers must be left.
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
    // The enrolment must have reached all parties.
    await cluster.world.sleep(5 * SECOND);
    return void (await propose(true));
  },
);

/** docs/deploy/tls.md, "Renewing a certificate". */
export const renewCertificate = procedure<Step<'renew-certificate'>>(
  async (operators, cluster, site, step) => {
    cluster.authority.certify(site.name, step.hasNewKey);
    return void (await operators.inTurn(site, (each) => operators.reload(each)));
  },
);

/** docs/deploy/tls.md, "A new CA". A daemon that restarts early uses the new bundle early. */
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
  await operators.propose(site, (text, hash) =>
    withConsoles(text, hash, [...Object.keys(JSON.parse(text).consoles), newcomer.name]),
  );
  await operators.pause();
  // `approvals setup` installs the policy of the others, and lets it decide.
  await operators.install(newcomer, cluster.agreedPolicy);
  newcomer.approveBy(cluster.plan.approval);
  await operators.reload(newcomer);
  await operators.pause();
  // "A nested policy needs `--policy`."
  const [first, ...others] = holdersOf(sharingOf(cluster.trace, 'treasury')!.policy);
  const policy = { and: [first, { threshold: 2, of: [...new Set([...others, newcomer.name])] }] };
  const fields = cluster.plan.shape === 'nested' ? { policy } : { add: [newcomer.name] };
  return void (await operators.request(site, () => ({ operation: 'reshare-all', fields })));
});

/**
 * docs/operate/resharing.md, "Remove a party". The party of the step leaves. Operators give up if one of the
 * first two steps fails.
 */
export const removeParty = procedure<Step<'remove-party'>>(async (operators, cluster, leaving) => {
  const { name } = leaving;
  const policies = (): string[] => KEYS.map((key) => sharingOf(cluster.trace, key)!.policy);
  const others = cluster.sites.filter((each) => each !== leaving);
  const names = others.map((each) => each.name);
  const site = others.find((each) => holdersOf(policies()[0]!).includes(each.name));
  if (site === undefined || !policies().every((policy) => satisfies(names, policy))) return false;
  // The model of the chain has one endpoint.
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
  // The party may have got one of the two keys again. Operators overlook keys that were created meanwhile.
  if (!(await takeKeys()) || holdsKeys()) return undefined;
  // Another procedure may have removed this party, or one of the last three.
  const listed = cluster.authority.bundleOf(name)?.parties ?? [];
  if (listed.length < 3) return undefined;
  cluster.authority.remove(name);
  cluster.note({ type: 'left', party: name });
  await operators.inTurn(site, (each) => each !== leaving && operators.reload(each));
  return void leaving.leave();
});

/**
 * docs/operate/incidents.md, "A recovery key is stolen". The off-site copy of the settings stays as it was.
 */
export const replaceRecoveryKey = procedure<Step<'replace-recovery-key'>>(async (operators, _, site) => {
  site.newestRecoveryKey += 1;
  await operators.run(site, () => site.setUpBackups());
  await operators.pause();
  if (site.running?.context.store.list().length)
    await operators.request(site, () => ({ operation: 'refresh-all', fields: { again: true } }));
  return undefined;
});

export interface Recovery extends Partial<Pace> {
  readonly trust?: readonly string[] | undefined;
  /** Whether the CA's key was lost, too. */
  readonly hasNewCa?: boolean;
  /** What comes from the last off-site copy, although there is something newer. */
  readonly stale?: readonly ('backups' | 'settings' | 'approvals')[];
}

/** docs/operate/recovery.md, "Recover a lost machine", steps 1 to 4, and "If a key does not recover". */
export async function recover(cluster: Cluster, site: Site, recovery: Recovery): Promise<void> {
  const { trust, hasNewCa, stale = [], pause = 0, interruption } = recovery;
  const operators = new Operators(cluster, { pause, interruption });
  const { authority } = cluster;
  site.restoreSettings(stale.includes('settings'));
  await site.recoverShares(stale.includes('backups'), trust);
  site.installPolicy(stale.includes('approvals') ? site.offSitePolicy : cluster.agreedPolicy);
  if (hasNewCa) newCa(cluster, site);
  if (authority.bundleOf(site.name)) authority.certify(site.name, true);
  await operators.inTurn(site, (each) => operators.reload(each));
  site.installBundle();
  site.isLost = false;
  site.start();
  if (stale.includes('backups')) {
    await cluster.world.sleep(5 * SECOND);
    await operators.pause();
    await site.withoutDaemon(() => site.recoverShares(false, trust));
  }
}
