// Installed apps cannot upgrade with their server, so this library must work with the real one of 0.6.0.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { createParty } from '#src/library/protocol/protocol.js';
import { decodeFrame, encodeFrame, PROTOCOL_VERSION } from '#src/protocol/session/frames.js';
import { assertValid, errorOf, Team } from '../../support/protocol/library.js';
import { buildRelease, LACKS_RELEASES } from '../../support/released/checkout.js';

describe('the library of 0.6.0', { skip: LACKS_RELEASES }, () => {
  let createReleased: typeof createParty;
  before(async () => {
    const entry = join(buildRelease('0.6.0', 'library'), 'dist/library/protocol/protocol.js');
    createReleased = (await import(pathToFileURL(entry).href)).createParty;
  });

  // The order of the names decides the parties' roles, so each version takes both.
  for (const [old, present, curve] of [
    ['alice', 'bob', 'secp256k1'],
    ['bob', 'alice', 'P-256'],
  ] as const)
    test(`generates a key, signs and refreshes as ${old}, and each version reads the other's share`, async () => {
      using team = new Team();
      team.restart(old, createReleased);
      const publicKey = await team.keygen(curve);
      assertValid(curve, publicKey, await team.sign());
      assert.deepEqual(await team.refresh(), publicKey);
      assertValid(curve, publicKey, await team.sign());
      team.restart(old);
      team.restart(present, createReleased);
      assertValid(curve, publicKey, await team.sign());
    });
});

test("the library refuses a hello with the daemons' protocol version", async () => {
  using team = new Team();
  team.intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return frame.kind === 'hello' ? [encodeFrame({ ...frame, version: PROTOCOL_VERSION })] : undefined;
  };
  const { code, message } = await errorOf(team.keygen());
  assert.equal(code, 'DISAGREEMENT');
  assert.match(message, new RegExp(`version ${PROTOCOL_VERSION} of the protocol, this party version 6`));
});
