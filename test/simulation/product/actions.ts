/** Executes the steps of a plan, and records the time span during which each step was in progress. */
import { listRequests } from '#src/signer/service/open-requests.js';
import { Adversary } from './adversary.js';
import { approve, approveByTwo, freeze, lift, reject, standing, succeeds, suspend } from './approvers.js';
import { ask, backUpAll, type Call, newMessage } from './callers.js';
import { chainHandlers } from './chain/actions.js';
import type { Cluster } from './cluster.js';
import { falseTotals } from './false-totals.js';
import { editPolicy, editsOf, PAYEES } from './fixtures.js';
import type { INVOICE_DRAWS } from './invoices/draws.js';
import type { FILE_DRAWS } from './invoices/file-draws.js';
import { Files } from './invoices/files.js';
import { turnsOf } from './limits.js';
import { lockKey } from './locks.js';
import { holdersOf, payeesAt, quorumOf, sharingOf } from './model/state.js';
import type { Span } from './overlaps.js';
import { type Action, DAY, REFRESH_MILLIS, SECOND, type Step } from './plan.js';
import * as procedures from './procedures.js';
import type { Site } from './site.js';
import { fallIll } from './unwell/unwell.js';

/** A step that waits for a number of messages starts after this time at the latest. */
const PATIENCE_MILLIS = 5 * SECOND;

/**
 * The result of a step's handler, which determines the step's time span:
 *
 * - `false`: the step had nothing to act on.
 * - A string: the name of a freeze or suspension. The step continues until that is lifted.
 * - `true`: the step stays in effect until the end of the run.
 * - `undefined`: the step is over when its handler finishes.
 */
type Outcome = boolean | string | undefined;
type Handlers = {
  readonly [A in Exclude<Action, keyof typeof INVOICE_DRAWS | keyof typeof FILE_DRAWS>]: (
    step: Step<A>,
    site: Site,
  ) => Outcome | Promise<unknown>;
};

const chosen = <T>(all: readonly T[], { choice }: { readonly choice: number }): T | undefined =>
  all.at(-1 - (choice % all.length));

export class Actions {
  readonly #cluster: Cluster;
  readonly #adversaries: ReadonlyMap<string, Adversary>;
  readonly #files: Files;
  readonly #payments: Call[] = [];
  readonly #begun = new Map<Step, { action: Action; from: number; until: number; outcome: unknown }>();
  /** The time at which the last of the failures started so far ends. */
  #faultsUntil = 0;
  /** The procedures and recoveries that are under way. */
  readonly #procedures = new Set<Promise<unknown>>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#files = new Files(cluster);
    this.#adversaries = new Map(cluster.plan.dishonest.map((party) => [party, new Adversary(cluster)]));
    for (const [party, adversary] of this.#adversaries) cluster.wires.liars.set(party, adversary);
  }

  /**
   * Runs the plan. Resolves when all steps have begun, and all procedures and temporary failures are over.
   */
  async play(): Promise<void> {
    const { plan, world, wires } = this.#cluster;
    const waiting = new Map<Step, number>();
    const release = (step: Step): void => {
      if (waiting.delete(step)) world.after(0, () => void this.#do(step));
    };
    wires.sending = () => {
      for (const [step, left] of waiting)
        if (left > 1) waiting.set(step, left - 1);
        else release(step);
    };
    for (const step of plan.steps)
      world.after(step.at, () => {
        waiting.set(step, step.afterMessages);
        world.after(step.afterMessages === 0 ? 0 : PATIENCE_MILLIS, () => release(step));
      });
    await world.sleep(Math.max(0, ...plan.steps.map(({ at }) => at)) + PATIENCE_MILLIS + 20 * SECOND);
    while (this.#procedures.size > 0) await Promise.all(this.#procedures);
    while (world.time <= this.#faultsUntil) await world.sleep(this.#faultsUntil - world.time + 20 * SECOND);
  }

  /**
   * Returns the time spans of the steps that the product has accepted, and of the failures that have actually
   * occurred.
   */
  spans(): Span[] {
    const { trace } = this.#cluster;
    return [...this.#begun.values()].flatMap(({ action, from, until, outcome }) => {
      const lifted =
        typeof outcome === 'string' ? trace.all('lifted', { name: outcome, isLocal: false })[0] : undefined;
      return outcome === false
        ? []
        : [
            {
              action,
              from,
              until: outcome === true || typeof outcome === 'string' ? (lifted?.time ?? Infinity) : until,
            },
          ];
    });
  }

  async #do(step: Step): Promise<void> {
    const cluster = this.#cluster;
    const { action, party } = step;
    if (cluster.at(party).isLost || !cluster.at(party).isMember) return;
    cluster.note({ type: 'step', party, action });
    const begun = { action, from: cluster.world.time, until: Infinity, outcome: undefined as unknown };
    this.#begun.set(step, begun);
    const during = this.#during.bind(this);
    const handlers = {
      ...this.#handlers,
      ...cluster.invoices.handlers(during),
      ...this.#files.handlers(during),
    };
    const handler = handlers[action] as (step: Step, site: Site) => unknown;
    const outcome = Promise.resolve(handler(step, cluster.at(party)));
    begun.outcome = (await succeeds(cluster, party, outcome)) && (await outcome);
    begun.until = cluster.world.time;
  }

  readonly #handlers: Handlers = {
    ...chainHandlers(
      () => this.#cluster,
      (step) => this.#during(step),
    ),
    pay: async (step) => {
      const { party, cosigner } = step;
      const { policy } = sharingOf(this.#cluster.trace, 'treasury')!;
      return await this.#pay(
        step,
        cosigner === undefined ? undefined : quorumOf(policy, [party, cosigner], holdersOf(policy)),
      );
    },
    burst: async (step) => {
      const { amounts, spacing } = step;
      const outcomes = turnsOf(this.#cluster, step).map(async ({ party, quorum }, i) => {
        await this.#during({ millis: i * spacing });
        const payment = {
          amount: amounts[i]!,
          payee: 0,
          count: 1,
          hasIdempotencyKey: false,
          byClient: false,
        };
        return await this.#pay({ ...step, ...payment, party }, step.namesQuorums ? quorum : undefined);
      });
      return (await Promise.all(outcomes)).includes(undefined) ? undefined : false;
    },
    'pay-at-start': async (step, site) => {
      const cluster = this.#cluster;
      const outage = this.#during(step);
      await site.machine.stop();
      const { name: party, policy } = cluster.sites.find((peer) => peer.policy) ?? site;
      if (step.swapsPayee && policy) {
        const fields = { text: editPolicy(policy.text, policy.hash, 'swap the payee') };
        void this.#ask({ party, approveAfter: SECOND }, { operation: 'approvals', fields });
      }
      await outage;
      site.start();
      const payee = payeesAt(JSON.parse(cluster.agreedPolicy), cluster.world.time).at(-1)!;
      const message = newMessage(cluster, { kind: 'ethereum', amount: 1, payee });
      const asking = { party: step.party, approveAfter: SECOND, isDurable: true };
      for (let tries = 0; tries < 25; tries += 1) {
        const outcome = await this.#ask(asking, { operation: 'sign', key: 'treasury', message });
        const { reason = '' } = cluster.trace.last('answered', { party: step.party }) ?? {};
        if (outcome !== false || !reason.startsWith('UNREACHABLE')) return outcome;
        await cluster.world.sleep(10);
      }
      return false;
    },
    repeat: (step) => {
      const call = chosen(this.#payments, step);
      return call !== undefined && this.#ask({ ...step, party: call.party, approveAfter: SECOND }, call);
    },
    'sign-text': (step) =>
      this.#ask(step, {
        operation: 'sign',
        key: step.key,
        message: newMessage(this.#cluster, { kind: 'text', amount: 0 }),
      }),
    approve: async (step) => {
      const open = this.#openRequest(step);
      return open !== undefined && (await approve(this.#cluster, open.site, step.approver, open.id));
    },
    reject: async (step) => {
      const open = this.#openRequest(step);
      return open !== undefined && void (await reject(this.#cluster, open.site, step.approver, open.id));
    },
    cancel: (step) => {
      const cluster = this.#cluster;
      const open = chosen(
        cluster.trace.all('accepted').filter(({ call }) => !cluster.trace.last('answered', { call })),
        step,
      );
      if (open === undefined) return false;
      cluster.note({ type: 'cancelled', party: open.party, id: open.id });
      return cluster.at(open.party).command('cancel', { id: open.id });
    },
    suspend: ({ approver, by }, site) => suspend(this.#cluster, site, approver, by),
    reinstate: (step, site) => {
      const given = chosen(standing(this.#cluster, 'suspension'), step);
      return (
        given !== undefined && lift(this.#cluster, step.isHere ? site : this.#cluster.at(given.party), given)
      );
    },
    freeze: ({ key, by }, site) => freeze(this.#cluster, site, key, by),
    unfreeze: (step) => {
      const given = chosen(standing(this.#cluster, 'freeze'), step);
      if (given === undefined) return false;
      if (given.by === undefined) return lift(this.#cluster, this.#cluster.at(given.party), given);
      return this.#ask(step, { operation: 'unfreeze', key: given.subject, fields: { id: given.name } });
    },
    'change-policy': async (step, site) => {
      const { text, hash } = await site.command('approval-policy');
      if (text === undefined) return false;
      const next = editPolicy(text, hash!, step.edit, this.#cluster.plan);
      // The model ties a caller's answer to one request, and only a detached caller's answer is about one.
      const edits = step.isDurable ? editsOf(next, step.edit) : undefined;
      return await this.#ask(step, { operation: 'approvals', fields: { text: next, edits } });
    },
    'change-attributes': (step) =>
      this.#ask(step, { operation: 'terms', key: step.key, fields: { ...step.change } }),
    delete: (step) => this.#ask(step, { operation: 'delete', key: step.key, fields: { days: 7 } }),
    keygen: (step) => this.#ask(step, { operation: 'keygen', fields: { curve: step.curve } }),
    refresh: (step) => this.#ask(step, { operation: 'refresh', key: step.key }),
    'refresh-all': (step) => this.#ask({ ...step, isDurable: false }, { operation: 'refresh-all' }),
    schedule: (_, site) => {
      site.refreshEvery(REFRESH_MILLIS);
      return true;
    },
    reshare: (step) => this.#ask(step, { operation: 'reshare', key: step.key, fields: step.change }),
    'reshare-all': (step) =>
      this.#ask({ ...step, isDurable: false }, { operation: 'reshare-all', fields: step.change }),
    'back-up': (_, site) => backUpAll(this.#cluster, site),

    'install-policy': (step, site) => this.#follow(procedures.installPolicy(this.#cluster, site, step)),
    'readd-approver': (step, site) =>
      this.#follow(procedures.removeAndAddApprover(this.#cluster, site, step)),
    'add-party': (step, site) => this.#follow(procedures.addParty(this.#cluster, site, step)),
    'remove-party': (step, site) => this.#follow(procedures.removeParty(this.#cluster, site, step)),
    'renew-certificate': (step, site) => this.#follow(procedures.renewCertificate(this.#cluster, site, step)),
    'new-ca': (step, site) => this.#follow(procedures.replaceAuthority(this.#cluster, site, step)),
    'replace-recovery-key': (step, site) =>
      this.#follow(procedures.replaceRecoveryKey(this.#cluster, site, step)),
    'ignore-totals': (step, site) => this.#follow(procedures.ignoreTotals(this.#cluster, site, step)),
    // The run does not wait for this procedure, which may go on during the repairs.
    'prune-backups': (step, site) => procedures.pruneOldBackups(this.#cluster, site, step),

    'lose-and-restore': (step, site) => this.#lose(step, site, true),
    'lose-and-restore-stale': (step, site) => this.#lose(step, site, true),
    'lose-with-folder': (step, site) => this.#lose({ ...step, usesCopies: true }, site, false),
    'lose-and-reshare': async (step, site) => {
      await this.#lose(step, site, false);
      const peer = this.#cluster.sites.find((each) => each !== site && each.running);
      if (peer)
        await this.#ask(
          { party: peer.name, approveAfter: SECOND },
          { operation: 'reshare-all', fields: { lost: [site.name] } },
        );
    },
    'lose-all': (step) => {
      const { sites, trace } = this.#cluster;
      const { policy } = sharingOf(trace, 'treasury')!;
      const saved = step.onlyQuorum ? quorumOf(policy, [step.party], holdersOf(policy)) : undefined;
      if (sites.some(({ isLost }) => isLost)) return false;
      const trustedBy = ({ name }: Site): string[] | undefined =>
        saved?.filter((each) => each !== name && trace.isHonest(each));
      return Promise.all(
        sites.map((site) =>
          this.#lose({ ...step, trust: trustedBy(site) }, site, saved?.includes(site.name) ?? true),
        ),
      );
    },

    unwell: (step, site) => this.#follow(fallIll(this.#cluster, site, step)),
    kill: (step, site) => {
      site.machine.kill();
      return this.#during(step).then(() => site.start());
    },
    'kill-at-gate': async (step, site) => {
      await this.#whenStruck(step, new Promise((resolve) => site.atGate.push(resolve)));
      const outage = this.#during({ millis: step.after + step.millis });
      if (step.after > 0) await this.#cluster.world.sleep(step.after);
      site.machine.kill();
      await outage.then(() => site.start());
    },
    crash: async (step, site) => {
      const crashed = new Promise<void>((ended) => {
        site.machine.crash = { ...step, ended };
      });
      await this.#whenStruck(step, crashed);
      await this.#during(step).then(() => site.start());
    },
    restart: (step, site) => Promise.all([site.machine.stop(), this.#during(step)]).then(() => site.start()),
    delay: async (step) => {
      const { wires, plan } = this.#cluster;
      wires.delay = step.latency;
      await this.#during(step);
      wires.delay = plan.latency;
    },
    partition: (step) => {
      const { wires, plan } = this.#cluster;
      const peers = plan.parties.filter((peer) => peer !== step.party && (step.from ?? peer) === peer);
      for (const peer of peers) wires.cut(step.party, peer, step.millis);
      return peers.length > 0 && this.#during(step);
    },
    'lock-key': (step) => this.#follow(lockKey(this.#cluster, step, () => this.#during(step))),
    'unmount-backups': (step, site) => {
      site.mountBackups(false);
      return this.#during(step).then(() => site.mountBackups(true));
    },
    'fail-disk': async (step, { machine }) => {
      const failed = new Promise<void>((began) => {
        machine.diskFault = { ...step, began };
      });
      await this.#whenStruck(step, failed);
      this.#cluster.noteSlow(step.party, step.millis);
      await this.#during(step);
    },
    'stall-disk': (step, { machine }) => {
      machine.slowMillis = step.slowMillis;
      machine.stalledUntil = this.#cluster.world.time + step.millis;
      this.#cluster.noteSlow(step.party, step.millis);
      return this.#during(step);
    },
    'jump-clock': async (step, { machine }) => {
      machine.clockOff += step.days * DAY;
      await this.#during(step);
      machine.clockOff -= step.days * DAY;
    },

    lie: ({ claims }) => {
      for (const [party, adversary] of this.#adversaries) adversary.claim(party, claims);
      return true;
    },
    withhold: async (step) => {
      await this.#whenStruck(step, this.#adversaries.get(step.party)!.fallSilent(step));
      await this.#during(step);
    },
    misreport: async (step, site) => {
      const adversary = this.#adversaries.get(step.party)!;
      const misreport = falseTotals(this.#cluster, step);
      adversary.misreport = misreport;
      if (step.how === 'too much') this.#cluster.note({ type: 'overstates', party: step.party });
      site.running?.context.limits.exchange.announce();
      await this.#during(step);
      if (adversary.misreport === misreport) adversary.misreport = undefined;
      site.running?.context.limits.exchange.announce();
    },
    garble: (step) => {
      this.#adversaries.get(step.party)!.garblesUntil = this.#cluster.world.time + step.millis;
      return this.#during(step);
    },
  };

  async #pay(
    step: Omit<Step<'pay'>, 'action' | 'cosigner'>,
    quorum: readonly string[] | undefined,
  ): Promise<Outcome> {
    const { party, amount, count, hasIdempotencyKey, byClient } = step;
    const outcomes = Array.from({ length: count }, () => {
      const message = newMessage(this.#cluster, { kind: 'ethereum', amount, payee: PAYEES[step.payee]! });
      const fields = { quorum, idempotencyKey: hasIdempotencyKey ? `invoice-${message.number}` : undefined };
      const call: Call = { party, operation: 'sign', key: 'treasury', message, fields, byClient };
      if (hasIdempotencyKey || byClient) this.#payments.push(call);
      return this.#ask(step, call);
    });
    return (await Promise.all(outcomes))[0];
  }

  async #ask(
    {
      party,
      approver,
      approveAfter,
      isDurable = false,
    }: Pick<Step<'refresh'>, 'party' | 'approveAfter'> & { approver?: string; isDurable?: boolean },
    call: Omit<Call, 'party'>,
  ): Promise<Outcome> {
    const cluster = this.#cluster;
    const accepted = (id: string): void => {
      if (approveAfter !== undefined)
        cluster.world.after(approveAfter, () => approveByTwo(cluster, id, approver));
    };
    const { id } = await ask(cluster, { ...call, party, isDurable, accepted });
    return id === undefined ? false : undefined;
  }

  /** Picks an open request at the step's party, or at another party if that one has none. */
  #openRequest(step: Step<'approve' | 'reject'>): { site: Site; id: string } | undefined {
    return [this.#cluster.at(step.party), ...this.#cluster.sites].flatMap((site) => {
      const open = site.running && chosen(listRequests(site.running.daemon, site.name), step);
      return open ? [{ site, id: open.request.id }] : [];
    })[0];
  }

  /** Registers a procedure, so that the run continues until the procedure has finished. */
  #follow<T>(procedure: Promise<T>): Promise<T> {
    const followed = procedure.finally(() => this.#procedures.delete(followed));
    this.#procedures.add(followed);
    return followed;
  }

  /** Waits until a pending failure occurs. The step counts as having happened only from that moment. */
  async #whenStruck(step: Step, struck: Promise<void>): Promise<void> {
    const begun = this.#begun.get(step)!;
    begun.outcome = false;
    await struck;
    begun.from = this.#cluster.world.time;
  }

  #during({ millis }: { readonly millis: number }): Promise<void> {
    const { world } = this.#cluster;
    this.#faultsUntil = Math.max(this.#faultsUntil, world.time + millis);
    return world.sleep(millis);
  }

  /**
   * Simulates the loss and recovery of a machine. The replacement is ready after `millis`, and then gets a
   * few seconds to receive messages from its peers.
   */
  #lose(
    step: procedures.Recovery & { readonly millis: number },
    site: Site,
    hasBackups: boolean,
  ): Promise<void> {
    site.lose(hasBackups, step.usesCopies);
    const recover = async (): Promise<void> => {
      await this.#during(step);
      await procedures.recover(this.#cluster, site, step);
      await this.#during({ millis: 3 * SECOND });
    };
    return this.#follow(recover());
  }
}
