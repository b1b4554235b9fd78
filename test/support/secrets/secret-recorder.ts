/**
 * Records every secret of a process and its threads in a file, so that a test can search the process's output
 * for them.
 *
 * Load this module with `--import`, before ecdsa-mpc. It hooks the functions that secrets pass through: the
 * system's random generator, the creation of a {@link Secret}, and the wiping of an array. Some of the
 * recorded values are in fact public, such as the salt of a backup.
 */
import crypto from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Secret } from '#src/core/bytes.js';

/**
 * The lengths of the values to record. Shorter values are too likely to appear by chance. Longer ones are
 * files or tables, not single values.
 */
const LENGTHS = { least: 16, most: 4096 };

const file = process.env.SECRET_RECORD;
const recorded = new Set<string>();
const { fill } = Uint8Array.prototype;

function record(bytes: Uint8Array): void {
  if (file === undefined || bytes.length < LENGTHS.least || bytes.length > LENGTHS.most) return;
  const hex = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex');
  if (/^0*$/.test(hex) || recorded.has(hex)) return;
  recorded.add(hex);
  appendFileSync(file, `${hex}\n`);
}

const { randomFillSync } = crypto;
crypto.randomFillSync = ((bytes: Uint8Array) => {
  randomFillSync(bytes);
  record(bytes);
  return bytes;
}) as typeof randomFillSync;
syncBuiltinESMExports();

const { own, fromBigint } = Secret;
Secret.own = (bytes) => {
  record(bytes);
  return own.call(Secret, bytes);
};
Secret.fromBigint = (value, length) => {
  const secret = fromBigint.call(Secret, value, length);
  record(secret.bytes);
  return secret;
};

Uint8Array.prototype.fill = function (this: Uint8Array, ...args: Parameters<typeof fill>) {
  if (args[0] === 0) record(this);
  return fill.apply(this, args);
} as typeof fill;
