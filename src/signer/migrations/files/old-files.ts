/**
 * This folder converts the files of a state folder, with one step for each kind of file.
 *
 * The schemas here describe what releases have written, so they never change. A field that a step only passes
 * on is left open, because the reader of the converted file checks it.
 */
import type { z } from 'zod';
import { UndecodableError } from '../../../core/codec.js';
import { MpcError } from '../../../core/errors.js';
import { savedText } from '../../../core/saved-text.js';
import { isTransient, jsonIn } from '../../storage/files/files.js';
import type { SecretFolder } from '../../storage/files/folder.js';

/**
 * Returns undefined if `read` meets a damaged file. Such a file is left to its reader, which knows whether it
 * matters and what to do about it.
 */
export function ifIntact<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof UndecodableError) return undefined;
    if (error instanceof MpcError && error.code === 'FILE' && !isTransient(error)) return undefined;
    throw error;
  }
}

const MAX_JSON_BYTES = 16 * 2 ** 20;

/** Returns the content of the JSON file `name`, if it exists and has the old format `schema`. */
export const readOldJson = <T>(folder: SecretFolder, name: string, schema: z.ZodType<T>): T | undefined =>
  ifIntact(() => {
    const bytes = folder.read(name, MAX_JSON_BYTES, 'check the disk');
    return bytes && schema.safeParse(jsonIn(savedText(bytes), name)).data;
  });

export const jsonBytes = (value: object): Uint8Array =>
  new TextEncoder().encode(`${JSON.stringify(value)}\n`);
