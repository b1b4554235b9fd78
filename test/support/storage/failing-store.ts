/** Keystores that simulate a machine failure at a chosen moment of a test party's command. */
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import type { CommandOptions } from './stores.js';

/**
 * Wraps the keystore of `victim` so that the `nth` call of `method` throws, either before or after the call
 * takes effect.
 */
export const failing =
  (
    victim: PartyName,
    method: keyof Keystore,
    when: 'before' | 'after',
    nth = 1,
  ): NonNullable<CommandOptions['store']> =>
  (self, keystore) => {
    let calls = 0;
    if (self !== victim) return keystore;
    return new Proxy(keystore, {
      get(target, name) {
        const value = Reflect.get(target, name);
        if (typeof value !== 'function') return value;
        return (...args: unknown[]) => {
          if (name === method) calls += 1;
          const fails = name === method && calls === nth;
          if (fails && when === 'before') throw new MpcError('INTERRUPTED', 'the machine fails');
          const result = value.apply(target, args);
          if (fails) throw new MpcError('INTERRUPTED', 'the machine fails');
          return result;
        };
      },
    });
  };
