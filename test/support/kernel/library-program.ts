/** A program that uses the library, for tests that run it in another process or in a browser. */
import assert from 'node:assert/strict';
import { toHex } from '#src/core/bytes.js';
import type * as Library from '#src/mpc/library/protocol.js';
import { DIGEST, MESSAGE } from '../protocol/library.js';
import { isSigned } from '../protocol/signatures.js';

export interface Report {
  readonly arithmetic: string;
  readonly publicKey: readonly number[];
  readonly signatures: readonly (readonly number[])[];
}

/** Two parties create a key, and sign twice. Only this function's text travels, so it uses no import. */
async function program(library: typeof Library, digest: Uint8Array): Promise<Report> {
  const parties = ['alice', 'bob'];
  const transports = library.memoryTransports(parties);
  async function run(self: string): Promise<Report> {
    const party = library.createParty({ self, transport: transports[self]! });
    const { share, publicKey } = await party.keygen({
      session: 'key',
      curve: 'secp256k1',
      parties,
      recoveryPublicKey: null,
      save(_share, _previous) {},
    });
    const signatures: number[][] = [];
    for (const session of ['first', 'second'])
      signatures.push([...(await party.sign({ session, share, digest })).der]);
    party.close();
    return { arithmetic: library.arithmetic(), publicKey: [...publicKey], signatures };
  }
  return (await Promise.all(parties.map(run)))[0]!;
}

/** An expression for the promise of a {@link Report}. `library` is one for the library's exports. */
export const programWith = (library: string): string =>
  `(${program})(${library}, Uint8Array.of(${DIGEST.join()}))`;

export function assertReport({ arithmetic, publicKey, signatures }: Report, expected: string): void {
  assert.equal(arithmetic, expected);
  assert.equal(signatures.length, 2);
  const key = { curve: 'secp256k1', publicKey: toHex(Uint8Array.from(publicKey)) };
  for (const der of signatures) assert.ok(isSigned(key, MESSAGE, toHex(Uint8Array.from(der))));
}
