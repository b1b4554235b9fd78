// Random histories of `ecdsa-mpc/protocol`. Parties start, abort and overlap their calls, messages and saves
// take any time, saves fail, and parties crash. The saved shares must always have a sharing in common, no
// honest party may be blamed, and every call must end. The seed determines the order of all events.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret, toHex } from '#src/core/bytes.js';
import {
  createParty,
  type Key,
  type MpcError,
  type Party,
  type Signature,
} from '#src/library/protocol/protocol.js';
import { assertValid, DIGEST, idle, sharingsIn, Team } from '../support/protocol/library.js';
import { Chance, count, either } from '../support/torture.js';

const HISTORIES = Number(process.env.LIBRARY_HISTORIES ?? either(12, 300));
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
  readonly #publicKey: Uint8Array;
  readonly #machines: readonly Machine[];
  /** The messages on their way, for each sender and receiver. */
  readonly #links = new Map<string, (() => void)[]>();
  /** The calls that a party is still to make. */
  readonly #due: (() => void)[] = [];
  readonly #running = new Map<AbortController, Promise<void>>();
  readonly #faults: unknown[] = [];

  constructor(chance: Chance, team: Team, publicKey: Uint8Array) {
    this.#chance = chance;
    this.#team = team;
    this.#publicKey = publicKey;
    this.#machines = team.names.map((name) => this.#boot({ name, saves: [] } as unknown as Machine));
  }

  async run(): Promise<void> {
    for (let step = 0; step < STEPS; step += 1) {
      this.#step();
      await idle();
      this.#check();
    }
    for (const machine of this.#machines) this.#stop(machine);
    await Promise.all(this.#running.values());
    this.#check();
  }

  #step(): void {
    const chance = this.#chance;
    const machine = chance.pick(this.#machines);
    const links = [...this.#links.values()].filter((link) => link.length > 0);
    const saving = this.#machines.filter(({ saves }) => saves.length > 0);
    const isStill = links.length + saving.length + this.#due.length === 0;
    const roll = chance.between(0, 200);
    // Crashes matter most while a share is being saved.
    if (roll < (saving.length > 0 ? 12 : 1)) this.#crash(machine);
    else if (roll === 199 || (isStill && roll % 2 === 0 && this.#running.size > 0))
      chance.pick([...this.#running.keys()])?.abort();
    else if (roll > 194 || isStill) this.#ask(chance.between(0, 5) === 0 ? 'sign' : 'refresh');
    else if (this.#due.length > 0 && (roll > 130 || links.length === 0))
      this.#due.splice(chance.between(0, this.#due.length), 1)[0]!();
    else if (saving.length > 0 && (roll < 50 || links.length === 0))
      chance.pick(saving).saves.shift()!(
        roll % 8 > 0 ? 'written' : chance.pick(['lost', 'written, but failed'] as const),
      );
    else for (const deliver of chance.pick(links)?.splice(0, chance.between(1, 4)) ?? []) deliver();
  }

  #ask(kind: 'sign' | 'refresh'): void {
    const session = this.#team.newSession();
    for (const machine of kind === 'sign' ? this.#machines.slice(0, 2) : this.#machines)
      this.#due.push(() => this.#call(machine, kind, session));
  }

  #call({ name, party, saves }: Machine, kind: 'sign' | 'refresh', session: string): void {
    const controller = new AbortController();
    const options = { session, signal: controller.signal, share: this.#team.saved(name), timeout: 600_000 };
    const save = (share: Uint8Array) =>
      new Promise<void>((resolve, reject) =>
        saves.push((outcome) => {
          if (outcome !== 'lost') this.#team.disks.set(name, share);
          if (outcome === 'written') resolve();
          else reject(new Error('the disk has failed'));
        }),
      );
    const signed = (signature: Signature): void => {
      assertValid('P-256', this.#publicKey, signature);
      this.seen.signed += 1;
    };
    const refreshed = ({ publicKey }: Key): void => {
      assert.deepEqual(publicKey, this.#publicKey);
      this.seen.refreshed += 1;
    };
    const call =
      kind === 'sign'
        ? party.sign({ ...options, digest: DIGEST, signers: this.#team.names.slice(0, 2) }).then(signed)
        : party.refresh({ ...options, save }).then(refreshed);
    const ended = call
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

  #lastChecked = '';

  #check(): void {
    assert.deepEqual(this.#faults, []);
    const team = this.#team;
    const disks = team.names.map((name) => toHex(team.saved(name).subarray(-16))).join();
    if (disks === this.#lastChecked) return;
    this.#lastChecked = disks;
    const [first, ...others] = team.names.map((name) =>
      sharingsIn(team.saved(name), name).map(({ shid }) => toHex(shid)),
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
    const publicKey = await team.keygen('P-256', 2);
    const history = new History(chance, team, publicKey);
    await history.run();
    for (const what of Object.keys(totals) as (keyof typeof totals)[]) totals[what] += history.seen[what];
    assert.deepEqual(await team.refresh(), publicKey);
  }
  assert.equal(Secret.live, before);
  for (const [what, number] of Object.entries(totals)) {
    assert.ok(number > 0, what);
    count(t, `histories of the library, ${what}`, number);
  }
});
