import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { type LogFields, limitedLogger } from '#src/signer/network/log.js';

test('a peer that keeps connecting and disconnecting causes few log lines', () => {
  mock.timers.enable({ apis: ['setTimeout'] });
  const lines: (LogFields & { readonly level: string; readonly message: string })[] = [];
  const at = (level: string) => (fields: LogFields, message: string) =>
    lines.push({ level, ...fields, message });
  const logger = limitedLogger({
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
  });
  // The peer connects and disconnects ten times a second for an hour.
  for (let second = 0; second < 3600; second += 1) {
    for (let time = 0; time < 10; time += 1) {
      logger.info({ peer: 'dave' }, 'link up');
      logger.warn({ peer: 'dave', reason: 'the peer has left' }, 'link down');
    }
    mock.timers.tick(1000);
  }
  assert.ok(lines.length < 300, `${lines.length} lines`);
  const told = lines
    .filter(({ message }) => message === 'link up')
    .reduce((sum, { count }) => sum + (count ?? 1), 0);
  assert.equal(told, 36_000);
  logger.warn({ peer: 'bob', reason: 'silent for 7.5 s' }, 'link down');
  assert.deepEqual(lines.at(-1), {
    level: 'warn',
    peer: 'bob',
    reason: 'silent for 7.5 s',
    message: 'link down',
  });
  for (let time = 0; time < 100; time += 1) logger.debug({}, 'asked for');
  assert.equal(lines.filter(({ level }) => level === 'debug').length, 100);
  mock.timers.reset();
});

test('each endpoint has its own log limit, which is reported when reached and resets later', (context) => {
  context.mock.timers.enable({ apis: ['setTimeout'] });
  const lines: LogFields[] = [];
  const write = (fields: LogFields): void => void lines.push(fields);
  const logger = limitedLogger({ debug: write, info: write, warn: write, error: write });
  for (let time = 0; time < 13; time += 1) logger.warn({ door: 'pkcs11', reason: `${time}` }, 'control');
  assert.equal(lines.length, 11);
  assert.match(lines[10]!.reason!, /^pkcs11: further lines are left out .*ecdsa-mpc history/);
  logger.warn({ door: 'ssh-agent', reason: 'other' }, 'control');
  context.mock.timers.tick(300_000);
  logger.warn({ door: 'pkcs11', reason: 'later' }, 'control');
  assert.deepEqual(lines.slice(11), [
    { door: 'ssh-agent', reason: 'other' },
    { door: 'pkcs11', reason: '12', count: 3 },
    { door: 'pkcs11', reason: 'later' },
  ]);
});
