/**
 * Allocates ports for tests. Each process has its own block of ports, so that tests that run in parallel do
 * not collide.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/** The blocks are below the range that operating systems use for outgoing connections. */
const [FIRST, BLOCKS, PORTS] = [10_000, 220, 100];

async function listenAt(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, '127.0.0.1');
  return await once(server, 'listening').then(
    () => server,
    () => undefined,
  );
}

/**
 * Claims a block that no other process uses, and returns its first port. To hold the claim, this process
 * listens on that port until it exits.
 */
async function claimBlock(): Promise<number> {
  for (let block = process.pid; ; block += 1) {
    const first = FIRST + PORTS * (block % BLOCKS);
    if ((await listenAt(first))?.unref()) return first;
  }
}

let block: Promise<number> | undefined;
let taken = 0;

/**
 * Returns a port that is currently free. No other test process gets this port, even while nothing listens on
 * it.
 */
export async function freePort(): Promise<number> {
  block ??= claimBlock();
  const first = await block;
  for (;;) {
    const port = first + 1 + (taken++ % (PORTS - 1));
    const server = await listenAt(port);
    if (server === undefined) continue;
    await once(server.close(), 'close');
    return port;
  }
}
