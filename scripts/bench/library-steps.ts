/** The work that `library.ts` measures. The same file runs in Node.js, and bundled in Chromium. */
import { createParty, type KeygenOptions, memoryTransports } from '#src/library/protocol/protocol.js';

export interface Steps {
  keygen(): Promise<void>;
  sign(count: number): Promise<void>;
}

/** Both parties of a 2-of-2 key, in this thread. */
export function stepsOf(curve: KeygenOptions['curve']): Steps {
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
