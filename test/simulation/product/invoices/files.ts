/**
 * Plays the callers that submit files, and that repeat, correct, replace, retry, speed up and withdraw them.
 */

import { unanswered } from '#src/apps/endpoints/poll.js';
import type { Endpoint } from '#src/apps/sdk/endpoint.js';
import { FailoverEndpoint } from '#src/apps/sdk/failover.js';
import { asMpcError } from '#src/core/errors.js';
import { succeeds } from '../approvers.js';
import type { Cluster } from '../cluster.js';
import { PAYEES, PETTY_PAYEE } from '../fixtures.js';
import { requestsFor } from '../model/decision-state.js';
import { DAY, SECOND, type Step } from '../plan.js';
import { Disconnected, type Site } from '../site.js';
import { type FILE_DRAWS, NIGHT_MILLIS } from './file-draws.js';
import type { Call, Decision, Order } from './orders.js';

type File = Call & { readonly file: string };

type During = (step: { readonly millis: number }) => Promise<void>;
type Handlers = {
  readonly [A in keyof typeof FILE_DRAWS]: (step: Step<A>, site: Site) => false | Promise<unknown>;
};

/** The SDK probes a silent party in real time, which must not influence a simulated run. */
const NO_PROBES = { intervalMillis: DAY, answerMillis: DAY };

const decisionOf = ({ answer, after }: Pick<Step<'file'>, 'answer' | 'after'>): Decision => ({
  approveAfter: answer === 'approve' ? after : undefined,
  rejectAfter: answer === 'reject' ? after : undefined,
});

export class Files {
  readonly #cluster: Cluster;
  readonly #files: File[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  handlers(during: During): Handlers {
    const { invoices, plan } = this.#cluster;
    const withChosen =
      <S extends { readonly choice: number }>(act: (file: File, site: Site, step: S) => Promise<unknown>) =>
      (step: S, site: Site): false | Promise<unknown> => {
        const file = this.#files.at(-1 - (step.choice % this.#files.length));
        return file !== undefined && invoices.isOpen(site) && act(file, site, step);
      };
    return {
      file: (step, site) => {
        const { amounts, hasTwoPayees, failsAfter } = step;
        const second = plan.fileRules?.payees === 'petty' ? PETTY_PAYEE : PAYEES[1];
        const rows = amounts.map((amount, at) => {
          const to = hasTwoPayees && at > 0 && at === amounts.length - 1 ? second : PAYEES[0];
          return invoices.orders.add({ amount, to, ...decisionOf(step) });
        });
        const file = this.#add({ rows });
        return failsAfter === undefined
          ? this.#submit(file, site)
          : this.#failOver(file, site, failsAfter, during);
      },
      'repeat-file': withChosen((file, site) => this.#submit(file, site)),
      'retry-file': withChosen((file, site, step: Step<'retry-file'>) => this.#retry(file, site, step)),
      'correct-file': withChosen((file, site, step: Step<'correct-file'>) =>
        this.#submit(this.#add(this.#corrected(file, step)), site),
      ),
      'replace-file': withChosen(async (file, site, step: Step<'replace-file'>) => {
        const call = await invoices.lookUp(site, this.#corrected(file, step), 'replace');
        return await this.#submit(this.#add(call), site);
      }),
      'speed-up-file': withChosen(({ rows }, site, { maxFee }: Step<'speed-up-file'>) =>
        invoices.ask(site, 'speed-up-payment', rows.at(-1)!.id, { maxFee }),
      ),
      'cancel-file': withChosen((file, site) => this.#cancel(file, site)),
      'stop-file': withChosen(({ rows }) => this.#stop(rows.at(-1)!)),
      'next-day': () => this.#passNight(during),
    };
  }

  #add(call: Call): File {
    this.#files.push({ ...call, file: call.file ?? `file-${this.#files.length}.csv` });
    return this.#files.at(-1)!;
  }

  #corrected({ file, rows }: File, step: Step<'correct-file' | 'replace-file'>): Call {
    const added = this.#cluster.invoices.orders.add({ amount: 6, ...decisionOf(step) });
    const kept = rows.slice(0, Math.max(1, rows.length - 1));
    return { rows: [added, ...kept], file: step.isRenamed ? undefined : file };
  }

  #submit(file: File, site: Site): Promise<unknown> {
    return this.#cluster.invoices.submit(site, file);
  }

  /** The application calls twice, as it does when its wait for the payments is interrupted. */
  async #failOver(file: File, first: Site, failsAfter: number, during: During): Promise<void> {
    const cluster = this.#cluster;
    const parties = [...new Set([first, ...cluster.sites])].map((site) => {
      const payments = async (): Promise<unknown> => {
        const answer = await this.#submit(file, site).catch((error: unknown) => {
          throw error instanceof Disconnected ? unanswered(error) : error;
        });
        if (site !== first) cluster.note({ type: 'failed over', party: site.name });
        return answer;
      };
      return { name: site.name, endpoint: { payments } as Pick<Endpoint, 'payments'> as Endpoint };
    });
    const sdk = new FailoverEndpoint(parties, NO_PROBES);
    const pay = (): Promise<boolean> => succeeds(cluster, first.name, sdk.payments('pay', {}));
    const paying = pay();
    await during({ millis: failsAfter });
    cluster.note({ type: 'step', party: first.name, action: 'kill' });
    first.machine.kill();
    await Promise.all([paying.then(pay), during({ millis: 50 * SECOND }).then(() => first.start())]);
  }

  async #retry(file: File, site: Site, step: Step<'retry-file'>): Promise<unknown> {
    const { invoices } = this.#cluster;
    const rows = (step.how === 'last row' ? file.rows.slice(-1) : file.rows).map((row, at) =>
      step.how === 'corrected' && at === 0 ? invoices.orders.correct(row, {}) : row,
    );
    const call = await invoices.lookUp(site, { rows }, 'retry');
    if (call.retry === undefined) return await this.#submit(file, site);
    for (const row of rows) Object.assign(row, decisionOf(step));
    return await this.#submit(this.#add(call), site);
  }

  async #cancel({ file }: File, site: Site): Promise<void> {
    const [cluster, party] = [this.#cluster, site.name];
    const since = cluster.trace.facts.length;
    const { payments } = await site.command('cancel-file', { key: cluster.idOf('treasury'), file });
    for (const payment of payments) {
      const { id, state, block } = payment;
      cluster.invoices.told(party, payment);
      if (state === 'sent' && block === undefined) cluster.note({ type: 'invoice stopped', party, id });
    }
    cluster.note({ type: 'file cancelled', party, file, since });
  }

  async #stop({ id }: Order): Promise<void> {
    const cluster = this.#cluster;
    const signing = requestsFor(cluster.trace, { id }, 'signing').at(-1);
    if (signing === undefined) return;
    const { party } = signing;
    await cluster
      .at(party)
      .command('cancel', { id: signing.of ?? signing.id })
      .catch((cause: unknown) => {
        if (!asMpcError(cause).message.includes('no party sends')) throw cause;
        cluster.note({ type: 'invoice stopped', party, id });
      });
  }

  async #passNight(during: During): Promise<void> {
    const { sites, trace, invoices } = this.#cluster;
    const night = during({ millis: NIGHT_MILLIS });
    const isIdle = invoices.orders.all.every(({ id }) =>
      ['paid', 'failed'].includes(trace.last('told', { id })?.state ?? ''),
    );
    await (isIdle ? night : Promise.all(sites.map((site) => site.withoutDaemon(() => night))));
  }
}
