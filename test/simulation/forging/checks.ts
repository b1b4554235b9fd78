/** Checks that the honest parties still control the key after the dishonest party has left. */

import { bytesToBigint } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { formatPolicy } from '#src/mpc/crypto/access/policy.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import { deriveKey } from '#src/mpc/crypto/curve/derivation.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import type { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { isEcdsa } from '#src/mpc/crypto/curve/names.js';
import { targetOf } from '#src/mpc/crypto/schnorr/target.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import type { KeyAttributes } from '#src/policy/key-attributes.js';
import { inForce } from '#src/signer/party/sharings.js';
import type { Machine } from '../machine.js';
import type { Result } from '../simulate.js';
import { isSchnorrSignature } from '../stand-ins.js';
import { type Asked, beginningOf, History } from './history.js';
import type { OperationName, Plan } from './plan.js';

/** Runs a plan and all checks. The same plan always gives the same result. */
export async function simulate(plan: Plan, { told = false } = {}): Promise<Result> {
  const history = new History(plan, await beginningOf(plan), told);
  const { world } = history;
  const { curve, parties, policy, liar, isOld } = plan;
  world.log(
    'plan',
    `${liar} lies, among ${parties}, about ${isOld ? 'an old' : 'a'} key of ${formatPolicy(policy)} on ${curve}`,
  );
  await history.play();
  // Take only the first problem with the key, because later problems would be its consequences.
  const { value: fault } = await faultsOfKey(history).next();
  const faults = [...history.faults, ...bugs(history), ...(fault === undefined ? [] : [fault])];
  if (faults.length === 0) faults.push(...history.unrecorded.slice(0, 1));
  for (const machine of history.machines.values()) machine.kill();
  await world.run();
  return { faults, history: world.history ?? [], lies: history.liar.lies };
}

function* bugs({ honest }: History): Iterable<string> {
  for (const { self, disk } of honest)
    for (const event of disk.log)
      if (event.event === 'failed' && event.code === 'BUG') yield `${self} records a bug: ${event.reason}`;
}

const signsBytes = ({ state, kinds }: Pick<KeyAttributes, 'state' | 'kinds'>): boolean =>
  state === 'enabled' && kinds.includes('bytes');

const whyNot = ({ error }: Asked): string => error?.message ?? 'the request never ends';

async function* faultsOfKey(history: History): AsyncGenerator<string, undefined> {
  const { honest, plan, first, world } = history;
  const holders = honest.filter(({ self }) => first.parties.includes(self));
  for (const machine of honest) world.log(machine.self, () => `holds ${stateOf(history, machine)}`);

  for (const machine of holders)
    if (!history.keyAt(machine)?.sharings.length) yield `${machine.self} has lost its share`;
  yield* otherChainCodes(history);

  // The honest parties must be able to sign right away, unless they have approved key attributes that forbid
  // signing.
  const barred = holders.filter((machine) => !signsBytes(history.keyAt(machine)!.terms));
  for (const { self } of barred)
    if (!hasApprovedABar(history, self)) yield `${self} has terms that it has not approved`;
  if (barred.length === 0) yield* signs(history, world.dice.pick(holders), 'without the liar');

  // One honest holder must be able to remove the dishonest party. Afterwards, no honest party may keep a
  // share of a sharing that includes the dishonest party.
  const othersAt = (machine: Machine) =>
    inForce(history.keyAt(machine)!).sharing.parties.filter((name) => name !== plan.liar);
  const removal = (machine: Machine) => ({
    lost: [plan.liar],
    policy: { threshold: 2, of: othersAt(machine) },
  });
  yield* isDone(history, holders, 'the liar cannot be removed', 'reshare', removal);
  for (const machine of honest)
    for (const { sharing } of history.keyAt(machine)?.sharings ?? [])
      if (sharing.parties.includes(plan.liar))
        yield `${machine.self} keeps a share of epoch ${sharing.epoch} that fits one of the removed liar`;

  // The honest parties must have full control of the key. The attribute change is tried at each party,
  // because a party with outdated attributes tells its user to ask at another party.
  const owners = honest.filter(({ self }) => othersAt(holders[0]!).includes(self));
  const attributes = () => ({ name: 'ours', state: 'enabled', kinds: ['bytes'] });
  yield* isDone(history, owners, 'the terms cannot be changed', 'terms', attributes);
  yield* isDone(history, [world.dice.pick(owners)], 'the key cannot be refreshed', 'refresh', () => ({}));
  if (owners.length < honest.length) {
    const all = () => ({ policy: { threshold: 2, of: honest.map(({ self }) => self) } });
    yield* isDone(history, [world.dice.pick(owners)], 'no party can be added', 'reshare', all);
  }
  yield* otherChainCodes(history);
  yield* signs(history, world.dice.pick(honest), 'after the removal');
}

/**
 * Requests the operation at one machine after another until it succeeds. If it succeeds nowhere, yields
 * `fault` with the error of each machine.
 */
async function* isDone(
  history: History,
  machines: readonly Machine[],
  fault: string,
  operation: OperationName,
  paramsAt: (machine: Machine) => object,
): AsyncIterable<string> {
  const key = printId(history.first.keyId);
  const refusals: string[] = [];
  for (const machine of machines) {
    const asked = await history.carryOut(machine.self, operation, { key, ...paramsAt(machine) });
    if (asked.outcome !== undefined) return;
    refusals.push(`at ${machine.self}: ${whyNot(asked)}`);
  }
  yield `${fault}: ${refusals.join('; ')}`;
}

const hasApprovedABar = ({ approved }: History, self: PartyName): boolean =>
  approved
    .get(self)!
    .some(
      (request) => request.operation === 'delete' || (request.operation === 'terms' && !signsBytes(request)),
    );

/**
 * Checks that the key's chain code has not changed. A key from version 0.1.0 gets a chain code with its first
 * new sharing, but no key may ever get a second chain code.
 */
function* otherChainCodes(history: History): Iterable<string> {
  history.noteChainCodes();
  if (history.chainCodes.length > 1) yield 'the chain code has changed, and with it all derived keys';
}

/**
 * Checks that the honest parties can sign with a derived key, or with the key itself if it has no chain code
 * yet.
 */
async function* signs(history: History, { self }: Machine, when: string): AsyncIterable<string> {
  const { keyId, publicKey } = history.first;
  const [chainCode] = history.chainCodes;
  const message = history.world.dice.bytes(8);
  const items = [{ message, path: chainCode && '0/5' }];
  const asked = await history.carryOut(self, 'sign', { key: printId(keyId), items });
  const signature = asked.outcome?.signatures?.[0];
  if (signature === undefined) {
    yield `${self} cannot sign ${when}: ${whyNot(asked)}`;
    return;
  }
  const key = chainCode ? deriveKey({ publicKey, chainCode }, [0, 5]).publicKey : publicKey;
  if (!isSigned(key, message, signature)) yield `${self} signs under another key ${when}`;
}

function isSigned(key: Point, message: Uint8Array, { r, s, compact }: Signature): boolean {
  const { curve, x } = key;
  const digest = messageDigest(message);
  if (!isEcdsa(curve.name))
    return isSchnorrSignature(compact, curve.name === 'Ed25519' ? message : digest, targetOf(key).K);
  // In the simulated group, the x-coordinate of k·G is k. So s·k = m + r·x, where k is r or −r.
  const sum = curve.mod(bytesToBigint(digest) + r * x);
  return [r, -r].some((k) => curve.mod(s * k) === sum);
}

function stateOf(history: History, machine: Machine): string {
  const key = history.keyAt(machine);
  if (key === undefined) return 'nothing';
  const epochs = key.sharings.map(({ sharing, confirmed }) => `${sharing.epoch}${confirmed ? '' : '?'}`);
  return `epochs ${epochs.join(' ')}, terms ${JSON.stringify(key.terms)}`;
}
