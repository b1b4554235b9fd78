/** Asks the daemon what a key signs. No part of the package's interface. */
import type { Endpoint } from './endpoint.js';

export const ENDPOINTS = new WeakMap<object, Endpoint>();

/** Whether the daemon lists the key without this kind. */
export async function lacks(key: { readonly id: string }, kind: string): Promise<boolean> {
  const listed = await ENDPOINTS.get(key)?.keys(key.id.slice(0, -1));
  return listed?.keys.some(({ keyId, kinds }) => keyId === key.id && !kinds.includes(kind)) ?? false;
}
