// Random histories of a server with one party object, whose users all choose the same session ids. Calls are
// declined, damaged and garbled, and sends fail or hang. Every undisturbed call must succeed, and each user
// must receive the same as from a server that the others leave alone. The seed determines all events.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import type { Frame } from '#src/mpc/protocol/session/frames.js';
import { idle } from '../support/protocol/library.js';
import { codeOf, type Kind, SERVER, Server } from '../support/protocol/library-server.js';
import { Chance, count, either } from '../support/torture.js';

const HISTORIES = either(2, 100);
const USERS = ['ann', 'ben', 'tom', 'zoe'];
const FAULTS = ['uncalled', 'declined', 'damaged', 'aborted', 'garbage', 'send fails', 'send hangs'] as const;

interface Step {
  readonly kind: Kind;
  readonly fault: (typeof FAULTS)[number] | undefined;
  /** The order in which the two parties call. */
  readonly order: readonly string[];
  /** The number of deliveries before the fault. */
  readonly delay: number;
}

function planOf(chance: Chance, user: string): Step[] {
  // Only one user signs, because a setup takes as long as 50 refreshes.
  const kinds: Kind[] = ['keygen', 'refresh', 'refresh', user === 'ann' ? 'sign' : 'refresh', 'refresh'];
  return kinds.map((kind, k) => ({
    kind,
    fault: k > 0 && chance.between(0, 3) > 0 ? chance.pick(FAULTS) : undefined,
    order: chance.shuffle([user, SERVER]),
    delay: chance.between(0, 2),
  }));
}

interface Link {
  readonly underWay: (() => void)[];
  send?: (() => Promise<never>) | undefined;
}

/** Makes one user's calls, and notes how they end. Other users can act at each `yield`. */
function* act(server: Server, user: string, plan: readonly Step[], link: Link, seen: unknown[]) {
  let mayBeBarred = false;
  for (const [k, { kind, fault, order, delay }] of plan.entries()) {
    const [atUser, atServer] = [new AbortController(), new AbortController()];
    const codes: Record<string, string> = {};
    const deliver = (): void => {
      for (const each of link.underWay.splice(0)) each();
    };
    if (fault === 'declined') atServer.abort();
    for (const self of order) {
      if (self === SERVER && fault === 'uncalled') continue;
      const { signal } = self === SERVER ? atServer : atUser;
      const share = self === SERVER && fault === 'damaged' ? { share: Uint8Array.of(1) } : {};
      const call = server.call(self, kind, user, `call-${k}`, { signal, timeout: 600_000, ...share });
      void codeOf(call).then((code) => (codes[self] = code));
      yield;
      deliver();
      yield;
    }
    let endSend = (): void => {};
    for (let turn = 0; turn <= delay || link.underWay.length > 0; turn += 1) {
      if (turn === delay && fault === 'aborted') atServer.abort();
      if (turn === delay && fault === 'garbage') server.inject(user, Uint8Array.of(1));
      if (turn === delay && fault === 'send fails') link.send = () => Promise.reject(new Error('closed'));
      if (turn === delay && fault === 'send hangs')
        link.send = () => new Promise((_, reject) => (endSend = () => reject(new Error('closed'))));
      deliver();
      yield;
    }
    const isBarred = mayBeBarred && kind === 'sign' && codes[SERVER] === 'PROTOCOL';
    if (!fault && !isBarred)
      assert.deepEqual(codes, { [user]: 'ok', [SERVER]: 'ok' }, `${kind} ${k} of ${user}`);
    // A peer that breaks the protocol while a setup is in use gets no further signature.
    mayBeBarred ||= kind === 'sign' && fault === 'garbage';
    link.send = undefined;
    for (const end of [() => atUser.abort(), () => atServer.abort(), endSend, deliver]) {
      end();
      yield;
    }
    seen.push(codes, server.takeSent(user).map(withoutRandomness));
  }
}

function withoutRandomness(frame: Frame): unknown {
  if (frame.kind === 'hello') return [frame.operation, frame.descriptor.call, frame.descriptor.parties];
  if (frame.kind === 'round') return [frame.operation, frame.step, frame.round];
  return frame;
}

/** Runs the plans in a random interleaving, and returns what each user has seen. */
async function run(chance: Chance, plans: readonly (readonly [string, Step[]])[]): Promise<unknown[][]> {
  using server = new Server();
  // A party object that has met only one peer tells it of a damaged share.
  server.inject('stranger', Uint8Array.of(1));
  for (const [user] of plans) server.at(user);
  const links = new Map<string, Link>(plans.map(([user]) => [user, { underWay: [] }]));
  server.pass = (from, to, deliver) => {
    const link = links.get(from === SERVER ? to : from)!;
    return from === SERVER && link.send ? link.send() : link.underWay.push(deliver);
  };
  const seen = plans.map((): unknown[] => []);
  const active = new Set(plans.map(([user, plan], k) => act(server, user, plan, links.get(user)!, seen[k]!)));
  while (active.size > 0) {
    const user = chance.pick([...active]);
    if (user.next().done) active.delete(user);
    await idle();
  }
  return seen;
}

test('what a user receives does not depend on the other users', async (t) => {
  const chance = new Chance(t);
  const before = Secret.live;
  for (let k = 0; k < HISTORIES; k += 1) {
    const plans = USERS.map((user) => [user, planOf(chance, user)] as const);
    const together = await run(chance, plans);
    for (const [at, plan] of plans.entries()) assert.deepEqual([together[at]], await run(chance, [plan]));
  }
  assert.equal(Secret.live, before);
  count(t, 'histories of a server with many users', HISTORIES);
});
