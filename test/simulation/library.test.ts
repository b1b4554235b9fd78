// Random histories of `ecdsa-mpc/protocol`. Parties start, abort and overlap their calls, messages and saves
// take any time, saves fail or arrive late, users decline a code, and parties crash. One of three devices is
// lost and replaced, or one of two is lost and recovered from its backup. Once any party shows the public
// key, the saved shares must have a sharing in common, even if a store forgets the saves that have failed.
// Once a refresh or a resharing has resolved anywhere, no store may have an older sharing.
// No party may be blamed, and every call must end. The seed determines all events.
import '../support/backups/short-proofs.js';
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { p256 } from '@noble/curves/nist.js';
import { Secret, toHex } from '#src/core/bytes.js';
import {
  backupOf,
  createParty,
  createRecoveryKey,
  type Key,
  type MpcError,
  type Party,
  recoverShare,
  recoveryPublicKey,
  type Signature,
} from '#src/mpc/library/protocol.js';
import { publicKeyOf, readShare } from '#src/mpc/library/share.js';
import { assertValid, DIGEST, fitTogether, idle, sharingsIn, Team } from '../support/protocol/library.js';
import { Chance, count, either } from '../support/torture.js';

const HISTORIES = Number(process.env.LIBRARY_HISTORIES ?? either(12, 400));
const STEPS = 300;
const EXPECTED = [
  'INTERRUPTED',
  'PEER_LEFT',
  'PEER_ABORTED',
  'NOT_ALONE',
  'FILE',
  'UNDECIDED',
  'DISAGREEMENT',
  'USAGE',
  'REJECTED',
];

type Kind = 'keygen' | 'importKey' | 'sign' | 'refresh' | 'reshare';

const PRIVATE_KEY = new Uint8Array(32).fill(7);
const RECOVERY_KEY = createRecoveryKey();
const RECOVERY_PUBLIC_KEY = recoveryPublicKey(RECOVERY_KEY);
const PATH = '0/5';
const nothingSeen = () => ({
  refreshed: 0,
  reshared: 0,
  recovered: 0,
  declined: 0,
  signed: 0,
  unconfirmed: 0,
  crashes: 0,
});

interface Machine {
  readonly name: string;
  party: Party;
  receive: (from: string, message: Uint8Array) => void;
  /** The saves that have begun. Each can succeed, or fail before or after it has written. */
  readonly saves: ((outcome: 'written' | 'lost' | 'written, but failed') => void)[];
}

class History {
  readonly seen = nothingSeen();
  readonly #chance: Chance;
  readonly #team: Team;
  /** Set when the first party has saved a confirmed share. */
  publicKey: Uint8Array | undefined;
  #derivedKey: Uint8Array | undefined;
  /** The holder whose device is lost, until it is recovered, or a resharing has replaced it somewhere. */
  lost: string | undefined;
  #losses = 0;
  #isCalm = false;
  /** The epoch of the newest sharing that a call has reported as settled. */
  #settledEpoch = 0;
  readonly #machines: readonly Machine[];
  /** The messages on their way, for each sender and receiver. */
  readonly #links = new Map<string, (() => void)[]>();
  /** The calls that a party is still to make. */
  readonly #due: (() => void)[] = [];
  readonly #running = new Map<AbortController, Promise<void>>();
  readonly #faults: unknown[] = [];
  /** The saves that end only when nothing else happens, so that whole calls can overtake them. */
  readonly #stalled = new Set<unknown>();
  /** A remote store writes only over the share that `save` names, and its lost writes can still arrive. */
  readonly #isRemote: boolean;
  readonly #lateWrites: (() => void)[] = [];
  /** What a failover would leave of each store: its last save that has resolved. */
  readonly #durable = new Map<string, Uint8Array>();
  #lastChecked = '';

  constructor(chance: Chance, team: Team, isRemote: boolean) {
    this.#isRemote = isRemote;
    this.#chance = chance;
    this.#team = team;
    this.#machines = team.names.map((name) => this.#boot({ name, saves: [] } as unknown as Machine));
  }

  async run(): Promise<void> {
    try {
      for (let step = 0; step < STEPS * (this.#machines.length - 1); step += 1) {
        this.#step();
        await idle();
        // A backup that is fetched during a call can be stale when that call has ended.
        if (this.#running.size === 0) await this.recover();
        this.#check();
      }
    } finally {
      for (const machine of this.#machines) this.#stop(machine);
    }
    await Promise.all(this.#running.values());
    for (const write of this.#lateWrites) write();
    this.#check();
  }

  /** Recovers the lost one of two devices. */
  async recover(): Promise<void> {
    if (this.lost === undefined || this.#machines.length > 2) return;
    const share = await recoverShare({
      backup: backupOf(this.#team.saved('bob'), 'alice'),
      recoveryKey: RECOVERY_KEY,
      publicKey: this.publicKey,
    });
    this.#team.disks.set('alice', share);
    this.#durable.set('alice', share);
    this.lost = undefined;
    this.seen.recovered += 1;
  }

  #step(): void {
    const chance = this.#chance;
    const machine = chance.pick(this.#machines);
    const links = [...this.#links.values()].filter((link) => link.length > 0);
    const saving = this.#machines.filter(({ saves }) => saves.some((end) => !this.#stalled.has(end)));
    const isStill = links.length + saving.length + this.#due.length === 0;
    // A dealing has so many steps that a fault would end nearly each one, unless some calls are spared.
    const roll = this.#isCalm && !isStill ? chance.between(12, 195) : chance.between(0, 200);
    if (isStill && roll % 3 === 0) this.#stalled.clear();
    if (roll % 40 === 0) this.#lateWrites.pop()?.();
    // Crashes matter most while a share is being saved.
    if (roll < (saving.length > 0 ? 12 : 1)) this.#crash(machine);
    else if (isStill && roll % 5 === 0 && this.#canLose(machine)) this.#lose(machine);
    else if (roll === 199 || (isStill && roll % 2 === 0 && this.#running.size > 0))
      chance.pick([...this.#running.keys()])?.abort();
    else if (roll > 194 || isStill) this.#ask();
    else if (this.#due.length > 0 && (roll > 130 || links.length === 0))
      this.#due.splice(chance.between(0, this.#due.length), 1)[0]!();
    else if (saving.length > 0 && (roll < 50 || links.length === 0))
      chance.pick(saving).saves.pop()!(
        roll % 8 > 0 || this.#isCalm ? 'written' : chance.pick(['lost', 'written, but failed'] as const),
      );
    // Three parties need so many messages that few calls would end if each step delivered only some.
    else if (links.length > 2 && roll % 4 > 0)
      for (const deliver of links.flatMap((link) => link.splice(0))) deliver();
    else for (const deliver of chance.pick(links)?.splice(0, chance.between(1, 4)) ?? []) deliver();
  }

  #ask(): void {
    const hasShares = this.lost !== undefined || this.#team.disks.size === this.#machines.length;
    if (!hasShares && this.#running.size + this.#due.length > 0) return;
    // A key of which a party has no share is given up.
    if (!hasShares) {
      this.#team.disks.clear();
      this.#durable.clear();
      this.#lateWrites.length = 0;
    }
    // A signing after a refresh needs a setup, which takes as long as 50 refreshes.
    const chance = this.#chance;
    const isReplaced = this.lost !== undefined && this.#machines.length === 3;
    const later: Kind[] = ['refresh', 'reshare', isReplaced ? 'reshare' : 'refresh'];
    const usual = chance.between(0, 16) === 0 ? 'sign' : chance.pick(later);
    const kind = hasShares ? usual : chance.pick(['keygen', 'importKey'] as const);
    this.#isCalm = chance.between(0, 2) === 0;
    const asked = { session: this.#team.newSession(), lost: this.lost, losses: this.#losses };
    for (const machine of kind === 'sign' ? this.#machines.slice(0, 2) : this.#machines)
      this.#due.push(() => this.#call(machine, kind, asked));
  }

  #canLose({ name }: Machine): boolean {
    const isCovered = this.#machines.length === 3 || name === 'alice';
    return isCovered && this.publicKey !== undefined && this.lost === undefined;
  }

  #lose(machine: Machine): void {
    this.#crash(machine);
    for (const write of this.#lateWrites.splice(0)) write();
    this.#team.disks.delete(machine.name);
    this.#durable.delete(machine.name);
    this.lost = machine.name;
    this.#losses += 1;
  }

  #call(
    { name, party, saves }: Machine,
    kind: Kind,
    { session, lost, losses }: { session: string; lost: string | undefined; losses: number },
  ): void {
    const controller = new AbortController();
    const options = { session, signal: controller.signal, timeout: 600_000 };
    const [share, parties] = [this.#team.saved(name), this.#team.names];
    const save = (bytes: Uint8Array, previous?: Uint8Array) =>
      new Promise<void>((resolve, reject) => {
        const write = (): boolean => {
          const fits = !this.#isRemote || isDeepStrictEqual(this.#team.disks.get(name), previous);
          if (fits) this.#team.disks.set(name, bytes);
          return fits;
        };
        saves.push((outcome) => {
          if (outcome === 'lost' && this.#isRemote) this.#lateWrites.push(write);
          const isDurable = outcome !== 'lost' && write() && outcome === 'written';
          if (!isDurable) return reject(new Error('the disk has failed'));
          this.#durable.set(name, bytes);
          resolve();
        });
        if (!this.#isCalm && this.#chance.between(0, 4) === 0) this.#stalled.add(saves.at(-1));
      });
    const signed = (signature: Signature): void => {
      if (this.#derivedKey) assertValid('P-256', this.#derivedKey, signature);
      this.seen.signed += 1;
    };
    // The user answers at any later time.
    const confirm = () =>
      new Promise<boolean>((resolve) => {
        const isDeclined = !this.#isCalm && this.#chance.between(0, 3) === 0;
        this.seen.declined += Number(isDeclined);
        this.#due.push(() => resolve(!isDeclined));
      });
    const load = () => this.#team.disks.get(name);
    const storage = this.#chance.pick([{ save }, { save, load }]);
    const settled = (key: Key): void => {
      this.#settledEpoch = Math.max(this.#settledEpoch, sharingsIn(key.share)[0]!.epoch);
      this.seen[kind === 'reshare' ? 'reshared' : 'refreshed'] += 1;
      if (kind === 'reshare' && lost && losses === this.#losses) this.lost = undefined;
      this.#lastChecked = '';
    };
    const fresh = { ...options, curve: 'P-256', parties, threshold: 2, confirm, ...storage } as const;
    const own = { recoveryPublicKey: name === 'alice' && parties.length === 2 ? RECOVERY_PUBLIC_KEY : null };
    const imported = {
      importer: 'alice',
      chainCode: 'new' as const,
      publicKey: p256.getPublicKey(PRIVATE_KEY),
      privateKey: name === 'alice' ? PRIVATE_KEY : undefined,
    };
    const calls = {
      keygen: () => party.keygen({ ...fresh, ...own }).then(() => {}),
      importKey: () => party.importKey({ ...fresh, ...own, ...imported }).then(() => {}),
      sign: () =>
        party
          .sign({ ...options, share, digest: DIGEST, signers: parties.slice(0, 2), path: PATH })
          .then(signed),
      refresh: () => party.refresh({ ...options, share, ...storage }).then(settled),
      reshare: () =>
        party
          .reshare({
            ...options,
            parties,
            lost: lost ? [lost] : [],
            publicKey: this.publicKey!,
            share,
            confirm,
            ...storage,
          })
          .then(settled),
    };
    const ended = calls[kind]()
      .catch((error: MpcError) => {
        const cause = error.code === 'UNDECIDED' ? (error.cause as MpcError) : error;
        if (!EXPECTED.includes(cause.code)) this.#faults.push(error);
      })
      .finally(() => this.#running.delete(controller));
    this.#running.set(controller, ended);
  }

  #boot(machine: Machine): Machine {
    const { name } = machine;
    const party: Party = createParty({
      self: name,
      transport: {
        send: (to, message) => {
          if (machine.party !== party) return;
          const receiver = this.#machines.find((other) => other.name === to)!;
          const link = this.#links.get(`${name} ${to}`) ?? [];
          this.#links.set(`${name} ${to}`, link);
          link.push(() => receiver.receive(name, message));
        },
        subscribe: (receive) => {
          machine.receive = receive;
          return () => {};
        },
      },
    });
    machine.party = party;
    return machine;
  }

  #stop({ party, saves }: Machine): void {
    party.close();
    for (const end of saves.splice(0)) end(this.#chance.pick(['lost', 'written, but failed'] as const));
  }

  /** The messages to a machine that has crashed reach its next party object. */
  #crash(machine: Machine): void {
    const { party } = machine;
    this.#boot(machine);
    this.#stop({ ...machine, party });
    this.seen.crashes += 1;
  }

  #check(): void {
    assert.deepEqual(this.#faults, []);
    const team = this.#team;
    const disks = Array.from(team.disks.values(), (share) => toHex(share.subarray(-16))).join();
    if (disks === this.#lastChecked) return;
    this.#lastChecked = disks;
    for (const [name, share] of team.disks) {
      using held = readShare(share, name);
      if (held.pending) continue;
      this.publicKey ??= publicKeyOf(held);
      this.#derivedKey ??= team.at(name).publicKey(share, PATH);
    }
    if (!this.publicKey) return;
    const shares = team.names
      .filter((name) => name !== this.lost)
      .flatMap((name) => [team.disks.get(name), this.#durable.get(name)]);
    assert.ok(fitTogether(shares), 'the key is lost');
    const epochs = shares.flatMap((share) => sharingsIn(share!).map(({ epoch }) => epoch));
    assert.ok(Math.min(...epochs) >= this.#settledEpoch, 'a revoked share still signs');
    if (team.names.length === 2)
      for (const share of shares) {
        using held = readShare(share!);
        assert.ok(
          held.shares.every(({ recovery }) => recovery![0]!.backup),
          'a backup is missing',
        );
      }
    this.seen.unconfirmed += Number(epochs.length > shares.length);
  }
}

test('no history of calls, delays, failed saves and crashes loses the key', async (t) => {
  const chance = new Chance(t);
  const before = Secret.live;
  const totals = nothingSeen();
  for (let k = 0; k < HISTORIES; k += 1) {
    using team = new Team(['alice', 'bob', 'carol'].slice(0, 2 + (k % 2)));
    const history = new History(chance, team, k % 4 >= 2);
    await history.run();
    await history.recover();
    for (const what of Object.keys(totals) as (keyof typeof totals)[]) totals[what] += history.seen[what];
    if (history.lost) await team.reshare([history.lost], history.publicKey!);
    if (history.publicKey) assert.deepEqual(await team.refresh(), history.publicKey);
  }
  assert.equal(Secret.live, before);
  for (const [what, number] of Object.entries(totals)) {
    assert.ok(number > 0, what);
    count(t, `histories of the library, ${what}`, number);
  }
});
