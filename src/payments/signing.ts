/** Creates the durable signing requests of payments, and reads their results. */
import { z } from 'zod';
import { assemblerOf } from '../content/signed.js';
import { fromHex, toHex } from '../core/bytes.js';
import { asMpcError } from '../core/errors.js';
import { jsonOf } from '../core/json.js';
import { withHint } from '../core/with-hint.js';
import { signatureOf } from '../crypto/signatures/described.js';
import type { PaymentTag } from '../party/payment-fields.js';
import { resultOfDurable } from '../service/durable.js';
import type { OperationResult } from '../service/schemas.js';
import { signParamsOf } from './drafts.js';
import type { Account, PaymentParts } from './parts.js';

/**
 * One transaction in a signing request. It is stored before the request is created, so that no crash can
 * leave a request that nothing refers to. The request is found by `ticket`.
 */
export const signingSchema = z.strictObject({
  ticket: z.string(),
  /** The position of the transaction in the request, and the unsigned transaction in hex. */
  index: z.int(),
  message: z.string(),
  /** The access key id of the client that owns the request, or ''. */
  owner: z.string(),
});
export type Signing = Readonly<z.output<typeof signingSchema>>;

export function signingsOf(
  { service }: PaymentParts,
  owner: string,
  messages: readonly Uint8Array[],
): Signing[] {
  const ticket = `payment ${toHex(service.context.random(16))}`;
  return messages.map((message, index) => ({ ticket, index, message: toHex(message), owner }));
}

/** Returns the id of the request. Undefined if it was never created, or if its result has expired. */
export const requestOf = ({ service }: PaymentParts, { owner, ticket }: Signing): string | undefined =>
  service.daemon.durable.idOf(owner || undefined, { order: ticket });

export interface SigningCall {
  readonly account: Account;
  readonly signings: readonly Signing[];
  readonly tags: readonly PaymentTag[];
  readonly note: string | undefined;
  readonly predecessors?: readonly string[] | undefined;
}

/** Creates the request. The client's permissions were checked with its call, and they never change. */
export async function requestSignatures({ service }: PaymentParts, call: SigningCall): Promise<void> {
  const { account, signings, tags, note, predecessors = [] } = call;
  const [{ owner, ticket }] = signings as [Signing];
  const messages = signings.map(({ message }) => fromHex(message)!);
  await service.ask(
    'sign',
    { note, detach: true, ...signParamsOf(account, messages) },
    {
      emit: () => {},
      signal: service.context.signal,
      authorise: (params) => params,
      client: service.clients.withId(owner)?.name,
      owner: owner || undefined,
      repetition: { order: ticket },
      predecessors: predecessors.length > 0 ? [...predecessors] : undefined,
      payments: tags,
    },
  );
}

export type SigningResult = { readonly signed: string } | { readonly failure: string };

/** Returns the signed transaction of a request that has ended, or why there is none. */
export async function resultOf(
  { service }: PaymentParts,
  request: string,
  { index, message }: Signing,
): Promise<SigningResult> {
  const stored = service.daemon.durable.find(request)?.end?.result;
  if (stored !== undefined) {
    const { signatures, publicKey } = jsonOf(stored, 'a stored result', 'FILE') as OperationResult<'sign'>;
    const assemble = assemblerOf('ethereum', [fromHex(message)!]);
    return { signed: (await assemble([signatureOf(signatures![index]!)], fromHex(publicKey)!))[0]! };
  }
  // Every client of the key will see the reason, so take it in the form that is meant for clients.
  const ending = resultOfDurable(service, request, { client: '', hasOwnKeys: false });
  const error = asMpcError(await ending.catch((cause: unknown) => cause));
  // The advice for an unknown outcome does not apply, because nothing is sent that this party has not
  // claimed.
  return { failure: error.code === 'UNDECIDED' ? error.message : withHint(error) };
}

/** Cancels a request, and returns whether it has ended unsigned. */
export async function withdraw({ service }: PaymentParts, request: string, reason: string): Promise<boolean> {
  const { durable } = service.daemon;
  if (!durable.isOpen(request)) return durable.entry(request)?.state !== 'done';
  try {
    await durable.cancel(request, reason);
    return true;
  } catch (cause) {
    if (asMpcError(cause).code !== 'USAGE') throw cause;
    return false;
  }
}
