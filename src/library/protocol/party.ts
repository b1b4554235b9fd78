/** Puts a party object together. */
import { Calls, type Work } from './calls.js';
import { Operations } from './operations.js';
import { keygenOptions, partyOptions, refreshOptions, signOptions } from './options.js';
import { publicKeyOf, readShare } from './share.js';
import type { Party, PartyOptions } from './types.js';

export function partyWith(work: Work, options: PartyOptions): Party {
  const { self, transport } = partyOptions(options);
  const calls = new Calls(self, transport, work);
  const operations = new Operations(self);
  return {
    async keygen(given) {
      const checked = keygenOptions(given, self);
      return await calls.run(checked, (call) => operations.keygen(call, checked));
    },
    async sign(given) {
      const checked = signOptions(given, self);
      return await calls.run(checked, (call) => operations.sign(call, checked));
    },
    async refresh(given) {
      const checked = refreshOptions(given);
      return await calls.run(checked, (call) => operations.refresh(call, checked));
    },
    publicKey(share) {
      using held = readShare(share, self);
      return publicKeyOf(held);
    },
    close() {
      calls.close();
      operations.close();
    },
  };
}
