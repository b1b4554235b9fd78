/**
 * Lets the operator give a recovered key the attributes that its other holders report. Nothing changes at
 * those holders, so they need not approve it.
 */
import { equalBytes, fromHex, toHex } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { printId } from '../../mpc/protocol/key-share.js';
import { MAX_REPORTED_KEYS } from '../api/recovery-schemas.js';
import type { CommandParams, CommandResult } from '../api/schemas.js';
import { recoveryStateOf } from '../party/backups/losses.js';
import { chooseKey } from '../party/choose-key.js';
import { unlessDamaged } from '../party/operations/batch-entry.js';
import { inForce } from '../party/sharings.js';
import type { ServiceParts } from './parts.js';

export function reportedAttributes({
  context: { self, store },
  daemon,
}: ServiceParts): CommandResult<'reported-terms'> {
  const recoveryState = recoveryStateOf(store);
  const keys = recoveryState.keys
    .filter((id) => recoveryState.lacksAttributes(id))
    .flatMap((id) => unlessDamaged(store, fromHex(id)!))
    .map((key) => ({
      keyId: printId(key.keyId),
      publicKey: toHex(inForce(key).sharing.publicKey.toUncompressed()),
      reports: daemon.recovery.reported(key.keyId),
    }))
    // The keys that cannot be confirmed come last, so that they do not hide the others.
    .toSorted((a, b) => Number(a.reports.length !== 1) - Number(b.reports.length !== 1));
  return { event: 'reported-terms', party: self, keys: keys.slice(0, MAX_REPORTED_KEYS) };
}

/** Throws `USAGE` if the key has its attributes, because only all holders together may change those. */
export function confirmAttributes(
  { context: { self, store, keys } }: ServiceParts,
  { key, terms: attributes }: CommandParams<'confirm-terms'>,
): CommandResult<'confirm-terms'> {
  const { keyId } = chooseKey(store, key);
  if (!recoveryStateOf(store).lacksAttributes(key))
    throw new MpcError('USAGE', `the key ${key} has its attributes`, {
      hint: 'change them with `ecdsa-mpc keys terms`',
    });
  const { name } = attributes;
  const namesake = name === null ? undefined : store.find(name).find(({ terms }) => terms.name === name);
  if (namesake !== undefined && !equalBytes(namesake.keyId, keyId))
    throw new MpcError(
      'USAGE',
      `the key ${printId(namesake.keyId)} has the name ${name} at ${self} already`,
      {
        hint: 'find out which of the two keys is the right one, and rename or erase the other',
      },
    );
  keys.changeAttributes(keyId, attributes);
  return { event: 'terms-confirmed', party: self, keyId: key };
}
