/** The work that `library.ts` measures, in Node.js and in Chromium. */
import type * as Library from '#src/mpc/library/protocol.js';

export interface Steps {
  keygen(): Promise<void>;
  sign(count: number): Promise<void>;
  /** Each signature has new party objects, as after a page is loaded. */
  signOnNewConnections(count: number): Promise<void>;
}

/**
 * Both parties of a 2-of-2 key, in this thread, with the library of any version. The function is passed on as
 * its source text, so it must use nothing else of this module.
 */
export function stepsOf(library: typeof Library, curve: Library.KeygenOptions['curve']): Steps {
  const parties = ['browser', 'server'] as const;
  function connect(): Library.Party[] {
    const transports = library.memoryTransports(parties);
    return parties.map((self) => library.createParty({ self, transport: transports[self] }));
  }
  let both = connect();
  const shares: Uint8Array[] = [];
  let signatures = 0;

  async function sign(): Promise<void> {
    signatures += 1;
    const options = { session: `${signatures}`, digest: crypto.getRandomValues(new Uint8Array(32)) };
    await Promise.all(both.map((party, k) => party.sign({ ...options, share: shares[k]! })));
  }

  /** Before version 0.8, a key had no backup inside its shares. */
  function recoveryOf(k: number): Library.RecoveryOptions {
    if (library.backupOf === undefined) return {};
    return { recoveryPublicKey: k === 0 ? library.recoveryPublicKey(library.createRecoveryKey()) : null };
  }

  return {
    async keygen() {
      const options = { session: 'keygen', curve, parties };
      await Promise.all(
        both.map((party, k) =>
          party.keygen({ ...options, ...recoveryOf(k), save: (share, _previous) => (shares[k] = share) }),
        ),
      );
    },
    async sign(count) {
      for (let k = 0; k < count; k += 1) await sign();
    },
    async signOnNewConnections(count) {
      for (let k = 0; k < count; k += 1) {
        for (const party of both) party.close();
        both = connect();
        await sign();
      }
    },
  };
}
