// A small model of concurrent payments. It runs the real limits of each party, and searches the orders in
// which sessions begin, messages arrive and gates are passed. In each order the limit must hold, no signer
// may pass its gate before all have allowed the session, and every session must end.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { SILENT_MILLIS } from '#src/signer/daemon/limits/limit-exchange.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { LimitParty, type Payment, type Posted } from '../../../support/daemons/limit-parties.js';
import { either } from '../../../support/torture.js';

const LIMIT = 10;

/** `joined` stands for the first message of a signing session, and `left` for its abort. */
type Frame = Posted | { readonly subject: 'joined' | 'left'; readonly body: string };
type Input =
  | { readonly is: 'begin' | 'pass'; readonly id: string }
  | { readonly is: 'link' | 'lose'; readonly peer: string }
  | { readonly is: 'frame'; readonly from: string; readonly frame: Frame }
  | { readonly is: 'restart' | 'timeout' | 'flush' };
type Output = readonly [to: string, frame: Frame];

/** `refused` and `allowed` are verdicts that the party has sent. `ready` means that its gate is open. */
type Phase = 'new' | 'asking' | 'refused' | 'allowed' | 'ready' | 'signed' | 'failed';
type Phases = Readonly<Record<string, Phase>>;
const hasEnded = (phase: Phase): boolean => phase === 'signed' || phase === 'failed';

const stores = new Map([...'abcd'].map((name) => [name, Keystore.inMemory(name)]));

/** One party with its sessions. */
class Signer {
  readonly phases: Record<string, Phase> = {};
  readonly party: LimitParty;
  readonly #payments: readonly Payment[];
  readonly #joined = new Set<string>();
  /** The latest message from and to each peer. */
  readonly #latest: Record<string, unknown> = {};

  constructor(self: string, parties: readonly string[], payments: readonly Payment[]) {
    this.party = new LimitParty(self, parties, stores.get(self));
    this.#payments = payments.filter(({ signers }) => signers.includes(self));
    for (const { id } of this.#payments) this.phases[id] = 'new';
  }

  /** Identifies the party's state. Each message has its sender's whole state, so the latest ones suffice. */
  get key(): string {
    const { exchange, spending } = this.party.limits;
    const reports = exchange.reports.map(({ party, number }) => [party, number]).sort();
    const known = [reports, spending.stored, Object.entries(this.#latest).sort()];
    return JSON.stringify([this.phases, [...this.#joined].sort(), known]);
  }

  take(input: Input): Output[] {
    const { party, phases } = this;
    const frames: Output[] = [];
    const tell = ({ id, signers }: Payment, subject: 'joined' | 'left'): void => {
      for (const to of signers) if (to !== party.self) frames.push([to, { subject, body: id }]);
    };
    const fail = (payment: Payment): void => {
      if (hasEnded(phases[payment.id]!)) return;
      party.close(payment);
      phases[payment.id] = 'failed';
      tell(payment, 'left');
    };
    const paymentOf = (id: string): Payment => this.#payments.find((each) => each.id === id)!;
    if (input.is === 'begin') {
      phases[input.id] = 'asking';
      if (party.open(paymentOf(input.id))) tell(paymentOf(input.id), 'joined');
      else fail(paymentOf(input.id));
    } else if (input.is === 'pass') {
      party.count(paymentOf(input.id));
      phases[input.id] = 'signed';
    } else if (input.is === 'link') party.limits.linkUp(input.peer);
    else if (input.is === 'lose')
      this.#payments.filter((each) => each.signers.includes(input.peer)).map(fail);
    else if (input.is === 'timeout') party.clock.pass(SILENT_MILLIS);
    else if (input.is === 'flush') party.clock.flush();
    else if (input.is === 'frame') {
      const { from, frame } = input;
      if (frame.subject === 'joined') this.#joined.add(`${frame.body} ${from}`);
      else if (frame.subject === 'left') fail(paymentOf(frame.body));
      else party.receive(from, frame as Posted);
      if (frame.subject === 'limits') this.#latest[`from ${from}`] = { ...frame.body, report: null };
    } else {
      party.restart();
      for (const payment of this.#payments) fail(payment);
    }
    const posted = party.outbox.splice(0).map(({ to, ...frame }): Output => [to, frame]);
    for (const [to, { subject, body }] of posted) {
      if (subject !== 'limits') continue;
      this.#latest[`to ${to}`] = { ...body, report: null };
      for (const { id, state } of body.sessions) if (phases[id] === 'asking') phases[id] = state;
    }
    for (const payment of this.#payments) {
      const { id, signers } = payment;
      const isAtGate = signers.every((each) => each === party.self || this.#joined.has(`${id} ${each}`));
      if (phases[id] === 'new' || hasEnded(phases[id]!) || !isAtGate) continue;
      const gate = party.gate(payment);
      if (gate === 'refuses') fail(payment);
      if (gate !== 'passes') continue;
      assert.notEqual(phases[id], 'asking', 'a signer passes before its own verdict');
      phases[id] = 'ready';
    }
    return [...posted, ...frames];
  }
}

/** Asserts what must hold at every moment. Returns the payments that all their signers have signed. */
function check(payments: readonly Payment[], phasesAt: (party: string) => Phases): Payment[] {
  const phasesOf = ({ id, signers }: Payment): Phase[] => signers.map((party) => phasesAt(party)[id]!);
  for (const phases of payments.map(phasesOf))
    if (phases.includes('ready') || phases.includes('signed'))
      assert.ok(
        !phases.some((phase) => ['new', 'asking', 'refused'].includes(phase)),
        'a gate opens before all have allowed',
      );
  const signed = payments.filter((each) => phasesOf(each).every((phase) => phase === 'signed'));
  assert.ok(signed.reduce((sum, { amount }) => sum + amount, 0) <= LIMIT, 'the limit is exceeded');
  return signed;
}

const movesOf = (phases: Phases): Input[] =>
  Object.entries(phases).flatMap(([id, phase]): Input[] =>
    phase === 'new' ? [{ is: 'begin', id }] : phase === 'ready' ? [{ is: 'pass', id }] : [],
  );

const paymentsOf = (quorums: string, amount: number): Payment[] =>
  quorums.split(' ').map((signers, at) => ({ id: `p${at}`, signers: [...signers], amount }));

/** A state of one party, with inputs that lead to it, and the results of the inputs that were tried in it. */
interface Local {
  readonly number: number;
  readonly phases: Phases;
  readonly inputs: readonly Input[];
  readonly next: Map<string | number, { readonly local: Local; readonly sent: readonly Sent[] }>;
}
interface Sent {
  readonly number: number;
  readonly to: string;
  readonly input: Input;
}

/** The state of each party, and the frames that are under way on each connection. */
interface World {
  readonly locals: Readonly<Record<string, Local>>;
  readonly wires: Readonly<Record<string, readonly Sent[]>>;
}

/**
 * Searches all orders of events, and returns the sets of payments that end up signed. A party's state cannot
 * be copied, so it is rebuilt from its inputs, once for each pair of a state and an input. The connections in
 * `fastWires` have no delay.
 */
function search(parties: readonly string[], payments: readonly Payment[], fastWires: string): string[] {
  const [locals, numbers] = [new Map<string, Local>(), new Map<string, number>()];
  const localOf = (signer: Signer, inputs: readonly Input[]): Local => {
    const { key, phases } = signer;
    if (!locals.has(key)) locals.set(key, { number: locals.size, phases, inputs, next: new Map() });
    return locals.get(key)!;
  };
  const step = (world: World, self: string, input: Input, name: string | number): World => {
    const before = world.locals[self]!;
    if (!before.next.has(name)) {
      const signer = new Signer(self, parties, payments);
      for (const each of before.inputs) signer.take(each);
      const sent = signer.take(input).map(([to, frame]): Sent => {
        const text = JSON.stringify([self, frame]);
        if (!numbers.has(text)) numbers.set(text, numbers.size);
        return { number: numbers.get(text)!, to, input: { is: 'frame', from: self, frame } };
      });
      before.next.set(name, { local: localOf(signer, [...before.inputs, input]), sent });
    }
    const { local, sent } = before.next.get(name)!;
    const wires = { ...world.wires };
    for (const each of sent) wires[self + each.to] = [...(wires[self + each.to] ?? []), each];
    return { locals: { ...world.locals, [self]: local }, wires };
  };
  const deliver = ({ locals, wires }: World, wire: string): World => {
    const [{ to, input, number }, ...rest] = wires[wire] as [Sent];
    return step({ locals, wires: { ...wires, [wire]: rest } }, to, input, number);
  };
  const busyWires = ({ wires }: World): string[] => Object.keys(wires).filter((wire) => wires[wire]!.length);
  const successorsOf = (world: World): (() => World)[] => [
    ...busyWires(world).map((wire) => () => deliver(world, wire)),
    ...parties.flatMap((self) =>
      movesOf(world.locals[self]!.phases).map((move) => () => step(world, self, move, JSON.stringify(move))),
    ),
  ];
  // Two kinds of frame are delivered at once, because a delay could only hold back what the search delays
  // anyway: `joined`, and anything for a party that has no session left.
  const hurried = (world: World): World => {
    const wire = busyWires(world).find((each) => {
      const [{ to, input }] = world.wires[each] as [Sent];
      const isJoined = input.is === 'frame' && input.frame.subject === 'joined';
      return isJoined || fastWires.includes(each) || Object.values(world.locals[to]!.phases).every(hasEnded);
    });
    return wire === undefined ? world : hurried(deliver(world, wire));
  };

  const fresh = (self: string) => [self, localOf(new Signer(self, parties, payments), [])] as const;
  let start: World = { locals: Object.fromEntries(parties.map(fresh)), wires: {} };
  for (const self of parties)
    for (const peer of parties) if (peer !== self) start = step(start, self, { is: 'link', peer }, peer);
  while (busyWires(start).length > 0) start = deliver(start, busyWires(start)[0]!);

  const [seen, outcomes, open] = [new Set<string>(), new Set<string>(), [start]];
  for (let world = open.pop(); world !== undefined; world = open.pop()) {
    const { locals: states, wires } = world;
    const frames = Object.values(wires).map((wire) => wire.map(({ number }) => number).join());
    const key = `${parties.map((self) => states[self]!.number)} ${frames.join(' ')}`;
    if (seen.has(key)) continue;
    seen.add(key);
    const signed = check(payments, (party) => states[party]!.phases);
    const phases = parties.flatMap((self) => Object.values(states[self]!.phases));
    const successors = successorsOf(world);
    if (successors.length === 0) {
      assert.ok(phases.every(hasEnded), 'a session hangs');
      outcomes.add(signed.map(({ id }) => id).join());
    }
    // Once a session is refused, the other one fits. One order then suffices to see both end.
    const isSettled = phases.includes('refused') || phases.includes('failed');
    for (const next of isSettled ? successors.slice(0, 1) : successors) open.push(hurried(next()));
  }
  return [...outcomes].filter((ids) => ids !== '').sort();
}

for (const [parties, quorums, fastWires] of [
  ['abc', 'ab ab', ''],
  ['abc', 'ab ac', ''],
  ['abcd', 'ab cd', either('ab ba cd dc bc cb da ad', 'ab ba cd dc')],
] as const)
  test(`in every order, at most one of two large payments is signed: ${quorums} of ${parties}`, () =>
    assert.deepEqual(search([...parties], paymentsOf(quorums, 6), fastWires), ['p0', 'p1']));

/**
 * Runs the payments in a random order, and returns how many are signed. With `hasFaults`, parties restart,
 * and one that signs nothing may fall silent. If any two quorums share a party, timers fire at any moment.
 */
async function run(
  parties: readonly string[],
  payments: readonly Payment[],
  seed: number,
  hasFaults: boolean,
) {
  const choices = await fc.sample(fc.noBias(fc.nat(9_999)), { seed, numRuns: 200 });
  let turn = 0;
  const choose = (count: number): number => (choices[turn % 200]! + Math.floor(turn++ / 200)) % count;
  const signers = new Map(parties.map((self) => [self, new Signer(self, parties, payments)]));
  const wires = new Map(parties.flatMap((from) => parties.map((to) => [from + to, [] as Frame[]])));
  const take = (self: string, input: Input): void => {
    for (const [to, frame] of signers.get(self)!.take(input)) wires.get(self + to)!.push(frame);
  };
  const link = (self: string): void => {
    for (const peer of signers.get(self)!.party.peers) {
      take(self, { is: 'link', peer });
      take(peer, { is: 'link', peer: self });
    }
  };
  const bystander = parties.find((party) => payments.every((each) => !each.signers.includes(party)));
  let mute: string | undefined;
  const deliveries = (): (() => void)[] =>
    [...wires]
      .filter(([wire, frames]) => frames.length > 0 && wire[0] !== mute)
      .map(
        ([wire, frames]) =>
          () =>
            take(wire[1]!, { is: 'frame', from: wire[0]!, frame: frames.shift()! }),
      );
  const moves = (): (() => void)[] =>
    [...signers].flatMap(([self, { phases }]) => movesOf(phases).map((move) => () => take(self, move)));
  const fault = (self: string, kind: number): void => {
    if (kind === 0) {
      for (const [wire, frames] of wires) if (wire.includes(self)) frames.length = 0;
      take(self, { is: 'restart' });
      for (const peer of parties) if (peer !== self) take(peer, { is: 'lose', peer: self });
      link(self);
    } else if (kind === 1) mute = bystander;
    else if (kind === 2) take(self, { is: 'flush' });
    else if (parties.length === 3) take(self, { is: 'timeout' });
  };
  const phasesAt = (party: string): Phases => signers.get(party)!.phases;

  for (const self of parties) link(self);
  while (deliveries().length > 0) deliveries()[0]!();
  for (let isLate = false; ;) {
    // Sessions that all begin at once would nearly always refuse each other.
    const events = deliveries().length > 0 && choose(3 + (seed % 9)) > 0 ? deliveries() : moves();
    if (hasFaults && turn < 400 && choose(25) === 0) fault(parties[choose(parties.length)]!, choose(5));
    else if (events.length > 0) events[choose(events.length)]!();
    else if (deliveries().length + moves().length === 0) {
      if (isLate) break;
      for (const self of parties) take(self, { is: hasFaults ? 'timeout' : 'flush' });
      isLate = true;
      continue;
    } else continue;
    isLate = false;
    check(payments, phasesAt);
  }
  assert.ok(
    parties.every((party) => Object.values(phasesAt(party)).every(hasEnded)),
    `a session hangs with seed ${seed}`,
  );
  const signed = check(payments, phasesAt);
  for (const { party } of hasFaults ? [] : signers.values())
    assert.equal(party.used, signed.length * payments[0]!.amount, 'a total is not exact');
  return signed.length;
}

const SEEDS = Array.from({ length: either(50, 3_000) }, (_, at) => at + 1);

for (const [parties, quorums] of [
  ['abc', 'ab bc ac'],
  ['abc', 'ab ab ab'],
  ['abcd', 'ab cd ac'],
  ['abcd', 'ab bc ac'],
  ['abcd', 'abc bcd abd'],
] as const) {
  const mostOf = async (hasFaults: boolean): Promise<number> =>
    Math.max(
      ...(await Promise.all(SEEDS.map((seed) => run([...parties], paymentsOf(quorums, 4), seed, hasFaults)))),
    );
  test(`in random orders, at most two of three payments are signed: ${quorums} of ${parties}`, async () =>
    assert.equal(await mostOf(false), 2));
  test(`the limit holds with restarts and silent parties: ${quorums} of ${parties}`, async () =>
    assert.ok((await mostOf(true)) > 0));
}

test('concurrent payments that fit together are all signed', async () => {
  for (const seed of SEEDS)
    assert.equal(await run([...'abcd'], paymentsOf('ab ac cd ab', 2.5), seed, false), 4);
});
