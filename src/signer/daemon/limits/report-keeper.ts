/**
 * Keeps this party's own report current, and collects the reports of the others. Reports arrive from their
 * authors, or are relayed by a peer when it connects. A relayed report of this party's own state folder can
 * prove that the folder is an old copy.
 */

import { type Random, toHex } from '../../../core/bytes.js';
import { boundsOf, type Clock } from '../../../core/clock.js';
import type { PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { liesInFuture } from '../../../policy/spending/spend-entries.js';
import { Meters } from '../../approvals/spending/meters.js';
import { storedGroupSchema } from '../../approvals/spending/replacements.js';
import { Spending } from '../../approvals/spending/spending.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import type { PartyIdentity } from '../../network/party-signature.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import type { Journal } from '../../storage/journal/journal.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { PeerLinks } from '../peer-states.js';
import type { Recording } from '../recorder.js';
import { type HeldReports, MAX_RELAYERS, type SignedReport } from './limit-messages.js';
import { digestOf, parseLines, type Report, reportOf, signedFormOf } from './report.js';
import { isLive, StoredReports } from './stored-reports.js';

export interface ReportContext extends Pick<Recording, 'audit'>, PeerLinks {
  readonly cluster: ClusterConfig;
  readonly store: Keystore;
  readonly journal: Pick<Journal, 'table'>;
  readonly identity: PartyIdentity;
  readonly clock: Clock;
  readonly random: Random;
}

export class ReportKeeper {
  readonly spending: Spending;
  readonly meters: Meters;
  readonly stored: StoredReports;
  readonly #context: ReportContext;
  /** Marks the reports that this process has made. */
  readonly #run: string;
  /** The peers that have been sent the reports that they lack, on their current connection. */
  readonly #served = new Set<PartyName>();
  readonly #reportOf = memoized((totals: Spending['stored']) =>
    reportOf(totals, this.#run, this.#context.identity.sign),
  );

  /** `folder` is the state folder. Throws `FILE` if one of the two files in it cannot be used. */
  constructor(context: ReportContext, folder: Pick<SecretFolder, 'path' | 'read' | 'replace'>) {
    const { audit, journal, clock } = context;
    this.#context = context;
    this.#run = this.#newId();
    const isUnsigned = (id: string): boolean => {
      const logged = audit.unfinished().get(id);
      return logged !== undefined && logged.commitState !== 'partial-released';
    };
    this.stored = new StoredReports(folder);
    const fresh = { id: this.#newId(), since: clock.now().getTime() };
    this.spending = new Spending(folder, fresh, isUnsigned, journal.table('replacements', storedGroupSchema));
    this.meters = new Meters(this.spending, journal, clock, isUnsigned);
  }

  /** This party's current report. Undefined if its totals are too large for one. */
  get own(): Report | undefined {
    return this.#reportOf(this.spending.stored);
  }

  /** Tells `peer` which reports this party has. */
  linkUp(peer: PartyName): void {
    const { self, post } = this.#context;
    this.#served.delete(peer);
    const own = {
      party: self,
      folder: this.spending.stored.identity.id,
      number: this.spending.numberAtStart,
    };
    const others = this.stored.verified.map(({ party, folder, number }) => ({ party, folder, number }));
    post(peer, 'reports-held', { held: [own, ...others] });
  }

  /**
   * Relays the reports that `peer` lacks, once per connection because they can be large. A report that this
   * party ignores goes only to its author: other peers might count it on this party's word.
   */
  serve(peer: PartyName, { held }: HeldReports): void {
    if (this.#served.has(peer)) return;
    this.#served.add(peer);
    const numbers = new Map(held.map(({ party, folder, number }) => [`${party} ${folder}`, number]));
    for (const report of this.stored.all) {
      if (report.party !== peer && this.stored.isIgnored(report)) continue;
      if (report.number > (numbers.get(`${report.party} ${report.folder}`) ?? -1))
        this.#context.post(peer, 'report', signedFormOf(report));
    }
  }

  /**
   * Handles a report that `peer` has relayed. It counts as verified only under its author's current
   * certificate, because the key of a replaced one may be stolen. Throws `FILE` if the report proves this
   * state folder to be an old copy, and that cannot be recorded.
   */
  relayed(peer: PartyName, signed: SignedReport): 'ignored' | 'stored' | 'old copy' {
    const { self, identity, clock, store } = this.#context;
    const { party } = signed.signature;
    const known = this.stored.find(party, signed.folder);
    const isOwnFolder = party === self && signed.folder === this.spending.stored.identity.id;
    const isNew = isOwnFolder
      ? signed.number > this.spending.numberAtStart && signed.run !== this.#run
      : signed.number > (known?.number ?? -1);
    if (!isNew) return 'ignored';
    const { latest, settled } = boundsOf(clock);
    const lines = parseLines(signed.lines, known?.lines, latest);
    if (lines === undefined) return 'ignored';
    if (identity.verify(signed.signature, digestOf(signed)) !== 'current') {
      const via = [...signed.via.filter((name) => name !== peer), peer];
      // Drop expired and future entries. Honest parties would otherwise relay a forged entry back and forth,
      // and extend its life each time.
      const live = [...lines].filter(
        ([, line]) => isLive(line, settled) && !liesInFuture(line.entry, latest),
      );
      if (live.length === 0 || via.length > MAX_RELAYERS) return 'ignored';
      return this.stored.putUnverified({ ...signed, party, lines: new Map(live), via })
        ? 'stored'
        : 'ignored';
    }
    this.stored.put({ ...signed, party, lines, via: [] });
    if (!isOwnFolder) return 'stored';
    // The new id is written last. If the daemon crashes before that, the peer exposes the old copy again.
    recoveryStateOf(store).noteOldCopy(latest);
    this.stored.save();
    this.spending.renumber({ id: this.#newId(), since: latest, exposedBy: peer });
    return 'old copy';
  }

  /** Drops the reports that count no more, and writes the others. Throws `FILE` if that fails. */
  save(): void {
    const { clock, cluster } = this.#context;
    this.stored.prune(boundsOf(clock).settled, partiesOf(cluster));
    this.stored.save();
  }

  #newId(): string {
    return toHex(this.#context.random(8));
  }
}
