// Random histories of `ecdsa-mpc/protocol`. Parties start, abort and overlap their calls, messages and saves
// take any time, saves fail or arrive late, and parties crash. Once any party shows the public key, the saved
// shares must have a sharing in common, even if a store forgets the saves that have failed.
// No party may be blamed, and every call must end. The seed determines all events.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { Secret, toHex } from '#src/core/bytes.js';
import { createParty, type MpcError, type Party, type Signature } from '#src/library/protocol/protocol.js';
import { publicKeyOf, readShare } from '#src/library/protocol/share.js';
import { assertValid, DIGEST, idle, sharingsIn, Team } from '../support/protocol/library.js';
import { Chance, count, either } from '../support/torture.js';

const HISTORIES = Number(process.env.LIBRARY_HISTORIES ?? either(12, 400));
const STEPS = 250;
const EXPECTED = [
  'INTERRUPTED',
  'PEER_LEFT',
  'PEER_ABORTED',
  'NOT_ALONE',
  'FILE',
  'UNDECIDED',
  'DISAGREEMENT',
  'USAGE',
];

type Kind = 'keygen' | 'sign' | 'refresh';

interface Machine {
  readonly name: string;
  party: Party;
  receive: (from: string, message: Uint8Array) => void;
  /** The saves that have begun. Each can succeed, or fail before or after it has written. */
  readonly saves: ((outcome: 'written' | 'lost' | 'written, but failed') => void)[];
}

class History {
  readonly seen = { refreshed: 0, signed: 0, unconfirmed: 0, crashes: 0 };
  readonly #chance: Chance;
  readonly #team: Team;
  /** Set when the first party has saved a confirmed share. */
  publicKey: Uint8Array | undefined;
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
      for (let step = 0; step < STEPS; step += 1) {
        this.#step();
        await idle();
        this.#check();
      }
    } finally {
      for (const machine of this.#machines) this.#stop(machine);
    }
    await Promise.all(this.#running.values());
    for (const write of this.#lateWrites) write();
    this.#check();
  }

  #step(): void {
    const chance = this.#chance;
    const machine = chance.pick(this.#machines);
    const links = [...this.#links.values()].filter((link) => link.length > 0);
    const saving = this.#machines.filter(({ saves }) => saves.some((end) => !this.#stalled.has(end)));
    const isStill = links.length + saving.length + this.#due.length === 0;
    const roll = chance.between(0, 200);
    if (isStill && roll % 3 === 0) this.#stalled.clear();
    if (roll % 40 === 0) this.#lateWrites.pop()?.();
    // Crashes matter most while a share is being saved.
    if (roll < (saving.length > 0 ? 12 : 1)) this.#crash(machine);
    else if (roll === 199 || (isStill && roll % 2 === 0 && this.#running.size > 0))
      chance.pick([...this.#running.keys()])?.abort();
    else if (roll > 194 || isStill) this.#ask();
    else if (this.#due.length > 0 && (roll > 130 || links.length === 0))
      this.#due.splice(chance.between(0, this.#due.length), 1)[0]!();
    else if (saving.length > 0 && (roll < 50 || links.length === 0))
      chance.pick(saving).saves.pop()!(
        roll % 8 > 0 ? 'written' : chance.pick(['lost', 'written, but failed'] as const),
      );
    else for (const deliver of chance.pick(links)?.splice(0, chance.between(1, 4)) ?? []) deliver();
  }

  #ask(): void {
    const hasShares = this.#team.disks.size === this.#machines.length;
    if (!hasShares && this.#running.size + this.#due.length > 0) return;
    // A key of which a party has no share is given up.
    if (!hasShares) {
      this.#team.disks.clear();
      this.#durable.clear();
      this.#lateWrites.length = 0;
    }
    // A signing after a refresh needs a setup, which takes as long as 50 refreshes.
    const later = this.#chance.between(0, 16) === 0 ? 'sign' : 'refresh';
    const kind: Kind = hasShares ? later : 'keygen';
    const session = this.#team.newSession();
    for (const machine of kind === 'sign' ? this.#machines.slice(0, 2) : this.#machines)
      this.#due.push(() => this.#call(machine, kind, session));
  }

  #call({ name, party, saves }: Machine, kind: Kind, session: string): void {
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
        if (this.#chance.between(0, 4) === 0) this.#stalled.add(saves.at(-1));
      });
    const signed = (signature: Signature): void => {
      if (this.publicKey) assertValid('P-256', this.publicKey, signature);
      this.seen.signed += 1;
    };
    const refreshed = (): void => {
      this.seen.refreshed += 1;
    };
    const calls = {
      keygen: () => party.keygen({ ...options, curve: 'P-256', parties, threshold: 2, save }).then(() => {}),
      sign: () =>
        party.sign({ ...options, share, digest: DIGEST, signers: parties.slice(0, 2) }).then(signed),
      refresh: () => party.refresh({ ...options, share, save }).then(refreshed),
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
      if (!held.pending) this.publicKey ??= publicKeyOf(held);
    }
    if (!this.publicKey) return;
    const [first, ...others] = team.names.flatMap((name) =>
      [team.saved(name), this.#durable.get(name)].map((share) =>
        share ? sharingsIn(share, name).map(({ shid }) => toHex(shid)) : [],
      ),
    );
    assert.ok(
      first!.some((shid) => others.every((list) => list.includes(shid))),
      'the key is lost',
    );
    this.seen.unconfirmed += Number(first!.length > 1);
  }
}

test('no history of calls, delays, failed saves and crashes loses the key', async (t) => {
  const chance = new Chance(t);
  const before = Secret.live;
  const totals = { refreshed: 0, signed: 0, unconfirmed: 0, crashes: 0 };
  for (let k = 0; k < HISTORIES; k += 1) {
    using team = new Team(['alice', 'bob', 'carol'].slice(0, 2 + (k % 2)));
    const history = new History(chance, team, k % 4 >= 2);
    await history.run();
    for (const what of Object.keys(totals) as (keyof typeof totals)[]) totals[what] += history.seen[what];
    if (history.publicKey) assert.deepEqual(await team.refresh(), history.publicKey);
  }
  assert.equal(Secret.live, before);
  for (const [what, number] of Object.entries(totals)) {
    assert.ok(number > 0, what);
    count(t, `histories of the library, ${what}`, number);
  }
});
