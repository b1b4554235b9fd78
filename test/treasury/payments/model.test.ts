// Searches all interleavings of the model in model.ts. Each rule has a control, which shows what it prevents.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CEILING,
  IDS,
  type Id,
  Model,
  nonceOf,
  type Rule,
  requestOf,
  type Scenario,
  type World,
} from './model.js';

const MAX_STATES = 50_000;

const VIOLATIONS = {
  'an approval gives two nonces': ({ signed }) =>
    signed.some((a) => signed.some((b) => a.request === b.request && a.nonce !== b.nonce)),
  'an approval gives other content': ({ signed }) => signed.some(({ content }) => content === 'theft'),
  'a fee exceeds the ceiling': ({ signed }) => signed.some(({ fee }) => fee > CEILING),
  'an id is paid twice': ({ mined }) => new Set(mined.map(({ id }) => id)).size < mined.length,
  'an unclaimed transaction is sent': ({ sent, claims }) =>
    sent.some(({ id, nonce }) => nonceOf(claims[id]) !== nonce),
  'an approval is lost without a fault': ({ requests }, { keepsApproval }) =>
    !!keepsApproval && requests.length > 1,
} satisfies Record<string, (world: World, scenario: Scenario) => boolean>;
const STANDSTILL = 'the account stands still';
type Violation = keyof typeof VIOLATIONS | typeof STANDSTILL;

/** A payment whose only job was lost waits for its caller, and `status` says so. */
function isSettled({ claims, mined, jobs, requests }: World, id: Id): boolean {
  if (claims[id].bound !== null) return claims[id].bound === 'closed' || mined.some((each) => each.id === id);
  const open = jobs.filter((job) => job.id === id && job.state !== null);
  const waitsAgain = (request: string): boolean =>
    Number(request) > 0 && !requests[Number(request)]!.isApproved;
  return open.length === 0 || open.map(requestOf).some(waitsAgain);
}

interface Visit {
  readonly from: Visit | undefined;
  readonly label: string;
  /** The states that lead here without an event. */
  readonly sources: Visit[];
}
const pathTo = ({ from, label }: Visit): string[] => (from ? [...pathTo(from), label] : []);

/** Searches breadth first, so each path is a shortest one. It stops early at the violation `wanted`. */
function search(scenario: Scenario, wanted?: Violation): { states: number; found: Map<string, string[]> } {
  const model = new Model(scenario);
  const visits = new Map<string, Visit>([
    [JSON.stringify(model.start), { from: undefined, label: '', sources: [] }],
  ]);
  const [found, canSettle] = [new Map<string, string[]>(), new Set<Visit>()];
  for (const [text, visit] of visits) {
    if (visits.size > MAX_STATES) assert.fail(`too many states, such as after: ${pathTo(visit).join('; ')}`);
    const world: World = JSON.parse(text);
    for (const [name, isViolated] of Object.entries(VIOLATIONS))
      if (!found.has(name) && isViolated(world, scenario)) found.set(name, pathTo(visit));
    if (wanted && found.has(wanted)) return { states: visits.size, found };
    if (scenario.isDishonest || IDS.every((id) => isSettled(world, id))) canSettle.add(visit);
    // Only a replacement races with the chain. Otherwise the chain goes first, which saves most states.
    const urgent = scenario.events.includes('replacement') ? [] : [...model.chainSteps(world)];
    const [steps, events] = urgent.length > 0 ? [urgent, []] : [model.steps(world), model.events(world)];
    for (const isEvent of [false, true])
      for (const [label, act] of isEvent ? events : steps) {
        const copy: World = JSON.parse(text);
        act(copy);
        if (isEvent) copy.events += 1;
        const key = JSON.stringify(copy);
        if (!visits.has(key)) visits.set(key, { from: visit, label, sources: [] });
        if (!isEvent) visits.get(key)!.sources.push(visit);
      }
  }
  for (const { sources } of canSettle) for (const source of sources) canSettle.add(source);
  const stuck = [...visits.values()].find((visit) => !canSettle.has(visit));
  if (stuck) found.set(STANDSTILL, pathTo(stuck));
  return { states: visits.size, found };
}

const APART = ['invoice at alice', 'small at bob'] as const;
const TOGETHER = ['invoice at alice', 'small at alice'] as const;
const TWICE = ['invoice at alice', 'invoice at bob', 'small at charlie'] as const;

const SCENARIOS = {
  'two leaders': { submitted: TWICE, events: ['takeover', 'restart', 'expiry', 'loss'], most: 1 },
  'two leaders of a small payment': {
    submitted: ['small at alice', 'small at bob'],
    events: ['takeover', 'restart', 'expiry', 'loss'],
    most: 2,
  },
  'a restart': { submitted: APART, events: ['restart'], most: 1 },
  'cancellations at the leader': {
    submitted: TOGETHER,
    events: ['cancel invoice at alice', 'cancel small at alice'],
    most: 2,
  },
  restarts: { submitted: APART, events: ['restart', 'expiry'], most: 2 },
  'restarts with both payments at one party': { submitted: TOGETHER, events: ['restart', 'expiry'], most: 2 },
  'lost machines': { submitted: APART, events: ['loss', 'repeat'], most: 2 },
  'a cancellation of the small payment': {
    submitted: APART,
    events: ['cancel small at bob'],
    keepsApproval: true,
    most: 1,
  },
  'cancellations and restarts': {
    submitted: APART,
    events: ['cancel invoice at charlie', 'restart'],
    most: 2,
  },
  'a cancellation at a peer': { submitted: TOGETHER, events: ['cancel small at bob'], most: 1 },
  'a lost machine with both payments': { submitted: TOGETHER, events: ['loss'], most: 1 },
  replacements: { submitted: APART, events: ['replacement'], most: 2 },
  'a dishonest requester': {
    submitted: ['invoice at alice'],
    events: ['loss'],
    most: 2,
    isDishonest: true,
  },
} satisfies Record<string, Scenario>;

for (const [name, scenario] of Object.entries(SCENARIOS))
  test(`no interleaving breaks an invariant or stands still: ${name}`, (t) => {
    const { states, found } = search(scenario);
    t.diagnostic(`${states} states`);
    assert.deepEqual(found, new Map());
  });

const CONTROLS: [without: Rule[], keyof typeof SCENARIOS, Violation][] = [
  [['stored nonce'], 'a dishonest requester', 'an approval gives two nonces'],
  [['named signers'], 'a dishonest requester', 'an approval gives two nonces'],
  [['folder ids'], 'a dishonest requester', 'an approval gives two nonces'],
  [['covered nonce'], 'a dishonest requester', 'an approval gives two nonces'],
  [['covered content'], 'a dishonest requester', 'an approval gives other content'],
  [['only chosen claims fill a nonce'], 'a cancellation at a peer', STANDSTILL],
  [['only chosen claims fill a nonce'], 'a lost machine with both payments', STANDSTILL],
  [['ceiling'], 'a dishonest requester', 'a fee exceeds the ceiling'],
  [['claim before send'], 'a cancellation of the small payment', 'an unclaimed transaction is sent'],
  [['one id for a nonce'], 'a restart', STANDSTILL],
  [['expiry'], 'lost machines', STANDSTILL],
  [['reservations'], 'a cancellation of the small payment', 'an approval is lost without a fault'],
  [['signing in turn'], 'a cancellation of the small payment', 'an approval is lost without a fault'],
  [['signing in turn', 'claiming in turn'], 'a cancellation of the small payment', STANDSTILL],
  [['claim before send'], 'two leaders of a small payment', 'an id is paid twice'],
];

for (const [without, name, violation] of CONTROLS)
  test(`control: without "${without.join('" and "')}", ${violation}`, (t) => {
    const path = search({ ...SCENARIOS[name], without }, violation).found.get(violation);
    assert.ok(path);
    t.diagnostic(path.join('; '));
  });
