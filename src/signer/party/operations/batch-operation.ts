/**
 * A batch operation lets the parties approve the refresh or resharing of many keys at once
 * (docs/security/protocol.md §12). It lists an ordinary request for each key. The batch operation itself runs
 * no protocol: the code in signer/daemon/batch-operations runs the listed requests one by one.
 */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { allOf } from '../../../mpc/crypto/access/policy.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { countOf } from '../../../policy/content/message-type.js';
import { partiesOf } from '../../config/cluster.js';
import { BatchMerkleTree } from '../../storage/audit/batch-merkle-tree.js';
import { backupField } from '../backups/backup-field.js';
import { gated } from '../gate.js';
import type {
  CallableOperation,
  DecodedItem,
  KeyHolder,
  OperationOutcome,
  Participants,
} from '../operation.js';
import { commonRequestFields, keyField, refused } from '../request-fields.js';
import { type BatchEntry, describeEntries, entryField, MAX_BATCH_OPERATION_KEYS } from './batch-entry.js';
import { holderFields } from './holder-changes.js';
import { resultOf } from './results.js';

const keysField = z.array(keyField.unwrap()).max(MAX_BATCH_OPERATION_KEYS).optional();

const refreshParams = z.strictObject({
  /** The keys to process. The default is all keys of this party. */
  keys: keysField,
  except: keysField,
  /** Whether to include the keys that an earlier run has already processed. */
  again: z.boolean().optional(),
  /** The destination of the backups: a public recovery key (PEM), and the absolute path of a folder. */
  backups: z.strictObject({ to: backupField.shape.to, folder: backupField.shape.file }).optional(),
});
const reshareParams = refreshParams.extend(holderFields);
export type BatchOperationParams = z.output<typeof reshareParams>;

export type BatchOperationName = 'refresh-all' | 'reshare-all';

const requestOf = <N extends BatchOperationName>(name: N) =>
  z.strictObject({
    operation: z.literal(name),
    ...commonRequestFields,
    entries: z.array(entryField).min(1).max(MAX_BATCH_OPERATION_KEYS),
  });
const refreshRequest = requestOf('refresh-all');
const reshareRequest = requestOf('reshare-all');
export type BatchOperationRequest = z.output<typeof refreshRequest | typeof reshareRequest>;

export interface BatchOperationOutcome extends OperationOutcome {
  readonly done: number;
  readonly skipped: number;
}

const result = resultOf({ done: z.int(), skipped: z.int() }, ({ done, skipped }: BatchOperationOutcome) => ({
  done,
  skipped,
}));

export const treeOf = (entries: readonly BatchEntry[]): BatchMerkleTree =>
  new BatchMerkleTree(entries.map(({ id }) => toHex(id)));

const shared = {
  makesShares: false,
  result,
  exclusive: false,
  nameAfter: (): undefined => undefined,

  requestOf(): never {
    throw new MpcError('BUG', 'a batch operation must be built from the requests for its keys');
  },

  participants({ operation, entries }: BatchOperationRequest, { cluster, store }: KeyHolder): Participants {
    const isValid =
      entries.every(({ resharing }) => (resharing === null) === (operation === 'refresh-all')) &&
      new Set(entries.map(({ key }) => toHex(key))).size === entries.length;
    if (!isValid) throw refused('the batch names a key twice, or has keys of another operation');
    const parties = [...new Set(entries.flatMap((entry) => entry.parties))].toSorted();
    const unknownParties = parties.filter((name) => !partiesOf(cluster).includes(name));
    if (unknownParties.length > 0)
      throw refused(`${unknownParties.join(', ')} are not in ${store.party}'s cluster file`);
    // The return type needs a curve and a signing policy. This operation uses no key, so any values will do,
    // as long as all participants use the same ones.
    return { parties, curve: curveByName('P-256'), policy: allOf(parties), hasSetup: false };
  },

  async decode({ entries }: BatchOperationRequest, { store }: KeyHolder): Promise<readonly DecodedItem[]> {
    const reading = describeEntries(entries, store);
    return [{ kind: 'lot', path: [], message: new Uint8Array(), ...reading, facts: {}, digests: [] }];
  },

  run: gated(
    'in the request for each key',
    (): Promise<never> => Promise.reject(refused('a batch operation has no session of its own')),
  ),
} as const;

export const refreshAll: CallableOperation<
  z.output<typeof refreshParams>,
  z.output<typeof refreshRequest>,
  typeof result
> = {
  ...shared,
  name: 'refresh-all',
  words: 'refresh the shares of many keys',
  autoMayApprove: true,
  params: refreshParams,
  request: refreshRequest,
  facts: ({ entries }) => ({
    summary: `refresh ${countOf(entries.length, 'key')}`,
    items: [treeOf(entries).item],
  }),
};

export const reshareAll: CallableOperation<
  BatchOperationParams,
  z.output<typeof reshareRequest>,
  typeof result
> = {
  ...shared,
  name: 'reshare-all',
  words: 'give many keys other holders',
  autoMayApprove: false,
  params: reshareParams,
  request: reshareRequest,
  facts: ({ entries }) => ({
    summary: `give ${countOf(entries.length, 'key')} other holders`,
    items: [treeOf(entries).item],
  }),
};
