/**
 * A daemon's control socket in a process of its own: `listening-process.js PATH`. It prints a line when it listens,
 * answers with one event and then never ends, or, for the key `die`, dies after that event.
 */
import { ControlServer } from '#src/endpoints/control/server.js';

await ControlServer.listen({
  path: process.argv[2]!,
  party: 'alice',
  handle: async (request, { emit }) => {
    emit({ event: 'begun' });
    const { key } = request as { key: string };
    // What was written has reached the system before this line.
    if (key === 'die') setImmediate(() => process.kill(process.pid, 'SIGKILL'));
    return await new Promise(() => {});
  },
});
process.stdout.write('listening\n');
