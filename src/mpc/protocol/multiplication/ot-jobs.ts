/** The arithmetic of the multiplication by oblivious transfer, as jobs for worker threads. */
import { concatBytes, Secret } from '../../../core/bytes.js';
import { curveByName, SCALAR_BYTES } from '../../crypto/curve/curve.js';
import { defineJob } from '../compute/job.js';
import * as base from './ot-base.js';
import { CHOICE_BYTES, type Extension, extend, extendChosen, ROWS_BYTES, TRANSFERS } from './ot-extension.js';
import { type Correction, chosenSum, receiveProducts, sendProducts } from './ot-products.js';
import * as reversal from './ot-reversal.js';

const MODULE = '#src/mpc/protocol/multiplication/ot-jobs.js';

// Pairwise setup

export const offer = defineJob(MODULE, 'ot offer', base.offer);
export const choose = defineJob(MODULE, 'ot choose', base.choose);
export const transfer = defineJob(MODULE, 'ot transfer', base.transfer);
export const receive = defineJob(MODULE, 'ot receive', base.receive);
export const reverse = defineJob(MODULE, 'ot reverse', reversal.reverse);
export const acceptReversal = defineJob(MODULE, 'ot accept reversal', reversal.acceptReversal);

// Use

/** Length of the two inputs, or of the two shares, of one multiplication. */
const PAIR_BYTES = 2 * SCALAR_BYTES;

/** Returns the bytes of all parts, and wipes the parts. */
function joined(parts: readonly Secret[]): Uint8Array {
  const bytes = concatBytes(...parts.map((part) => part.bytes));
  for (const part of parts) part.dispose();
  return bytes;
}

interface UseInput {
  /** The context, with the sid of the session, to which the extension is bound. */
  readonly context: base.OtContext;
  /** The sids of the presignatures, to which the products are bound. */
  readonly sids: readonly Uint8Array[];
}

/** Receiver: message 1, all χ, and the state for {@link finish}: m, all β_j, all rows t_j. */
export const open = defineJob(
  MODULE,
  'ot open',
  ({ context, sids, secret }: UseInput & { readonly secret: { readonly kept: Uint8Array } }, { random }) => {
    const { extension, exchanged, ...extended } = extend(
      context,
      secret.kept,
      sids.length * TRANSFERS,
      random,
    );
    using choice = Secret.own(extended.choice);
    using rows = Secret.own(extended.rows);
    const curve = curveByName(context.curve);
    const chi = joined(base.itemsOf(choice.bytes, CHOICE_BYTES).map((beta) => chosenSum(curve, beta)));
    return { extension, secret: { chi, state: concatBytes(exchanged, choice.bytes, rows.bytes) } };
  },
);

/**
 * Sender: checks message 1 and answers it for the inputs a, two for each χ. Returns undefined if the check
 * fails.
 */
export const respond = defineJob(
  MODULE,
  'ot respond',
  (
    {
      context,
      sids,
      extension,
      secret: { kept, a },
    }: UseInput & {
      readonly extension: Extension;
      readonly secret: { readonly kept: Uint8Array; readonly a: Uint8Array };
    },
    { random },
  ) => {
    const extended = extendChosen(context, kept, extension);
    if (extended === undefined) return undefined;
    using rows = Secret.own(extended.rows);
    const { delta } = base.senderParts(kept);
    const sent = sids.map((sid, b) => {
      const secrets = { rows: base.item(rows.bytes, b, ROWS_BYTES), delta };
      return sendProducts(
        { ...context, sid },
        extended.exchanged,
        secrets,
        base.item(a, b, PAIR_BYTES),
        random,
      );
    });
    return {
      corrections: sent.map(({ correction }) => correction),
      secret: { c: joined(sent.map(({ c }) => c)) },
    };
  },
);

/**
 * Receiver: checks message 2 and returns the shares d, two for each χ. Returns undefined if a check fails.
 */
export const finish = defineJob(
  MODULE,
  'ot finish',
  ({
    context,
    sids,
    corrections,
    secret: { state },
  }: UseInput & {
    readonly corrections: readonly Correction[];
    readonly secret: { readonly state: Uint8Array };
  }) => {
    const exchanged = state.subarray(0, 32);
    const choice = state.subarray(32, 32 + sids.length * CHOICE_BYTES);
    const rows = state.subarray(32 + choice.length);
    const d: Secret[] = [];
    for (const [b, sid] of sids.entries()) {
      const secrets = { choice: base.item(choice, b, CHOICE_BYTES), rows: base.item(rows, b, ROWS_BYTES) };
      const products = receiveProducts({ ...context, sid }, exchanged, secrets, corrections[b]!);
      if (products === undefined) {
        for (const earlier of d) earlier.dispose();
        return undefined;
      }
      d.push(products);
    }
    return { secret: { d: joined(d) } };
  },
);
