/**
 * Measures a state folder with many keys: the CPU time to open it, to use a key, to store a key, and to list
 * a page of keys.
 *
 * The passphrase's scrypt is not included. Opening reads only each key's metadata, and the rest is checked on
 * first use.
 */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toHex } from '#src/core/bytes.js';
import { DEFAULT_ATTRIBUTES } from '#src/policy/key-attributes.js';
import { describeKeys } from '#src/signer/service/describe/describe.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { newHeader } from '#src/signer/storage/keystore/header.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import {
  COST,
  openKeystore,
  PASSPHRASE,
  secretOf,
  testKey,
  testSetup,
} from '#test/support/storage/stored-keys.js';
import { cpuMillis, duration, printTable, QUICK, type Row, rounded } from './measure.js';

const COUNTS = QUICK ? [100] : [100, 1_000, 10_000];
const TIMES = 25;

const nameOf = (index: number): string => `key-${index}`;

/** Creates a state folder with `count` keys. It does not sync the files, to save time. */
async function makeFolder(count: number): Promise<string> {
  const path = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-bench-'));
  chmodSync(path, 0o700);
  using passphrase = secretOf(PASSPHRASE);
  const { text, fileKey } = await newHeader('alice', passphrase, COST);
  writeFileSync(join(path, 'keystore.json'), text, { mode: 0o600 });
  const replace = (name: string, bytes: Uint8Array) =>
    writeFileSync(join(path, name), bytes, { mode: 0o600 });
  using store = Keystore.inMemory('alice', { ...folderOnDisk(path), replace }, fileKey);
  for (let index = 0; index < count; index += 1) addKey(store, nameOf(index));
  return path;
}

/** Stores a key with a pairwise setup, as key generation does if quorums are larger than two. */
function addKey(store: Keystore, name: string): void {
  using share = testKey().share(0);
  using setup = testSetup();
  store.addSharing(share, 'keygen', setup, { ...DEFAULT_ATTRIBUTES, name });
  store.confirmSharing(share.sharing.keyId, share.sharing.shid);
}

/** Loads the share of the named key, as a signing does. */
function useKey(store: Keystore, name: string): void {
  const { keyId } = store.find(name)[0]!;
  const { sharing } = store.key(keyId)!.sharings[0]!;
  store.loadShare(keyId, sharing.shid)[Symbol.dispose]();
}

async function measure(count: number): Promise<Row> {
  const folder = await makeFolder(count);
  try {
    const before = process.cpuUsage();
    using store = await openKeystore(folder, { create: false });
    const { user, system } = process.cpuUsage(before);
    let next = 0;
    const first = cpuMillis(() => useKey(store, nameOf(next++)), TIMES);
    const again = cpuMillis(() => useKey(store, nameOf(0)), TIMES);
    const added = cpuMillis(() => addKey(store, `new-${next++}`), TIMES);
    const page = cpuMillis(() => describeKeys(store, store.list(), toHex(store.list()[50]!.keyId)), TIMES);
    return [rounded(count), ...[(user + system) / 1000, first, again, added, page].map(duration)];
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export async function benchKeys(): Promise<void> {
  const rows: Row[] = [];
  for (const count of COUNTS) rows.push(await measure(count));
  printTable(
    'Many keys',
    ['keys', 'open the folder', 'first use of a key', 'next use', 'store a new key', 'list a hundred'],
    rows,
  );
}
