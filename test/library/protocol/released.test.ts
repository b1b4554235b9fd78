// The library refuses peers of other versions.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeFrame, encodeFrame, PROTOCOL_VERSION } from '#src/protocol/session/frames.js';
import { errorOf, Team } from '../../support/protocol/library.js';

test('the library refuses a hello that differs only in its version', async () => {
  using team = new Team();
  const version = PROTOCOL_VERSION + 1;
  team.intercept = (_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    return frame.kind === 'hello' ? [encodeFrame({ ...frame, version })] : undefined;
  };
  const { code, message, hint } = await errorOf(team.keygen());
  assert.equal(code, 'DISAGREEMENT');
  assert.match(
    message,
    new RegExp(`version ${version} of the protocol, this party version ${PROTOCOL_VERSION}`),
  );
  assert.match(hint!, /^upgrade ecdsa-mpc here: see "Upgrade the library"/);
});
