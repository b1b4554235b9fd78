import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromHex, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { chooseKey } from '#src/signer/party/choose-key.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';

const A = '1f6c7d0a'.padEnd(32, '0');
const B = '1f6c8e00'.padEnd(32, '0');

/** Returns a fake key store with keys of these ids and optional names. */
function storeOf(keys: Readonly<Record<string, string | null>>): Keystore {
  const stored = Object.entries(keys).map(([id, name]) => ({ keyId: fromHex(id)!, terms: { name } }));
  return {
    folder: 'state/alice',
    faults: [],
    list: () => stored,
    key: (id: Uint8Array) => stored.find(({ keyId }) => keyId === id),
    find: (text: string) =>
      stored.filter(
        ({ keyId, terms: attributes }) => attributes.name === text || toHex(keyId).startsWith(text),
      ),
  } as unknown as Keystore;
}

const chosen = (keystore: Keystore, wanted?: string): string => toHex(chooseKey(keystore, wanted).keyId);

const refuses = (keystore: Keystore, wanted: string | undefined, message: RegExp, hint: RegExp): void => {
  assert.throws(
    () => chooseKey(keystore, wanted),
    (error: Error) => {
      assert.ok(error instanceof MpcError && error.code === 'USAGE');
      assert.match(error.message, message);
      assert.match(error.hint ?? '', hint);
      return true;
    },
  );
};

test('selects a key by its name, id or id prefix, or by default if there is only one', () => {
  assert.equal(chosen(storeOf({ [A]: null })), A);
  const keys = storeOf({ [A]: null, [B]: 'treasury' });
  assert.equal(chosen(keys, '1f6c7'), A);
  assert.equal(chosen(keys, B.toUpperCase()), B);
  assert.equal(chosen(keys, 'treasury'), B);
  assert.equal(chosen(storeOf({ [A]: null, [B]: 'go' }), 'go'), B);
});

test('refuses a name that matches no key or several, and lists the keys', () => {
  const keys = storeOf({ [A]: null, [B]: 'treasury' });
  const list = new RegExp(`^the keys in state/alice: ${A}, treasury$`);
  refuses(keys, undefined, /^there are 2 keys: which one\? --key is missing$/, list);
  refuses(keys, '1f6c', /^several keys begin with 1f6c$/, list);
  refuses(keys, '1f6c9', /^there is no key "1f6c9"$/, list);
  refuses(keys, '1f6', /^"1f6" is too short for a key id: give its first 4 digits$/, list);
  refuses(keys, `${A}00`, /^there is no key /, new RegExp(`^did you mean ${A}\\? the keys in`));
  refuses(storeOf({}), undefined, /holds no key yet/, /keygen/);
});
