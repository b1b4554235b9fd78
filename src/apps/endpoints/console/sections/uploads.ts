/**
 * Checks a CSV file that somebody has uploaded, as `pay --file` does. The daemon keeps the payments that it
 * has shown, and the sender's passkey then signs their digest.
 */
import { z } from 'zod';
import { toHex } from '../../../../core/bytes.js';
import { MpcError } from '../../../../core/errors.js';
import { memoized } from '../../../../core/memoized.js';
import { hash } from '../../../../core/transcript.js';
import { legibleLines } from '../../../../core/untrusted.js';
import {
  MAX_PAYMENT_FILE_BYTES,
  orderSchema,
  type PaymentParams,
} from '../../../../signer/api/payment-schemas.js';
import type { Payment, PaymentTotal } from '../../../../signer/public-types/payment.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { senderOf } from '../../../../signer/service/approvers/sender.js';
import { parse } from '../../../../signer/service/parse.js';
import type { Service } from '../../../../signer/service/service.js';
import { compareWithEarlier } from '../../../../treasury/ledger/payroll.js';
import { totalsOf } from '../../../../treasury/ledger/totals.js';
import {
  checkFile,
  checkVerdicts,
  type DryRun,
  fileNameOf,
} from '../../../../treasury/payment-file/checks.js';
import type { RowProblem } from '../../../../treasury/payment-file/reader.js';
import { type PaymentRow, rowsOf } from '../../../../treasury/payments/review.js';

/** The file travels in base64. */
export const MAX_UPLOAD_BYTES = Math.ceil((MAX_PAYMENT_FILE_BYTES * 4) / 3) + 4_096;

export const fullKeyField = z.string().regex(/^[0-9a-f]{32}$/, 'is not the full id of a key');

const uploadSchema = z.strictObject({
  key: fullKeyField,
  name: z.string().max(255),
  content: z.string(),
  chain: orderSchema.shape.chain,
  retry: z.literal(true).optional(),
  replace: z.literal(true).optional(),
});

export type UploadPreview = {
  readonly name: string;
  readonly ignored: readonly { readonly name: string }[];
  readonly encodingWarning: string | undefined;
} & (
  | { readonly problems: readonly RowProblem[]; readonly hint: string | undefined }
  | {
      /** What the sender confirms. */
      readonly digest: string;
      /** All that sending can pay: the new rows, and the `continued` ones, which were waiting before. */
      readonly rows: readonly PaymentRow[];
      readonly warnings: readonly string[];
      readonly continued: number;
      readonly totals: readonly PaymentTotal[];
      readonly known: readonly Pick<Payment, 'id' | 'state' | 'since'>[];
      readonly earlier: readonly Payment[];
      readonly verdicts: readonly DryRun['requests'][number]['verdict'][];
    }
);

/** The file that each person has checked last. */
const checkedFilesOf = memoized((_: Service) => new Map<string, PaymentParams<'pay'>>());

const digestOf = (call: PaymentParams<'pay'>): string => toHex(hash('console file', [JSON.stringify(call)]));

/** Says what sending the file would do. Creates nothing. */
export async function preview(call: ConsoleCall): Promise<UploadPreview> {
  const { service } = call;
  const { key, content, chain, retry, replace, ...given } = parse(uploadSchema, call.input);
  const { person } = senderOf(call, key);
  const name = fileNameOf(given.name);
  const user = { ...call.user, by: person };
  // Most daemons never get a file, and need not load the reader's package.
  const { readPaymentFile } = await import('../../../../treasury/payment-file/reader.js');
  const file = readPaymentFile(Buffer.from(content, 'base64'), name, { chain }, service.context.cluster);
  const head = {
    name: legibleLines(name),
    ignored: file.ignored.map((title) => ({ name: title.slice(0, 40) })),
    encodingWarning: file.encodingWarning,
  };
  const checked = await checkFile(
    (payments) => service.run('pay-dry-run', { key, payments, retry, replace }, user),
    file,
  );
  if ('problems' in checked) return { ...head, problems: checked.problems, hint: checked.refusal?.hint };
  const { dryRun } = checked;
  checkVerdicts(dryRun);
  const planned = dryRun.requests.flatMap(({ payments }) => payments);
  const shown = new Map([...dryRun.known, ...planned].map((each) => [each.id, each]));
  // A payee's name could get another address before the sender has confirmed.
  const payments = file.rows.map(({ order }) => {
    const { to, chain, asset } = shown.get(order.id)!;
    return { ...order, to, chain, asset };
  });
  const submitted = { key, file: name, payments, retry: dryRun.retry, replace: dryRun.replace };
  checkedFilesOf(service).set(person, submitted);
  const skipped = dryRun.known.filter(({ state }) => state !== 'waiting');
  for (const { id } of skipped) shown.delete(id);
  const transfers = payments.flatMap(({ id, note }) =>
    shown.has(id)
      ? {
          maxFee: '',
          note,
          ...shown.get(id)!,
          feeAsset: shown.get(id)!.feeAsset ?? '',
          transaction: undefined,
          path: '',
          warnings: [],
        }
      : [],
  );
  return {
    ...head,
    digest: digestOf(submitted),
    rows: await rowsOf(service, transfers, 'sender'),
    warnings: compareWithEarlier(service, transfers).warnings,
    continued: transfers.length - planned.length,
    totals: totalsOf(transfers),
    known: skipped.map(({ id, state, since }) => ({ id, state, since })),
    earlier: dryRun.earlier,
    verdicts: dryRun.requests.map(({ verdict }) => ({ ...verdict, messages: [] })),
  };
}

/** Returns the call for the file with this digest. Throws `USAGE` unless `person` has checked it last. */
export function checkedFile(
  service: Service,
  person: string,
  key: string,
  digest: string,
): PaymentParams<'pay'> {
  const call = checkedFilesOf(service).get(person);
  if (call?.key === key && digestOf(call) === digest) return call;
  throw new MpcError('USAGE', 'this console no longer has the file', {
    hint: 'upload it again: no row is paid twice',
  });
}
