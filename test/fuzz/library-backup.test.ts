/**
 * Fuzzes the library's backups. Each changed one is refused with `BACKUP`, or opens to the original share.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { concatBytes, equalBytes, toHex } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { recoverShare, verifyBackup } from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { anythingFor, cases, plainData, refusalWith, spoiled, spoiledData } from '../support/input/fuzz.js';
import { bodyOf, HEAD_BYTES, RELEASED_BACKUPS, withChecksum } from '../support/protocol/library-backups.js';

const isRefusal = refusalWith('BACKUP');
const refused = (error: unknown): undefined => {
  if (!isRefusal(error)) throw error;
};

function encodeOrNothing(plain: PlainData): Uint8Array {
  try {
    return encode(plain);
  } catch {
    return new Uint8Array();
  }
}

function secretsIn(share: Uint8Array): string[] {
  using held = readShare(share, 'alice');
  return held.shares.map(({ sharing, x, recovery }) =>
    [sharing.shid, x.bytes, ...recovery!.map(({ key }) => key ?? new Uint8Array())].map(toHex).join(),
  );
}

for (const { release, what, backup: honest, recoveryKey, recoveryPublicKey, alice, bob } of RELEASED_BACKUPS)
  test(`a mutated backup is refused, or opens to its share: ${release}, ${what}`, async () => {
    const body = bodyOf(honest);
    const content = decode(body.subarray(HEAD_BYTES), body.length) as { sharings: { record: Uint8Array }[] };
    const [first, ...others] = content.sharings;
    const framed = (plain: PlainData): Uint8Array =>
      withChecksum(concatBytes(body.subarray(0, HEAD_BYTES), encodeOrNothing(plain)));
    const withRecord = (record: Uint8Array): Uint8Array =>
      framed({ ...content, sharings: [{ ...first, record }, ...others] });
    const backups = fc.oneof(
      anythingFor(fc.constant(honest)),
      anythingFor(fc.constant(body)).map(withChecksum),
      spoiledData<PlainData>(fc.constant(content), plainData).map(framed),
      // The record is short, so few of the mutations above hit it.
      spoiled(fc.constant(first!.record)).map(withRecord),
      spoiledData(fc.constant(decode(first!.record, 1000)), plainData)
        .map(encodeOrNothing)
        .map(withRecord),
    );
    await fc.assert(
      fc.property(backups, async (backup) => {
        const share = await recoverShare({ backup, recoveryKey }).catch(refused);
        const verifying = verifyBackup({ backup, holder: 'alice', share: bob, recoveryPublicKey });
        const isAccepted = await verifying.then(() => true, refused);
        if (release === '0.7.0' || equalBytes(backup, honest)) {
          if (share) assert.deepEqual(share, alice);
          assert.equal(isAccepted, equalBytes(backup, honest) || undefined);
          return;
        }
        // Any holder puts such a backup together, so it may lack sharings, but has none that is wrong.
        if (share) assert.ok(secretsIn(share).every((secret) => secretsIn(alice).includes(secret)));
        if (isAccepted) assert.ok(secretsIn(share!).includes(secretsIn(alice)[0]!));
      }),
      cases(100),
    );
  });
