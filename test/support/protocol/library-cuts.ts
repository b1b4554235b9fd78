/** Cuts a call of the library off. */
import assert from 'node:assert/strict';
import type { CallOptions, Key, Save } from '#src/mpc/library/protocol.js';
import { idle, type Team } from './library.js';

export type Act = (name: string, options: CallOptions & { readonly save: Save }) => Promise<Key>;

/**
 * Makes a call at all parties, and lets only its first `limit` events happen: messages, writes, and the ends
 * of saves. Then every party crashes. The stores write conditionally.
 */
export async function cutAfter(team: Team, limit: number, order: readonly string[], act: Act) {
  const events: ('message' | 'write' | 'end of save')[] = [];
  const happens = (event: (typeof events)[number]): boolean => events.push(event) <= limit;
  team.intercept = () => (happens('message') ? undefined : []);
  const stopped: (() => void)[] = [];
  const saveAt = (name: string) => async (share: Uint8Array, previous?: Uint8Array) => {
    assert.deepEqual(previous, team.disks.get(name));
    // A write takes longer than any exchange of messages.
    await idle();
    if (happens('write')) team.disks.set(name, share);
    if (!happens('end of save'))
      await new Promise((_, reject) => stopped.push(() => reject(new Error('stopped'))));
  };
  const calls = Promise.allSettled(
    team.each((name, call) => act(name, { ...call, save: saveAt(name) }), order),
  );
  for (let before = -1; events.length !== before; await idle().then(idle)) before = events.length;
  for (const name of team.names) team.restart(name);
  for (const stop of stopped) stop();
  const resolved = (await calls).filter(({ status }) => status === 'fulfilled').length;
  team.intercept = () => undefined;
  return { isCut: events.length > limit, resolved, events };
}
