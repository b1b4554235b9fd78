/**
 * The operation that deletes a key. The key stops signing at once, and each party erases its own share after
 * a waiting period. During that period, `keys enable` cancels the deletion.
 */

import { z } from 'zod';
import { equalBytes } from '../../../core/bytes.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { addressesOf } from '../../../policy/content/addresses.js';
import { solanaAddressOf } from '../../../policy/content/solana/address.js';
import { effectiveRevisionOf, nameOf } from '../../../policy/key-attributes.js';
import { checkParties, chooseKey } from '../choose-key.js';
import { gated } from '../gate.js';
import type { CallableOperation } from '../operation.js';
import { commonFieldsFor, keyField } from '../request-fields.js';
import { inForce, newestOf } from '../sharings.js';
import { BEFORE_STORING, changeAttributes, changeFields, holdersOf } from './attributes.js';
import { keyResult } from './results.js';

const DAY_MILLIS = 24 * 3_600_000;
const DEFAULT_DAYS = 30;

/**
 * The waiting period in days. Each party measures it with its own clock. Less than 7 days would leave too
 * little time to notice a mistake.
 */
const daysField = z.int().min(7, 'must be 7 or more').max(365, 'must be 365 or fewer');

const params = z.strictObject({
  key: keyField,
  /** Days until the shares are erased, 7 to 365. Default: 30. */
  days: daysField.optional(),
});

const request = z.strictObject({ operation: z.literal('delete'), ...changeFields, days: daysField });
type DeleteRequest = z.output<typeof request>;

export const deletion: CallableOperation<z.output<typeof params>, DeleteRequest, typeof keyResult> = {
  name: 'delete',
  words: 'delete a key',
  autoMayApprove: false,
  makesShares: false,
  params,
  request,
  result: keyResult,
  exclusive: true,

  requestOf({ key, days = DEFAULT_DAYS }, { cluster, store, clock, random, client, note }) {
    const stored = chooseKey(store, key);
    checkParties(cluster, newestOf(stored).sharing);
    const number = effectiveRevisionOf(stored.terms, clock) + 1;
    return {
      operation: 'delete',
      ...commonFieldsFor({ clock, random, client, note }),
      key: stored.keyId,
      number,
      days,
    };
  },

  participants: (change, party) => holdersOf(change, party, ({ state }) => state === 'pending-deletion'),

  nameAfter: () => null,

  facts({ key: keyId, days }) {
    const key = printId(keyId);
    return { summary: `delete the key ${key} after ${days} days`, key };
  },

  async decode({ key: keyId, days }, { store }) {
    const key = store.key(keyId)!;
    const name = nameOf(key);
    const { publicKey, parties, shid, history } = inForce(key).sharing;
    const isBackedUp = key.backups.some((backup) => equalBytes(backup.shid, shid));
    const lost = `the shares of ${parties.join(', ')}: nobody can sign with the key or its derived keys any more`;
    const solana = solanaAddressOf(publicKey, key.terms.kinds);
    const addresses = solana === undefined ? await addressesOf(publicKey, history?.network) : { solana };
    const fields = [
      { name: 'key', value: name },
      { name: 'what is lost', value: lost },
      ...Object.entries(addresses ?? {}).map(([chain, value]) => ({
        name: `${chain} address`,
        value: `${value}: nobody can move what it holds`,
      })),
      {
        name: 'when',
        value: `${days} days after all parties have approved; until then \`ecdsa-mpc keys enable ${name}\` cancels it`,
      },
      {
        name: 'backups',
        value: isBackedUp
          ? 'those that exist still open; this party has one of its share'
          : 'those that exist still open; this party knows of none of its share',
      },
    ];
    const summary = `the deletion of the key ${name}, ${days} days after all parties have approved`;
    return [{ kind: 'delete', path: [], message: new Uint8Array(), summary, fields, facts: {}, digests: [] }];
  },

  run: gated(BEFORE_STORING, (context, { days, ...change }) => {
    const deletedAt = new Date(context.clock.now().getTime() + days * DAY_MILLIS).toISOString();
    const changed = { state: 'pending-deletion', deletedAt } as const;
    return changeAttributes(context, change, `deleted after ${days} days`, changed);
  }),
};
