/**
 * Speeds up a test file with three shortcuts: cheap stand-ins for the base transfers of a pairwise setup, a
 * cheaper key derivation from passphrases, and a single worker thread. Import this module if the file tests
 * none of these. A torture run (`make torture`) takes no shortcuts.
 */
import crypto, { createHash, type ScryptOptions } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { DEFAULT_COST } from '#src/signer/storage/keystore/header.js';
import './protocol/shortcuts.js';
import { TORTURE } from './torture.js';

/**
 * Caches the results of scrypt, so that it runs only once however often a state folder or its copies are
 * opened.
 */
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
    // Always copy the key, because the caller wipes it.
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
  // This is the lowest scrypt cost that a state folder accepts.
  Object.assign(DEFAULT_COST, { N: 2 ** 14 });
  syncBuiltinESMExports();
  // Child processes that use stored primes take the same shortcuts.
  process.env.ECDSA_MPC_TEST_OPEN_TRANSFERS = '1';
}
