/**
 * A batch operation refreshes or reshares many keys, with a separate request for each key. The batch has a
 * list with one entry per request. This file computes such an entry from the request and this party's
 * keystore. The initiator uses this file to build the list, and its peers use it to check the list.
 */

import { fromHex } from '../../../core/bytes.js';
import { namesOf } from '../../../policy/rules/key-names.js';
import type { BatchEntry } from '../../party/operations/batch-entry.js';
import { refused } from '../../party/request-fields.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { ValidRequest } from '../validate-request.js';

/**
 * Returns the expected entry for a request. `claimedName` is the key's name according to the batch's list. It
 * is used only if neither this party's keystore nor the request determines the name.
 */
export function entryOf(
  { id, content, operation, participants }: ValidRequest,
  store: Keystore,
  claimedName: string | null = null,
): BatchEntry {
  if (content.operation !== 'refresh' && content.operation !== 'reshare')
    throw refused(`a batch operation cannot contain a request for ${content.operation}`);
  const key = content.operation === 'refresh' ? content.key : content.sharing.keyId;
  const attributes = store.key(key)?.terms;
  const after = operation.nameAfter(content);
  const isKnown = attributes !== undefined || after !== undefined;
  const name = isKnown ? (namesOf(attributes, operation.name, after).keyName ?? null) : claimedName;
  const head = { id: fromHex(id)!, key, name, parties: [...participants.parties] };
  if (content.operation === 'refresh')
    return { ...head, epoch: content.epoch, before: participants.policy, resharing: null };
  const { sharing, policy, lost, newcomers } = content;
  const resharing = { terms: content.terms, policy, lost, newcomers };
  return { ...head, epoch: sharing.epoch, before: sharing.policy, resharing };
}
