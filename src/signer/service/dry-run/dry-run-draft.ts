/**
 * Tries messages against a draft of the approval policy. A daemon and the command line both use this file, so
 * it needs only the public part of a key.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { didYouMean } from '../../../core/similar.js';
import { quoted } from '../../../core/untrusted.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { listingsAt } from '../../../policy/authoring/holds.js';
import { catalogOf } from '../../../policy/content/catalog.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { checkSender } from '../../../policy/users.js';
import type { CommandParams } from '../../api/schemas.js';
import { type ClusterConfig, partiesOf } from '../../config/cluster.js';
import type { ApprovalRequest } from '../../daemon/approvals/approval-request.js';
import { chooseKey } from '../../party/choose-key.js';
import type { DecodedItem } from '../../party/operation.js';
import { kindOf, requestItemOf } from '../../party/operations/sign.js';
import { inForce } from '../../party/sharings.js';
import { type DecodingKey, decodeItems } from '../../party/signing/messages.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import type { SamplePayment } from './sample-payment.js';

/** The key that would sign. A stand-in for a real key has no `id` and no `holders`. */
export interface TriedKey {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly holders?: readonly PartyName[] | undefined;
  readonly kinds: readonly string[];
  readonly sharing: DecodingKey;
}

export interface DraftTrial {
  readonly draft: ApprovalPolicy;
  readonly key: TriedKey;
  /** One of `items` and `sample` is set. */
  readonly items: CommandParams<'dry-run'>['items'];
  readonly sample: SamplePayment | undefined;
  readonly from: PartyName;
  readonly client: string | undefined;
  readonly sender?: string | undefined;
  /** Undefined if there is no cluster file. */
  readonly cluster: Pick<ClusterConfig, 'parties' | 'hosts'> | undefined;
}

/** The key need not be named if it is the only one that signs `kind`. */
export function triedKeyIn(store: PublicStore, wanted: string | undefined, kind?: string): TriedKey {
  const [only, other] =
    kind === undefined ? [] : store.list().filter(({ terms }) => terms.kinds.includes(kind));
  const stored = chooseKey(store, wanted ?? (only && !other ? printId(only.keyId) : undefined));
  const { name, kinds } = stored.terms;
  const { sharing } = inForce(stored);
  return { id: printId(stored.keyId), name: name ?? undefined, holders: sharing.parties, kinds, sharing };
}

/**
 * Returns the request as a party would see it under the draft: its messages are decoded with the draft's
 * tokens, chains, contracts and names. Throws `USAGE` if `from` could not ask, and otherwise like
 * {@link decodeItems}.
 */
export async function requestUnder(trial: DraftTrial): Promise<ApprovalRequest> {
  const { draft, key, items, sample, from, client, sender, cluster } = trial;
  if (sender !== undefined) checkSender(draft, sender);
  const requesters = key.holders ?? (cluster && partiesOf(cluster));
  if (requesters?.includes(from) === false)
    throw new MpcError('USAGE', `${quoted(from, 40)} is not a party that could ask for this signature`, {
      hint: `${didYouMean(from, requesters)}choose among ${requesters.join(', ')}`,
    });
  const decode = (some: NonNullable<typeof items>): Promise<readonly DecodedItem[]> =>
    decodeItems(
      some.map((item) => requestItemOf(item, kindOf(item, key.kinds, key.sharing.curve.name))),
      key.sharing,
      {
        ...catalogOf(draft),
        names: listingsAt(draft, new Date()),
        payees: draft.payees,
        hosts: cluster?.hosts ?? new Map(),
      },
      { isDryRun: true },
    );
  const kind =
    sample && kindOf({ kind: sample.kind, message: new Uint8Array() }, key.kinds, key.sharing.curve.name);
  const messages = sample
    ? [await sample.messageFor(key.sharing, async (message) => (await decode([{ kind, message }]))[0]!)]
    : await decode(items!);
  // The request needs no id, because nobody can have approved or rejected it.
  return {
    id: '',
    from,
    client,
    operation: 'sign',
    summary: '',
    key: key.id,
    parties: key.holders,
    messages,
    senders: sender === undefined ? undefined : [sender],
  };
}
