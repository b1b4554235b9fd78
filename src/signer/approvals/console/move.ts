/**
 * Moves the consoles to new addresses. A move takes two changes of the approval policy:
 *
 * - The first change puts the new addresses into the policy's field `next`. Approvers can enrol passkeys at
 *   these addresses, but can do nothing else there.
 * - The second change replaces all addresses at once. If the domain changes, it also replaces all passkeys.
 *
 * As a result, each party always has exactly one address at which approvals count. Both changes are approved
 * with the old passkeys.
 */
import type { PartyName } from '../../../core/errors.js';
import type { NewPasskey } from '../../../policy/authoring/draft.js';
import { checkParty, edit, type PolicyTextEdit } from '../../../policy/authoring/edits.js';
import { removeAt, setAt } from '../../../policy/authoring/json-edits.js';
import { refusal } from '../../../policy/authoring/lookups.js';
import { isOriginOf } from '../../../policy/checks.js';
import type { ApprovalPolicy, PasskeySite } from '../../../policy/policy.js';
import { fieldOfRole, usersOf } from '../../../policy/users.js';
import { consoleOrigin, passkeyDomain } from './console-addresses.js';

const START = 'ecdsa-mpc approvals move-consoles PARTY=URL…';

/**
 * Starts a move, or updates its addresses. A party that is not in `urls` keeps its planned address if it has
 * one, and otherwise its current address.
 */
export const startMove: PolicyTextEdit<ReadonlyMap<PartyName, string>> = edit((policy, urls) => {
  const consoles = new Map(
    Array.from(policy.consoles, ([party, origin]) => [party, policy.next?.consoles.get(party) ?? origin]),
  );
  for (const [party, url] of urls) {
    checkParty(policy, party);
    consoles.set(party, consoleOrigin(party, url));
  }
  const domain = passkeyDomain(consoles);
  const keepsDomain = [...consoles.values()].every((origin) => isOriginOf(policy.rpId, origin));
  const next = { rpId: keepsDomain ? policy.rpId : domain, consoles: Object.fromEntries(consoles) };
  return setAt(policy.text, ['next'], next);
});

function nextOf({ next }: ApprovalPolicy): PasskeySite {
  if (next !== undefined) return next;
  throw refusal('no move of the consoles has been started', `start one: ${START}`);
}

export const cancelMove: PolicyTextEdit<undefined> = edit((policy) => {
  nextOf(policy);
  return removeAt(policy.text, ['next']);
});

export interface MoveReadiness {
  /** The passkeys that approvers have enrolled and confirmed at the new addresses. */
  readonly passkeys: readonly NewPasskey[];
  /**
   * The address at which each party says that it serves its console. A party that lies cannot change an
   * address, because the value is only compared with the one in `next`.
   */
  readonly served: ReadonlyMap<PartyName, string | undefined>;
}

/**
 * Completes the move. Throws `USAGE` if a user would be left without a passkey, or if a party does not
 * serve its new address yet.
 */
export const finishMove: PolicyTextEdit<MoveReadiness> = edit((policy, { passkeys, served }) => {
  const { rpId, consoles } = nextOf(policy);
  let text = setAt(removeAt(policy.text, ['next']), ['rpId'], rpId);
  for (const party of policy.consoles.keys()) {
    const origin = consoles.get(party);
    if (origin === undefined)
      throw refusal(`the move has no address for ${party}`, `name all parties: ${START}`);
    if (served.get(party) !== origin)
      throw refusal(
        `${party} is offline, or does not serve ${origin} yet`,
        `at ${party}, run \`ecdsa-mpc console setup ${origin}\` and restart the daemon`,
      );
    text = setAt(text, ['consoles', party], origin);
  }
  if (rpId === policy.rpId) return text;
  const missing: string[] = [];
  for (const [name, { role }] of usersOf(policy)) {
    const own = passkeys.flatMap(({ person, passkey }) => (person === name ? [passkey] : []));
    if (own.length === 0) missing.push(name);
    text = setAt(text, [fieldOfRole(role), name, 'passkeys'], own);
  }
  if (missing.length === 0) return text;
  throw refusal(
    `${missing.join(', ')} would be locked out: no passkey for ${rpId} has been confirmed at two consoles`,
    `run \`ecdsa-mpc console --invite ${missing[0]}\` at two parties, or remove an approver who has left`,
  );
});
