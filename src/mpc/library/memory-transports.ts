/** Transports for tests in which all parties run in one process. */
import { checkArgument } from '../../core/arguments.js';
import { namesOf } from './options.js';
import type { Transport } from './types.js';

type Receive = (from: string, message: Uint8Array) => void;

/** Returns a transport for each name. Messages to a name wait while no party listens under it. */
export function memoryTransports<const Name extends string>(names: readonly Name[]): Record<Name, Transport> {
  const inboxes = new Map(
    namesOf(names, 'names').map((name) => [
      name,
      { receivers: new Set<Receive>(), waiting: [] as Parameters<Receive>[] },
    ]),
  );
  const deliver = (name: string): void =>
    queueMicrotask(() => {
      const { receivers, waiting } = inboxes.get(name)!;
      if (receivers.size === 0) return;
      for (const [from, message] of waiting.splice(0))
        for (const receive of receivers) receive(from, message);
    });
  const transportOf = (self: string): Transport => ({
    send(to, message) {
      const inbox = inboxes.get(to);
      checkArgument(inbox !== undefined, `there is no transport for ${to}`, 'name every party');
      inbox.waiting.push([self, message]);
      deliver(to);
    },
    subscribe(receive) {
      const { receivers } = inboxes.get(self)!;
      receivers.add(receive);
      deliver(self);
      return () => receivers.delete(receive);
    },
  });
  return Object.fromEntries(names.map((name) => [name, transportOf(name)])) as Record<Name, Transport>;
}
