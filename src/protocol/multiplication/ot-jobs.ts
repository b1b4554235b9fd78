/** The arithmetic of the multiplication by oblivious transfer, as jobs for worker threads. */
import { concatBytes, Secret } from '../../core/bytes.js';
import { curveByName } from '../../crypto/curve/curve.js';
import { defineJob } from '../compute/job.js';
import { scalarBytes, scalarsIn } from './multiplication.js';
import * as base from './ot-base.js';
import { CHOICE_BYTES, type Extension, extend, extendChosen, ROWS_BYTES } from './ot-extension.js';
import { type Correction, chosenSums, receiveProducts, sendProducts } from './ot-products.js';

const MODULE = '#src/protocol/multiplication/ot-jobs.js';

// Pairwise setup

export const choose = defineJob(MODULE, 'ot choose', base.choose);
export const transfer = defineJob(MODULE, 'ot transfer', base.transfer);
export const receive = defineJob(MODULE, 'ot receive', base.receive);

// Use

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
    const { extension, exchanged, ...extended } = extend(context, secret.kept, sids.length, random);
    using choice = Secret.own(extended.choice);
    using rows = Secret.own(extended.rows);
    const chi = chosenSums(curveByName(context.curve), choice.bytes);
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
    const inputs = scalarsIn(a);
    const sent = sids.map((sid, b) => {
      const secrets = { rows: base.item(rows.bytes, b, ROWS_BYTES), delta };
      const pair = [inputs[2 * b]!, inputs[2 * b + 1]!] as const;
      return sendProducts({ ...context, sid }, extended.exchanged, secrets, pair, random);
    });
    return {
      corrections: sent.map(({ correction }) => correction),
      secret: { c: scalarBytes(sent.flatMap(({ c }) => c)) },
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
    const d: bigint[] = [];
    for (const [b, sid] of sids.entries()) {
      const secrets = { choice: base.item(choice, b, CHOICE_BYTES), rows: base.item(rows, b, ROWS_BYTES) };
      const products = receiveProducts({ ...context, sid }, exchanged, secrets, corrections[b]!);
      if (products === undefined) return undefined;
      d.push(...products);
    }
    return { secret: { d: scalarBytes(d) } };
  },
);
