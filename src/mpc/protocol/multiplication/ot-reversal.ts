/**
 * The base transfers of a pair's second direction, from one extension of those of its first
 * (docs/security/protocol.md §7, `ot`). The hashed rows of a checked extension are random transfers
 * (Keller–Orsini–Scholl, ePrint 2015/546), in which the parties have changed roles: R has chosen, by its bits
 * x_j, and S has both keys. So x is the Δ of the second direction.
 *
 * R and S, and the context, are those of the first direction. These functions run as jobs (ot-jobs.ts).
 */
import { concatBytes, Secret } from '../../../core/bytes.js';
import type { JobContext } from '../session/run.js';
import {
  BASE_TRANSFERS,
  bitOf,
  type Choice,
  hashTransfers,
  itemsOf,
  KEY_BYTES,
  type OtContext,
  otFields,
  senderParts,
} from './ot-base.js';
import { type Extension, extend, extendChosen, flippedBy, ROW_BYTES } from './ot-extension.js';

export interface Input {
  readonly context: OtContext;
  /** The state of the first direction. */
  readonly secret: { readonly kept: Uint8Array };
}

/** k'_{j,x} = H("reversed ot"; m, j ‖ x ‖ q_j ⊕ x·Δ) for each transfer. */
const keysOf = (context: OtContext, exchanged: Uint8Array, choice: Choice, rows: Uint8Array): Secret =>
  hashTransfers(
    'reversed ot',
    [...otFields(context), exchanged],
    choice,
    itemsOf(rows, ROW_BYTES),
    KEY_BYTES,
  );

/**
 * R: makes the extension, and the state that it keeps as the sender of the second direction, whose T is m.
 */
export function reverse({ context, secret }: Input, { random }: Pick<JobContext, 'random'>) {
  const { extension, exchanged, ...extended } = extend(context, secret.kept, BASE_TRANSFERS, random);
  using x = Secret.own(extended.choice);
  using rows = Secret.own(extended.rows);
  using keys = keysOf(context, exchanged, (j) => bitOf(x.bytes, j), rows.bytes);
  return { extension, secret: { kept: concatBytes(exchanged, x.bytes, keys.bytes) } };
}

/** S: the state that it keeps as the receiver of the second direction, or undefined if the check fails. */
export function acceptReversal({ context, extension, secret }: Input & { readonly extension: Extension }) {
  const extended = extendChosen(context, secret.kept, extension);
  if (extended === undefined) return undefined;
  const { exchanged } = extended;
  using rows = Secret.own(extended.rows);
  using flipped = flippedBy(senderParts(secret.kept).delta, rows.bytes);
  using keys0 = keysOf(context, exchanged, () => 0, rows.bytes);
  using keys1 = keysOf(context, exchanged, () => 1, flipped.bytes);
  return { secret: { kept: concatBytes(exchanged, keys0.bytes, keys1.bytes) } };
}
