/** Implements the freeze commands. The operator's command also works without a daemon. */

import { fromHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { CommandParams, CommandResult } from '../../api/schemas.js';
import { chooseKey } from '../../party/choose-key.js';
import type { KeyRing } from '../../party/key-ring.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';
import { describeFrozen } from '../describe-frozen.js';
import type { ServiceParts } from '../parts.js';

const describe = (store: Keystore, stored: StoredKey): Omit<CommandResult<'give-freeze'>, 'event'> => ({
  party: store.party,
  keyId: printId(stored.keyId),
  name: stored.terms.name ?? undefined,
  frozen: describeFrozen(store, stored),
});

/** Freezes a key on behalf of the operator, or lifts the operator's own freeze. */
export function freezeByOperator(
  { store, freezer }: KeyRing,
  { key, on = true }: CommandParams<'freeze'>,
  now: Date,
): CommandResult<'freeze'> {
  const stored = chooseKey(store, key);
  if (on) freezer.freeze(printId(stored.keyId), now);
  const lifted = on ? undefined : freezer.unfreeze(printId(stored.keyId));
  return { event: 'frozen', ...describe(store, stored), lifted };
}

export function giveFreeze(
  { context: { self, store, decisions } }: Pick<ServiceParts, 'context'>,
  { freeze }: CommandParams<'give-freeze'>,
): CommandResult<'give-freeze'> {
  const stored = store.key(fromHex(freeze.key)!);
  if (stored === undefined)
    throw new MpcError('USAGE', `${self} has no key ${freeze.key}`, {
      hint: 'freeze the key at the console of one of its holders',
    });
  decisions.add({ type: 'freeze', freeze });
  return { event: 'freeze-given', ...describe(store, stored) };
}
