/** Finds the files of the audit logs to merge, and checks that they come from one cluster. */
import { MpcError } from '../../../core/errors.js';
import { HashChainChecker, readLog } from '../audit/chain.js';
import { auditFiles } from '../audit/log.js';
import type { AuditRecord } from '../audit/record.js';
import { sizeOf } from '../files/blocks.js';
import { displayPath, isPlainFile } from '../files/files.js';

export async function firstRecord(path: string): Promise<(AuditRecord & { party: string }) | undefined> {
  for await (const { record } of readLog(path, new HashChainChecker()))
    return record && 'party' in record ? record : undefined;
  return undefined;
}

/**
 * Expands the given files and folders into a list of log files, oldest first.
 *
 * Files with the same first record are copies of one file, and only the longest copy is listed. For each
 * omitted copy, `heads` has the hash of its last record. The caller can then check that the longest copy
 * contains that record too.
 */
export async function logFilesOf(given: readonly string[]): Promise<{ paths: string[]; heads: string[] }> {
  const refused = (path: string, what: string): MpcError =>
    new MpcError('FILE', `${displayPath(path)} ${what}`, {
      hint: 'name audit logs, or folders with audit.log and audit-*.log',
    });
  const all = given.flatMap((path) => {
    const found = isPlainFile(path) ? [path] : auditFiles(path);
    if (found.length === 0) throw refused(path, 'has no audit log');
    return found;
  });
  const files = new Map<string, { path: string; party: string; n: number; time: string }>();
  const heads: string[] = [];
  for (const path of [...new Set(all)].sort((one, other) => sizeOf(other) - sizeOf(one))) {
    const first = await firstRecord(path);
    if (first === undefined) throw refused(path, 'does not begin as an audit log does');
    if (files.has(first.hash)) {
      let head = first.hash;
      for await (const { record } of readLog(path, new HashChainChecker())) head = record?.hash ?? head;
      heads.push(head);
    } else files.set(first.hash, { ...first, path });
  }
  // Sort by record number, because clocks can jump. But if a party lost its log and started a new one, its
  // record numbers begin at 1 again. Only in that case, sort by time.
  const starts = [...files.values()].flatMap(({ n, party }) => (n === 1 ? [party] : []));
  const isRestarted = new Set(starts).size < starts.length;
  const sorted = [...files.values()].sort(
    (a, b) => (isRestarted && Date.parse(a.time) - Date.parse(b.time)) || a.n - b.n,
  );
  return { paths: sorted.map(({ path }) => path), heads };
}

/**
 * Checks that log files come from one cluster. A log does not name its cluster, so two files count as related
 * if one continues the other, or if they have a key or a request in common.
 */
export class ClusterCheck {
  readonly #files = new Map<string, { ids: Set<string>; previous: string; head: string }>();

  take(file: string, record: AuditRecord): void {
    const known = this.#files.get(file) ?? {
      ids: new Set(),
      previous: record.n > 1 ? record.previous : record.hash,
      head: '',
    };
    this.#files.set(file, known);
    known.head = record.hash;
    const id = ('key' in record && record.key) || (record.event === 'requested' && record.id);
    if (id) known.ids.add(id);
  }

  /**
   * Throws `FILE` unless all files are related, directly or through other files. A file that mentions no key
   * and no request is always accepted.
   */
  check(): void {
    const firstUsed = (): string | undefined => [...this.#files].find(([, { ids }]) => ids.size > 0)?.[0];
    const first = firstUsed();
    const reached = new Set<string>();
    for (let size = -1; size < reached.size;) {
      size = reached.size;
      for (const [file, { ids, previous, head }] of this.#files) {
        const marks = [...ids, previous, head];
        if (file !== first && !marks.some((mark) => reached.has(mark))) continue;
        for (const mark of marks) reached.add(mark);
        this.#files.delete(file);
      }
    }
    const other = firstUsed();
    if (other !== undefined)
      throw new MpcError(
        'FILE',
        `${displayPath(other)} seems to be from a different cluster than ${displayPath(first!)}: they have no key or request in common`,
        {
          hint: 'leave one out, or add the log of a party that has worked with both',
        },
      );
  }
}
