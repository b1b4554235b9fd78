/**
 * A script for a child process: a party that connects, sends a message and closes its transport. The process
 * must then exit by itself.
 */
import type { TransportOptions } from '#src/signer/network/tls-transport.js';
import { TlsTransport } from '#src/signer/network/tls-transport.js';

const quiet = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

process.once('message', async (given: Omit<TransportOptions, 'self' | 'logger'> & { stay?: boolean }) => {
  const transport = await TlsTransport.start({ ...given, self: 'bob', logger: quiet });
  transport.subscribe({ message: () => {}, lost: () => {} });
  await transport.ready(new AbortController().signal);
  if (given.stay) return;
  void transport.send('alice', new Uint8Array(Buffer.from('last words')));
  await transport.close();
  process.disconnect!();
});
