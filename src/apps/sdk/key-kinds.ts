/**
 * Looks up which message types a key may sign. This file is internal, and is not part of the SDK's public
 * API.
 */
import type { Endpoint } from './endpoint.js';

/** The connection to the daemon for each `Key` object of the SDK. */
export const ENDPOINTS = new WeakMap<object, Endpoint>();

/**
 * Returns true if the key does not allow the message type `kind`. Returns false if the key allows it, or if
 * the daemon's list of keys does not contain the key.
 */
export async function lacksMessageType(key: { readonly id: string }, kind: string): Promise<boolean> {
  // `keys(after)` lists the keys whose ids sort after `after`. The id without its last digit sorts just
  // before the full id, so the list includes this key.
  const listed = await ENDPOINTS.get(key)?.keys(key.id.slice(0, -1));
  return listed?.keys.some(({ keyId, kinds }) => keyId === key.id && !kinds.includes(kind)) ?? false;
}
