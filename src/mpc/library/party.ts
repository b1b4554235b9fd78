/** Puts a party object together. */
import { Calls, type Work } from './calls.js';
import { Operations } from './operations.js';
import {
  importOptions,
  keygenOptions,
  partyOptions,
  pathOf,
  refreshOptions,
  reshareOptions,
  signOptions,
} from './options.js';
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
    async importKey(given) {
      const checked = importOptions(given, self);
      return await calls.run(checked, (call) => operations.importKey(call, checked));
    },
    async sign(given) {
      const checked = signOptions(given, self);
      return await calls.run(checked, (call) => operations.sign(call, checked));
    },
    async refresh(given) {
      const checked = refreshOptions(given);
      return await calls.run(checked, (call) => operations.refresh(call, checked));
    },
    async reshare(given) {
      const checked = reshareOptions(given, self);
      return await calls.run(checked, (call) => operations.reshare(call, checked));
    },
    publicKey(share: Uint8Array, path?: string) {
      using held = readShare(share, self);
      return publicKeyOf(held, pathOf(path));
    },
    close() {
      calls.close();
      operations.close();
    },
  };
}
