/**
 * Spend totals are kept by quorum. A quorum's *label* names each signer together with the id of its state
 * folder, as in `alice:0123456789abcdef,bob:fedcba9876543210`. A signer that applies no rules counts nothing,
 * and appears without an id.
 *
 * A party that has lost its state folder thus signs under new labels. What it signs adds to what its earlier
 * quorums have signed, even if it never learns of their last payments.
 */
import type { PartyName } from '../../../core/errors.js';

/** The label of the entries that version 0.4 has counted. It did not record the quorum. */
export const NO_QUORUM = '';

export const labelField = /^[a-z0-9-]{1,32}(:[0-9a-f]{16})?(,[a-z0-9-]{1,32}(:[0-9a-f]{16})?){0,63}$/;

export const labelOf = (
  signers: readonly PartyName[],
  folderOf: (party: PartyName) => string | undefined,
): string =>
  signers
    .toSorted()
    .map((party) => [party, folderOf(party) ?? []].flat().join(':'))
    .join(',');

/** Returns the signers of a label, each with the id of its state folder if it has one. */
export const membersOf = (label: string): ReadonlyMap<PartyName, string | undefined> =>
  new Map(
    label === NO_QUORUM
      ? []
      : label.split(',').map((member) => member.split(':') as [string, string?] as [string, string]),
  );
