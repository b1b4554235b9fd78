/**
 * Looks up which message types a key may sign. This file is internal, and is not part of the SDK's public
 * API.
 */
import type { Endpoint } from './endpoint.js';

export const ENDPOINTS = new WeakMap<object, Endpoint>();

/** Whether the daemon lists the key, and the key does not allow the message type `kind`. */
export async function lacksMessageType(key: { readonly id: string }, kind: string): Promise<boolean> {
  const listed = await ENDPOINTS.get(key)?.keys(key.id.slice(0, -1));
  return listed?.keys.some(({ keyId, kinds }) => keyId === key.id && !kinds.includes(kind)) ?? false;
}
