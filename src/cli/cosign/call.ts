/** What cosign asks of its plug-in, in version 1 of sigstore's protocol for plug-ins. */
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { jsonOf } from '../../core/json.js';
import { quoted } from '../../core/untrusted.js';

/** `crypto.SHA256` of Go. 0 stands for no choice. */
const HASHES: readonly number[] = [0, 5];

// A later cosign may send more fields.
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

export interface Call {
  readonly method: string;
  /** Name or id. */
  readonly key: string;
  /** Of a derived key, such as `0/5`. */
  readonly path: string | undefined;
  /** In milliseconds since 1970, or infinite. */
  readonly deadline: number;
  /** The SHA-256 of the message, if cosign gives it. The message may be missing then. */
  readonly digest: Uint8Array | undefined;
  /** The signature to verify, DER. */
  readonly signature: Uint8Array | undefined;
}

const usage = (message: string, hint: string): MpcError => new MpcError('USAGE', message, { hint });

/** Throws `USAGE` for arguments that are no call, or that ask for another hash than SHA-256. */
export function callOf([version, json = '']: readonly string[]): Call {
  const { data } = callSchema.safeParse(jsonOf(json, 'the call of cosign', 'USAGE'));
  if ((version !== 'v1' && version !== '1') || data === undefined)
    throw usage(
      'the arguments are not a call in version 1 of the protocol for plug-ins',
      'let cosign 2.5 or later start this plug-in, by --key mpc://NAME',
    );
  const { initOptions, methodName: method, signMessage, verifySignature } = data;
  const { rpcOptions, messageOptions } = signMessage?.signOptions ?? verifySignature?.verifyOptions ?? {};
  // cosign leaves out the scheme.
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
