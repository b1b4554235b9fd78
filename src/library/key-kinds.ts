/** Asks the daemon what a key signs. No part of the package's interface. */
import type { Door } from './door.js';

export const DOORS = new WeakMap<object, Door>();

/** Whether the daemon lists the key without this kind. */
export async function lacks(key: { readonly id: string }, kind: string): Promise<boolean> {
  const listed = await DOORS.get(key)?.keys(key.id.slice(0, -1));
  return listed?.keys.some(({ keyId, kinds }) => keyId === key.id && !kinds.includes(kind)) ?? false;
}
