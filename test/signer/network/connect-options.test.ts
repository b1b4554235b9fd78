// Tests that every kind of outgoing connection gives a far address time, and that no default is changed.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, getDefaultAutoSelectFamilyAttemptTimeout, Socket } from 'node:net';
import { after, test } from 'node:test';
import { post } from '#src/apps/endpoints/webhooks/post.js';
import { connect } from '#src/apps/sdk/connect.js';
import { systemClock as clock } from '#src/core/clock.js';
import { Dialler } from '#src/signer/network/dialler.js';
import { HttpProxy } from '#src/signer/network/http-proxy.js';
import { HttpNode } from '#src/treasury/nodes/node.js';

const server = createServer((_, response) => response.writeHead(400).end());
await once(server.listen(0, '127.0.0.1'), 'listening');
after(() => server.close().closeAllConnections());
const { port } = server.address() as AddressInfo;
const { signal } = new AbortController();
const [plain, secure] = [`http://127.0.0.1:${port}`, `https://127.0.0.1:${port}`];
const usual = getDefaultAutoSelectFamilyAttemptTimeout();

for (const [what, open] of Object.entries({
  'a peer': async () => {
    const limits = { redialMillis: 1, redialMaxMillis: 1, handshakeMillis: 1_000 };
    const route = () => ({ host: '127.0.0.1', port, tls: {} });
    const dialler = new Dialler({} as never, route, limits as never, () => assert.fail());
    const running = dialler.run(0);
    dialler.stop();
    await running;
  },
  'a node': () => new HttpNode({ chain: 1, url: plain }, { clock, signal }).askChain(),
  'a webhook or chat': () => post({ url: secure, ca: null }, { id: '1', body: '{}' }, clock, signal),
  'a proxy': () => new HttpProxy({ isTls: false, host: '127.0.0.1', port }, []).tunnel(new URL(secure)),
  'a daemon, from the SDK': async () => (await connect({ url: secure, secret: 'id.secret' })).key('treasury'),
}))
  test(`a connection to ${what} waits 2 seconds for each address`, async (t) => {
    const { mock } = t.mock.method(Socket.prototype, 'connect');
    await open().catch(() => {});
    const given: unknown[] = [mock.calls[0]!.arguments[0]];
    const [options] = given.flat() as { autoSelectFamilyAttemptTimeout?: number }[];
    assert.equal(options!.autoSelectFamilyAttemptTimeout, 2_000);
    assert.equal(getDefaultAutoSelectFamilyAttemptTimeout(), usual);
  });
