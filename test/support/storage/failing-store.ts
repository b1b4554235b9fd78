/** Key stores whose machine fails at one moment, for commands of test parties. */
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { Keystore } from '#src/storage/keystore/keystore.js';
import type { CommandOptions } from './stores.js';

/**
 * A store of `victim` that fails at a call of `method`, the first one unless told, before or after it takes
 * effect.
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
