/** Has one message signed with an account, by a lasting request, and tells the end as wallets do. */
import { finisherOf } from '../../content/signed.js';
import { fromHex } from '../../core/bytes.js';
import { asMpcError, MpcError, type MpcErrorDetails } from '../../core/errors.js';
import { signatureOf } from '../../crypto/signatures/described.js';
import type { Order } from '../clients/clients.js';
import { resultOfLasting } from '../lasting.js';
import type { PublicParts } from '../parts.js';
import type { Account, EthereumKind } from './accounts.js';

/** An error that belongs to a request. */
export class RequestError extends MpcError {
  constructor(
    readonly request: string,
    { code, message, hint }: Pick<MpcError, 'code' | 'message'> & MpcErrorDetails,
    /** Whether the order goes on, so that the same call may get its result. */
    readonly goesOn = false,
  ) {
    super(code, message, { hint });
  }
}

/** The error for a client whose waiting ends before its request does. */
export const stillOpen = (request: string): RequestError =>
  new RequestError(
    request,
    {
      code: 'TIMEOUT',
      message: `the request ${request} waits for approval, and goes on`,
      hint: `repeat the same call to wait longer, or withdraw the request: DELETE /v1/requests/${request}`,
    },
    true,
  );

/** The error for a client whose transaction is signed, while no node is known to have it. */
export const stillQueued = (
  request: string,
  { hash, nonce }: { readonly hash?: string | undefined; readonly nonce: string },
  why: string,
): RequestError =>
  new RequestError(
    request,
    {
      code: 'UNREACHABLE',
      message: `the transaction ${hash} is signed, but ${why}`,
      hint: `do not pay again: the daemon keeps sending it with the nonce ${nonce}, and the same call gets the result`,
    },
    true,
  );

export const signingOrder = (
  { key, path }: Pick<Account, 'key' | 'path'>,
  kind: EthereumKind,
  message: Uint8Array,
): Order => ({ key, items: [{ kind, message: Buffer.from(message).toString('base64'), path }] });

export interface Signing {
  /** The id of the request, and the name of its client. */
  readonly request: string;
  readonly client: string;
  readonly kind: EthereumKind;
  readonly message: Uint8Array;
}

/** The signed transaction or the signature, in hex. Throws {@link RequestError}, also when `signal` or the daemon ends first. */
export async function signedBy(
  parts: PublicParts,
  { request, client, kind, message }: Signing,
  signal: AbortSignal,
): Promise<string> {
  const result = await resultOfLasting(parts, request, { client, signal, hasOwnKeys: false }).catch(
    (cause: unknown) => {
      const { code, message: what, hint } = asMpcError(cause);
      throw new RequestError(request, { code, message: what, hint });
    },
  );
  if (result === undefined) throw stillOpen(request);
  const signatures = result.signatures!.map(signatureOf);
  const [signed] = await finisherOf(kind, [message])(signatures, fromHex(result.publicKey!)!);
  return signed!;
}
