/** Converts the stored changes of the approval policy, `approvals-HASH.change`, from version 1. */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import { byteString, decodeAs, encode, type PlainData } from '../../../core/codec.js';
import { hashOfContent, requestId } from '../../storage/audit/request-id.js';
import type { SecretFolder } from '../../storage/files/folder.js';
import { ifIntact } from './old-files.js';

const CHANGE_FILE = /^approvals-[0-9a-f]{64}\.change$/;
const MAX_BYTES = 16 * 2 ** 20;

const version1 = z.strictObject({
  version: z.literal(1),
  from: z.string(),
  request: byteString,
  approvals: z.array(z.unknown()),
});

const changeRequest = z.looseObject({
  nonce: byteString,
  client: z.string().nullable(),
  note: z.string().optional(),
  text: z.string(),
});

/** Returns the id that today's daemon gives the request, and under which it looks for an applied change. */
function idOf({ from, request }: z.output<typeof version1>): string {
  const { nonce, client, note, text } = decodeAs(changeRequest, request, MAX_BYTES);
  return requestId({
    from,
    operation: 'approvals',
    nonce: toHex(nonce),
    client: client ?? undefined,
    items: [`approvals ${hashOfContent(text)} ${text.length}`],
    noteHash: note === undefined ? undefined : hashOfContent(note),
  });
}

export function convertPolicyChanges(folder: SecretFolder): void {
  for (const name of folder.list().filter((each) => CHANGE_FILE.test(each))) {
    const bytes = ifIntact(() => folder.read(name, MAX_BYTES, 'check the disk'));
    const change = bytes && ifIntact(() => decodeAs(version1, bytes, MAX_BYTES));
    if (change === undefined) continue;
    // Version 1 has no mark of an interrupted change, so each change counts as applied.
    const applied = ifIntact(() => [idOf(change)]) ?? [];
    folder.replace(name, encode({ ...change, version: 2, gateRecords: [], applied } as PlainData));
  }
}
