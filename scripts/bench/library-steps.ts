/** The work that `library.ts` measures, in Node.js and in Chromium. */
import type * as Library from '#src/mpc/library/protocol.js';

export interface Steps {
  keygen(): Promise<void>;
  sign(count: number): Promise<void>;
}

/**
 * Both parties of a 2-of-2 key, in this thread, with the library of any version. The function is passed on as
 * its source text, so it must use nothing else of this module.
 */
export function stepsOf(
  { createParty, memoryTransports }: typeof Library,
  curve: Library.KeygenOptions['curve'],
): Steps {
  const parties = ['alice', 'bob'] as const;
  const transports = memoryTransports(parties);
  const both = parties.map((self) => createParty({ self, transport: transports[self] }));
  const shares: Uint8Array[] = [];
  let signatures = 0;
  return {
    async keygen() {
      const options = { session: 'keygen', curve, parties };
      await Promise.all(
        both.map((party, k) => party.keygen({ ...options, save: (share) => (shares[k] = share) })),
      );
    },
    async sign(count) {
      for (const last = signatures + count; signatures < last; signatures += 1) {
        const options = { session: `${signatures}`, digest: crypto.getRandomValues(new Uint8Array(32)) };
        await Promise.all(both.map((party, k) => party.sign({ ...options, share: shares[k]! })));
      }
    },
  };
}
