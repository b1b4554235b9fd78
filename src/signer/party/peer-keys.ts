/**
 * Keeps what this party must remember of the parties' TLS keys, in the file `peer-keys.json`:
 *
 * - the keys that the operator has locked
 * - the pins that the daemon has last used, so that it notices a change that was made while it was stopped
 * - the last key of each peer whose key is not pinned, so that it can be locked while that peer is down
 *
 * The file is in the state folder, where no bundle replaces it, and which is writable even in a pod.
 */
import { z } from 'zod';
import { MpcError, type PartyName } from '../../core/errors.js';
import { savedText } from '../../core/saved-text.js';
import { didYouMean } from '../../core/similar.js';
import { quoted } from '../../core/untrusted.js';
import { type ClusterConfig, type ClusterParty, partiesOf } from '../config/cluster.js';
import { type PresentedCertificate, pinOf } from '../network/certificate.js';
import type { TlsKeyLock } from '../network/locks.js';
import { digest, party } from '../storage/audit/fields.js';
import { checkedJson } from '../storage/files/checked-json.js';
import { displayPath, jsonIn, newerVersion } from '../storage/files/files.js';
import type { SecretFolder } from '../storage/files/folder.js';
import type { KeyLog } from './key-log.js';

export const PEER_KEYS_FILE = 'peer-keys.json';
const VERSION = 1;
const MAX_BYTES = 1024 * 1024;
const HINT = 'restore the file, or remove it and repeat every `ecdsa-mpc certs lock`';

export const peerKeysSchema = z.strictObject({
  version: z.literal(VERSION),
  locks: z.array(z.strictObject({ peer: party, publicKey: digest.optional(), since: z.iso.datetime() })),
  /** Missing until a daemon has started. */
  pins: z.array(z.strictObject({ peer: party, pin: digest })).optional(),
  seen: z.array(z.strictObject({ peer: party, publicKey: digest, fingerprint: digest })),
});
type Content = z.output<typeof peerKeysSchema>;
export type StoredLock = Content['locks'][number];

type Folder = Pick<SecretFolder, 'path' | 'read' | 'replace'>;
type Parties = Pick<ClusterConfig, 'parties'>;

/** Throws `FILE` if the file is damaged, because a party must not run without its locks. */
function readContent(folder: Folder): Content {
  const bytes = folder.read(PEER_KEYS_FILE, MAX_BYTES, HINT);
  if (bytes === undefined) return { version: VERSION, locks: [], seen: [] };
  const path = `${folder.path}/${PEER_KEYS_FILE}`;
  const json = jsonIn(savedText(bytes), path);
  const { data } = peerKeysSchema.safeParse(json);
  if (data !== undefined) return data;
  if (Number(Object(json).version) > VERSION) throw newerVersion(path);
  throw new MpcError('FILE', `${displayPath(path)} is damaged`, { hint: HINT });
}

export const locksIn = (folder: Folder): readonly StoredLock[] => readContent(folder).locks;

export interface PeerKeysOptions extends Pick<KeyLog, 'record' | 'sync'> {
  readonly self: PartyName;
  readonly folder: Folder;
  /** Makes the running party obey these locks. */
  readonly enforce?: ((locks: readonly TlsKeyLock[]) => void) | undefined;
}

export class PeerKeys {
  readonly #options: PeerKeysOptions;
  #content: Content;

  constructor(options: PeerKeysOptions) {
    this.#options = options;
    this.#content = readContent(options.folder);
    options.enforce?.(this.locks);
  }

  get locks(): readonly StoredLock[] {
    return this.#content.locks;
  }

  /** Locks the present key of `peer`. Throws `USAGE` unless that is a peer, and `FILE`. */
  lock(cluster: Parties, peer: PartyName, now: Date): StoredLock {
    const { record, sync, enforce } = this.#options;
    const publicKey = this.#presentKey(this.#peerIn(cluster, peer));
    const known = this.locks.find((each) => each.peer === peer && each.publicKey === publicKey);
    const lock = known ?? { peer, publicKey, since: now.toISOString() };
    const locks = known ? [...this.locks] : [...this.locks, lock];
    // A lock takes effect before it waits for the disk. It is recorded even if it is not new, because a crash
    // may have come between the file and the record.
    enforce?.(locks);
    this.#write({ ...this.#content, locks });
    record({ event: 'key-locked', peer, publicKey });
    sync();
    return lock;
  }

  /** Lifts and returns all locks of `peer`, which may have left the cluster. Throws like {@link lock}. */
  unlock(cluster: Parties, peer: PartyName): readonly StoredLock[] {
    const { record, sync, enforce } = this.#options;
    const lifted = this.locks.filter((each) => each.peer === peer);
    if (lifted.length === 0) {
      this.#peerIn(cluster, peer);
      return lifted;
    }
    // The records come first, so that no key is accepted again without one.
    for (const { publicKey } of lifted) record({ event: 'key-unlocked', peer, publicKey });
    sync();
    this.#write({ ...this.#content, locks: this.locks.filter((each) => each.peer !== peer) });
    enforce?.(this.locks);
    return lifted;
  }

  /** Returns the locks, and whether each refuses the key that its party has now, as far as that is known. */
  describeLocks({ parties }: Parties): (StoredLock & { isPresent: boolean })[] {
    return this.locks.map((lock) => {
      const listed = parties.find(({ name }) => name === lock.peer);
      const present = listed && (this.#presentKey(listed) ?? lock.publicKey);
      return { ...lock, isPresent: listed !== undefined && (lock.publicKey ?? present) === present };
    });
  }

  /** Records each pin that differs from the last one in use. That includes added and removed parties. */
  usePins({ parties }: Parties): void {
    const { record, sync } = this.#options;
    const pins = parties.flatMap((each) => {
      const pin = pinOf(each);
      return pin === undefined ? [] : { peer: each.name, pin };
    });
    const before = this.#content.pins;
    const changes = [...new Set([...(before ?? []), ...pins].map(({ peer }) => peer))].flatMap((peer) => {
      const [formerPin, pin] = [before, pins].map((all) => all?.find((each) => each.peer === peer)?.pin);
      return before === undefined || formerPin === pin ? [] : { peer, formerPin, pin };
    });
    if (before !== undefined && changes.length === 0) return;
    // After a crash in between, the next start repeats the records. In the other order they would be lost.
    for (const change of changes) record({ event: 'pin-changed', ...change });
    if (changes.length > 0) sync();
    this.#write({ ...this.#content, pins });
  }

  /** Remembers the key with which `peer` has connected, unless the cluster file names it. */
  connected(peer: ClusterParty, { publicKey, fingerprint }: PresentedCertificate): void {
    if (peer.publicKey !== undefined || this.#seen(peer)?.fingerprint === fingerprint) return;
    const others = this.#content.seen.filter((each) => each.peer !== peer.name);
    this.#write({ ...this.#content, seen: [...others, { peer: peer.name, publicKey, fingerprint }] });
  }

  #presentKey(peer: ClusterParty): string | undefined {
    const seen = this.#seen(peer);
    const isOutdated = peer.fingerprint !== undefined && peer.fingerprint !== seen?.fingerprint;
    return peer.publicKey ?? (isOutdated ? undefined : seen?.publicKey);
  }

  #seen({ name }: ClusterParty): Content['seen'][number] | undefined {
    return this.#content.seen.find(({ peer }) => peer === name);
  }

  #peerIn(cluster: Parties, name: string): ClusterParty {
    const { self } = this.#options;
    const peers = partiesOf(cluster).filter((each) => each !== self);
    if (name === self)
      throw new MpcError('USAGE', `${self} cannot lock its own key`, {
        hint: `run this command at the other parties: ${peers.join(', ')}`,
      });
    const found = cluster.parties.find((each) => each.name === name);
    if (found !== undefined) return found;
    throw new MpcError('USAGE', `${quoted(name)} is not a party of the cluster`, {
      hint: `${didYouMean(name, peers)}name one of: ${peers.join(', ')}`,
    });
  }

  #write(content: Content): void {
    const bytes = checkedJson(PEER_KEYS_FILE, peerKeysSchema, MAX_BYTES, content);
    this.#options.folder.replace(PEER_KEYS_FILE, bytes);
    this.#content = content;
  }
}
