// Tests that the wait for a request survives lost responses, but not forever.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { classifyConnectError } from '#src/apps/endpoints/control/socket.js';
import { pollUntilEnded } from '#src/apps/endpoints/poll.js';
import { MpcError } from '#src/core/errors.js';

const lost = new MpcError('UNREACHABLE', 'no answer');

/**
 * Polls a fake daemon that gives these responses in order. `undefined` means that the request is still open.
 */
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
  return pollUntilEnded(ask, {
    outlook: 'the request abc may still be signed',
    signal: undefined,
    awayMillis,
    isLost: (error) => error === lost,
    hint: 'wait',
    away,
  });
}

test('the time limit restarts for each outage of the daemon', async ({ mock }) => {
  const away = mock.fn();
  assert.equal(await waitAt([lost, undefined, lost, 'done'], 200, away), 'done');
  assert.equal(away.mock.callCount(), 2);
});

test('the wait fails with the request id if the daemon stays unreachable', async () => {
  await assert.rejects(waitAt([lost, lost, 'done'], 200), {
    code: 'UNREACHABLE',
    message: 'the request abc may still be signed: no answer',
    hint: 'wait',
  });
});

test('a connection that is reset before it was accepted means that the daemon has exited', () => {
  assert.equal(
    classifyConnectError('control.sock', Object.assign(new Error(), { code: 'ECONNRESET' })),
    'left behind',
  );
});

test('any other error ends the wait immediately', async () => {
  const end = new MpcError('UNREACHABLE', 'bob is away');
  await assert.rejects(waitAt([end, 'done'], 200), end);
});
