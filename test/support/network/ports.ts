/**
 * Allocates ports for tests. Each process has its own block of ports, so that tests that run in parallel do
 * not collide.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

const BLOCK_SIZE = 100;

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
async function claimBlock(lowest: number, blocks: number): Promise<number> {
  for (let block = process.pid; ; block += 1) {
    const first = lowest + BLOCK_SIZE * (block % blocks);
    if ((await listenAt(first))?.unref()) return first;
  }
}

/** Returns a function that hands out the ports of one block between `lowest` and `end`. */
function allocator(lowest: number, end: number): () => Promise<number> {
  let block: Promise<number> | undefined;
  let taken = 0;
  return async () => {
    block ??= claimBlock(lowest, (end - lowest) / BLOCK_SIZE);
    const first = await block;
    for (;;) {
      const port = first + 1 + (taken++ % (BLOCK_SIZE - 1));
      const server = await listenAt(port);
      if (server === undefined) continue;
      await once(server.close(), 'close');
      return port;
    }
  };
}

/**
 * Returns a port that is currently free. No other test process gets this port, even while nothing listens on
 * it. The range is above the ports that `fetch` and browsers refuse, the highest of which is 10080, and below
 * those that operating systems use for outgoing connections.
 */
export const freePort = allocator(10_100, 32_000);

/** Like {@link freePort}, for a port in a text whose length has been recorded. */
export const freeFourDigitPort = allocator(7_000, 8_000);
