/**
 * Runs a control server in its own process: `listening-process.js PATH`. The process prints a line once it is
 * listening. It responds to each request with one event and never completes the response. If the request's
 * key is `die`, the process kills itself after that event.
 */
import { ControlServer } from '#src/apps/endpoints/control/server.js';

await ControlServer.listen({
  path: process.argv[2]!,
  party: 'alice',
  handle: async (request, { emit }) => {
    emit({ event: 'begun' });
    const { key } = request as { key: string };
    // Defer the kill, so that the event has been written to the socket first.
    if (key === 'die') setImmediate(() => process.kill(process.pid, 'SIGKILL'));
    return await new Promise(() => {});
  },
});
process.stdout.write('listening\n');
