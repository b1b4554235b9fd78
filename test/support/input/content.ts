/** Shared helpers for tests of decoders: keys, messages, and an assertion for rejected messages. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { MpcError } from '#src/core/errors.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import type { DecoderContext, SigningKey } from '#src/policy/content/message-type.js';

/** Returns the signing key for the private key `secret`. It does not support derivation. */
export const keyOn = (curve: CurveName, secret = 7n): SigningKey => ({
  curve,
  publicKey: (path) => (path.length === 0 ? curveByName(curve).multiplyBase(secret).toBytes() : undefined),
});

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/**
 * Asserts that the decoder for `kind` rejects `message`, with an error message that matches `why`, and with a
 * hint.
 */
export async function refused(
  kind: MessageTypeName,
  message: Uint8Array,
  context: DecoderContext,
  why: RegExp,
): Promise<void> {
  await assert.rejects(
    decodeMessage(kind, message, context),
    (error: unknown) => {
      assert.ok(error instanceof MpcError && error.code === 'CONTENT', String(error));
      assert.match(error.message, why);
      assert.ok(error.hint, error.message);
      return true;
    },
    `accepted, and not refused for ${why}`,
  );
}

/** Returns a reason to skip a test if the tool `name` is not installed, and false otherwise. */
export const lacks = (name: string): string | false =>
  spawnSync(name, ['--help']).error === undefined ? false : `there is no ${name} here`;
