// Tests approvers' sessions at the consoles of real daemons: how many can be open, and which events end them.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import type { ConsoleState } from '#src/endpoints/console/state.js';
import { Authenticator } from '../../support/approvals/approvals.js';
import { Team } from '../../support/approvals/team.js';
import { PAYEE } from '../../support/corpus/ethereum.js';
import { until } from '../../support/until.js';

let team: Team;
before(async () => {
  team = await Team.start();
});

const newsOf = async (session: string) =>
  (await (await team.call('bob', '/state?seen=0', session)).json()) as {
    change: number;
    state: ConsoleState;
  };

const statusOf = async (session: string): Promise<number> =>
  (await team.call('bob', '/history-page', session)).status;

/**
 * Polls the state like an open window while `act` runs, until the session's approver is no longer active.
 * Returns the HTTP status of the last poll.
 */
async function endOfPolling(session: string, act: () => Promise<unknown>): Promise<number> {
  const follow = async (seen: number): Promise<number> => {
    const answer = await team.call('bob', `/state?seen=${seen}`, session);
    const { change, state } = (await answer.json()) as { change: number; state?: ConsoleState };
    const isKnown = state?.approvals.people.some(
      ({ name, suspended }) => name === state.person && !suspended,
    );
    return isKnown ? follow(change) : answer.status;
  };
  const [status] = await Promise.all([follow((await newsOf(session)).change), act()]);
  return status;
}

test('200 approvers are signed in at once, and each sees how many requests wait for them', async () => {
  const names = [...team.people.keys()];
  const sessions: string[] = [];
  for (const name of names) sessions.push(await team.session('bob', name));
  const ended = team.pay(5n, PAYEE);
  await until(async () => (await newsOf(sessions[0]!)).state.waitingForMe === 1, 'the payment waits for ann');
  const all = await Promise.all(sessions.map(newsOf));
  assert.deepEqual(
    all.map(({ state }) => [state.person, state.waiting, state.waitingForMe]),
    names.map((name, at) => [name, 1, at < 2 ? 1 : 0]),
  );
  await team.daemons.call('bob', 'reject', { from: 'alice' });
  await ended;
});

test('a suspension ends a session, even during a long poll', async () => {
  const [waiting, other] = [await team.session('bob', 'person1'), await team.session('bob', 'ann')];
  const suspend = () => team.daemons.call('alice', 'suspend', { person: 'person1', on: true });
  assert.equal(await endOfPolling(waiting, suspend), 403);
  assert.equal(await statusOf(other), 200);
});

test('lifting a suspension does not restore an ended session', async () => {
  const session = await team.session('bob', 'person2');
  for (const on of [true, false]) await team.daemons.call('bob', 'suspend', { person: 'person2', on });
  assert.equal(await statusOf(session), 403);
  assert.equal(await statusOf(await team.session('bob', 'person2')), 200);
});

test('a session ends when its approver or its passkey is removed from the policy', async () => {
  const sessions = [];
  for (const name of ['person3', 'person4', 'person5']) sessions.push(await team.session('bob', name));
  team.people.delete('person3');
  team.people.set('person4', new Authenticator());
  await team.install();
  assert.deepEqual(await Promise.all(sessions.map(statusOf)), [403, 403, 200]);
});

test('signing out ends only that session, and a session is valid at only one console', async () => {
  const [first, second] = [await team.session('bob', 'ann'), await team.session('bob', 'ann')];
  await team.call('bob', '/sign-out', first, {});
  assert.deepEqual([await statusOf(first), await statusOf(second)], [403, 200]);
  assert.equal((await team.call('alice', '/history-page', second)).status, 403);
  for (const path of ['/history.csv', `/history-story/${'0'.repeat(64)}`])
    assert.equal((await team.call('bob', path)).status, 403);
});

test('without a valid passkey, the freeze routes of the sign-in page reveal nothing about keys or names', async () => {
  for (const person of ['ann', 'nobody']) {
    const asked = await team.call('bob', '/sign-in-challenge', '', { person });
    const { ticket, challenge } = (await asked.json()) as { ticket: string; challenge: string };
    const proof = { person, ...new Authenticator().sign(challenge, { origin: team.origins.bob }) };
    const freeze = { key: 'ab'.repeat(16), id: 'ab'.repeat(16), policy: 'ab'.repeat(32), ...proof };
    for (const [path, input] of Object.entries({ keys: { ticket, ...proof }, freeze: { freeze } }))
      assert.match(
        await (await team.call('bob', `/sign-in/${path}`, '', input)).text(),
        /that passkey does not sign in/,
      );
  }
});
