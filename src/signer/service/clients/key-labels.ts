/**
 * The descriptions and tags that clients of the AWS KMS API give to keys. They are stored only at this party,
 * and have no effect on approval rules.
 */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import type { JournalTable } from '../../storage/journal/journal.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { PublicParts } from '../parts.js';

export const labelsSchema = z.strictObject({
  description: z.string().nullable(),
  tags: z.array(z.strictObject({ TagKey: z.string(), TagValue: z.string() })),
});
export type KmsLabels = z.output<typeof labelsSchema>;

export class KeyLabels {
  readonly #context: PublicParts['context'];
  readonly #table: JournalTable<KmsLabels>;

  constructor(context: PublicParts['context']) {
    this.#context = context;
    this.#table = context.journal.table('key labels', labelsSchema);
  }

  of({ keyId }: ListedKey): KmsLabels | undefined {
    return this.#table.get(toHex(keyId));
  }

  /** Resolves when the change has been written to disk. */
  async change(key: ListedKey, change: Partial<KmsLabels>): Promise<void> {
    this.#table.put(toHex(key.keyId), { description: null, tags: [], ...this.of(key), ...change });
    await this.#context.synced();
  }
}
