// The waiting for a request outlasts lost answers, but not for ever.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { judgeConnect } from '#src/endpoints/control/socket.js';
import { keepAsking } from '#src/endpoints/keep-asking.js';

const lost = new MpcError('UNREACHABLE', 'no answer');

/** Waits at a daemon that gives these answers. `undefined` says that the request is open. */
function waitAt(
  answers: (string | MpcError | undefined)[],
  awayMillis: number,
  away?: () => void,
): Promise<string> {
  const ask = async (): Promise<string | undefined> => {
    const answer = answers.shift();
    if (answer instanceof MpcError) throw answer;
    return answer;
  };
  return keepAsking('abc', ask, {
    signal: undefined,
    awayMillis,
    isLost: (error) => error === lost,
    hint: 'wait',
    away,
  });
}

test('each absence of the daemon has the whole time', async ({ mock }) => {
  const away = mock.fn();
  assert.equal(await waitAt([lost, undefined, lost, 'done'], 200, away), 'done');
  assert.equal(away.mock.callCount(), 2);
});

test('a daemon that stays away ends the waiting, with the id', async () => {
  await assert.rejects(waitAt([lost, lost, 'done'], 200), {
    code: 'UNREACHABLE',
    message: 'the request abc may still be signed: no answer',
    hint: 'wait',
  });
});

test('a connection that is reset before it was accepted means that the daemon has ended', () => {
  assert.equal(
    judgeConnect('control.sock', Object.assign(new Error(), { code: 'ECONNRESET' })),
    'left behind',
  );
});

test('any other error ends the waiting at once', async () => {
  const end = new MpcError('UNREACHABLE', 'bob is away');
  await assert.rejects(waitAt([end, 'done'], 200), end);
});
