/**
 * A test file imports this module if its subject is none of these: the base transfers of a set-up, the key of
 * a passphrase, several worker threads. The short form then saves that work. The long form (`make torture`)
 * takes no shortcut.
 */
import crypto, { createHash, type ScryptOptions } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { DEFAULT_COST } from '#src/storage/keystore/header.js';
import { useOpenTransfers } from './protocol/open-transfers.js';
import { TORTURE } from './torture.js';

/** Has this process run scrypt once for each input, however often a state folder or its copies are opened. */
function rememberScrypt(): void {
  const { scrypt } = crypto;
  const keys = new Map<string, Buffer>();
  const remembering = (
    passphrase: Uint8Array,
    salt: Uint8Array,
    length: number,
    options: ScryptOptions,
    done: (error: Error | null, key: Buffer) => void,
  ): void => {
    const sizes = JSON.stringify([passphrase.length, length, options]);
    const name = createHash('sha256').update(sizes).update(passphrase).update(salt).digest('hex');
    // Copies, because the caller wipes its key.
    const copyOf = (key: Buffer): Buffer => Buffer.alloc(length, key);
    const known = keys.get(name);
    if (known !== undefined) setImmediate(done, null, copyOf(known));
    else
      scrypt(passphrase, salt, length, options, (error, key) => {
        if (error === null) keys.set(name, copyOf(key));
        done(error, key);
      });
  };
  Object.assign(crypto, { scrypt: remembering });
}

if (!TORTURE) {
  rememberScrypt();
  // The lowest cost that a state folder may have.
  Object.assign(DEFAULT_COST, { N: 2 ** 14 });
  // Each worker thread loads and compiles the program anew.
  Object.assign(os, { availableParallelism: () => 1 });
  syncBuiltinESMExports();
  useOpenTransfers();
  // The parties that this process starts do the same, if they have stored primes.
  process.env.ECDSA_MPC_TEST_OPEN_TRANSFERS = '1';
}
