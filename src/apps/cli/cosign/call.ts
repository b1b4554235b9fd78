/**
 * cosign, the signing tool of sigstore, starts a plug-in to sign with a key of ecdsa-mpc. This file parses
 * the method call that cosign passes to the plug-in. The format is version 1 of sigstore's plug-in protocol.
 */
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';
import { jsonOf } from '../../../core/json.js';
import { quoted } from '../../../core/untrusted.js';

/** The accepted hash identifiers: 5 is Go's `crypto.SHA256`, and 0 means that no hash was specified. */
const HASHES: readonly number[] = [0, 5];

// These schemas ignore unknown fields, because a later version of cosign may send more.
const ctxDeadline = z.iso.datetime({ offset: true }).nullish();
const hashFunc = z.int().nullish();
const bytes = z
  .base64()
  .transform((text): Uint8Array => Buffer.from(text, 'base64'))
  .nullish();
const options = z
  .object({
    rpcOptions: z.object({ ctxDeadline }).nullish(),
    messageOptions: z.object({ digest: bytes, hashFunc }).nullish(),
  })
  .nullish();
const callSchema = z.object({
  initOptions: z.object({ keyResourceID: z.string(), hashFunc, ctxDeadline }),
  methodName: z.string().max(100),
  signMessage: z.object({ signOptions: options }).nullish(),
  verifySignature: z.object({ signature: bytes, verifyOptions: options }).nullish(),
});

export interface CosignCall {
  readonly method: string;
  /** The name or id of the key. */
  readonly key: string;
  /** The derivation path, such as `0/5`, if a derived key is to be used. */
  readonly path: string | undefined;
  /** The time at which cosign stops waiting, in milliseconds since 1970. Infinity if there is no deadline. */
  readonly deadline: number;
  /**
   * The SHA-256 hash of the message, if cosign provides it. In that case the message itself may be missing.
   */
  readonly digest: Uint8Array | undefined;
  /** The signature to verify, in DER. */
  readonly signature: Uint8Array | undefined;
}

const usage = (message: string, hint: string): MpcError => new MpcError('USAGE', message, { hint });

/**
 * Parses the plug-in's arguments. Throws `USAGE` if they are not a valid call, or ask for a hash other than
 * SHA-256.
 */
export function parseCosignCall([version, json = '']: readonly string[]): CosignCall {
  const { data } = callSchema.safeParse(jsonOf(json, 'the call of cosign', 'USAGE'));
  if ((version !== 'v1' && version !== '1') || data === undefined)
    throw usage(
      'the arguments are not a call in version 1 of the protocol for plug-ins',
      'let cosign 2.5 or later start this plug-in, by --key mpc://NAME',
    );
  const { initOptions, methodName: method, signMessage, verifySignature } = data;
  const { rpcOptions, messageOptions } = signMessage?.signOptions ?? verifySignature?.verifyOptions ?? {};
  // The user writes `mpc://NAME`, but cosign removes the prefix `mpc://`. Accept both forms.
  const [, key, path] = /^(?:mpc:\/\/)?\/?([\w.-]+)(?:\/(\d[\d/]*))?$/.exec(initOptions.keyResourceID) ?? [];
  if (key === undefined)
    throw usage(
      `${quoted(initOptions.keyResourceID, 100)} names no key`,
      'write mpc://NAME, or mpc://NAME/0/5 for a derived key',
    );
  const digest = messageOptions?.digest ?? undefined;
  if (
    !HASHES.includes(messageOptions?.hashFunc ?? initOptions.hashFunc ?? 0) ||
    (digest?.length ?? 32) !== 32
  )
    throw usage(
      'cosign asks for a hash other than SHA-256',
      'leave out the option that chooses the algorithm',
    );
  const end = rpcOptions?.ctxDeadline ?? initOptions.ctxDeadline;
  const deadline = end ? Date.parse(end) : Number.POSITIVE_INFINITY;
  return { method, key, path, deadline, digest, signature: verifySignature?.signature ?? undefined };
}
