// What the programs at an ssh-agent can make its daemon hold.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { type CommandContext, handleCommand } from '#src/api/commands.js';
import type { OperationResult, Status } from '#src/api/schemas.js';
import { SshAgent } from '#src/api/ssh-agent.js';
import { keyBlob, string } from '#src/content/ssh.js';
import { fromHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { inForce } from '#src/party/key-ring.js';
import { DaemonsWithKey, nobody } from '../support/daemons.js';
import { until } from '../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
const notices: string[] = [];
let commands: CommandContext;
let agent: SshAgent;
let path: string;
let blob: Uint8Array;

before(async () => {
  const { daemons } = await shared.make();
  await daemons.start('bob');
  const alice = await daemons.start('alice');
  commands = { ...alice, approvals: alice.waiting, status: async () => ({}) as Status };
  const { keyId } = (await handleCommand(
    commands,
    { do: 'keygen', kinds: ['ssh'] },
    nobody(),
  )) as OperationResult;
  blob = keyBlob(inForce(alice.keystore.key(fromHex(keyId!)!)!).sharing.publicKey.toBytes());
  path = join(daemons.homes.folderOf('alice'), 'agent.sock');
  agent = await SshAgent.listen({ socket: path }, commands, (what) => notices.push(what));
});
after(async () => {
  await agent.close();
  shared[Symbol.dispose]();
});

/** Asks for a signature of a quarter of a megabyte. */
function askLarge(): Socket {
  const socket = connect({ path }).on('error', () => {});
  socket.write(string(Buffer.concat([Buffer.of(13), string(blob), string(new Uint8Array(255 * 1024))])));
  return socket;
}

test('what waits to be signed has a limit in bytes', async (context) => {
  let end = (): void => {};
  const ended = new Promise<never>((_resolve, reject) => {
    end = () => reject(new MpcError('REJECTED', 'no'));
  });
  const { mock } = context.mock.method(commands.daemon, 'ask', () => ended);
  const sockets = [];
  for (let count = 1; count <= 64; count += 1) {
    sockets.push(askLarge());
    await until(() => mock.callCount() === count, 'the request');
  }
  await once(askLarge(), 'data');
  assert.deepEqual([mock.callCount(), notices], [64, ['ssh-agent: too much waits to be signed']]);
  end();
  await Promise.all(sockets.map((socket) => once(socket, 'data')));
  await once(askLarge(), 'data');
  assert.equal(mock.callCount(), 65);
});
