/** Ports for tests. Each process has a block of its own, so that tests that run side by side do not meet. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/** The blocks lie below the ports that systems give to outgoing connections. */
const [FIRST, BLOCKS, PORTS] = [10_000, 220, 100];

async function listenAt(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, '127.0.0.1');
  return await once(server, 'listening').then(
    () => server,
    () => undefined,
  );
}

/**
 * Returns the first port of a block that no other process has. This process listens on that port until it
 * ends.
 */
async function claimBlock(): Promise<number> {
  for (let block = process.pid; ; block += 1) {
    const first = FIRST + PORTS * (block % BLOCKS);
    if ((await listenAt(first))?.unref()) return first;
  }
}

let block: Promise<number> | undefined;
let taken = 0;

/** A port that was free a moment ago. No other test gets it, also while its party is down. */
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
