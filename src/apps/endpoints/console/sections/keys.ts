/**
 * The routes and CSS of the Keys page. A party may have thousands of keys, so only the keys on the current
 * page are loaded in full.
 */
import { setImmediate } from 'node:timers/promises';
import { throwIfAborted } from '../../../../core/errors.js';
import { memoized } from '../../../../core/memoized.js';
import { policyWords } from '../../../../mpc/crypto/access/policy-words.js';
import { printId } from '../../../../mpc/protocol/key-share.js';
import { addressesOf } from '../../../../policy/content/addresses.js';
import type { KeyDescription } from '../../../../signer/api/schemas.js';
import { chooseKey } from '../../../../signer/party/choose-key.js';
import { networkOfSharing } from '../../../../signer/party/key-network.js';
import { inForce, isPending } from '../../../../signer/party/sharings.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { describePublicKey, describeWithFreezes } from '../../../../signer/service/describe/describe.js';
import { withBackupFiles } from '../../../../signer/service/describe/describe-backups.js';
import { frozenHolders } from '../../../../signer/service/describe-frozen.js';
import { parse } from '../../../../signer/service/parse.js';
import type { Service } from '../../../../signer/service/service.js';
import type { ListedKey, PublicStore } from '../../../../signer/storage/keystore/keystore.js';
import { listQuerySchema } from '../paging.js';
import { whyNoProposals } from './approvers.js';
import { type ConsoleSection, EVERYBODY } from './section.js';

const KEYS_ON_PAGE = 20;

export interface ShownKey extends KeyDescription {
  /** The signing policy in words, such as `2 of 3 (alice, bob, charlie)`. */
  readonly holders: string;
  /**
   * The key's addresses, by blockchain name. Empty while the key is pending, that is, until all holders have
   * confirmed their shares. Nobody may send funds to the key before then.
   */
  readonly addresses: Readonly<Record<string, string>>;
  /** The holders that are not known to have a backup of their current share. */
  readonly withoutBackup: readonly string[];
  /** Those of them whose backup is missing only at the peers that must keep a copy. */
  readonly withoutCopies: readonly string[];
}

export interface KeysView {
  readonly keys: readonly ShownKey[];
  readonly page: number;
  readonly pages: number;
  /** `found` is the number of keys that match the search, and `all` is the total number of keys. */
  readonly found: number;
  readonly all: number;
  readonly frozen: number;
  readonly noProposals: string | undefined;
  /**
   * The values that a watch-only Bitcoin wallet needs, keyed by the label that the page shows. Set only on
   * the detail page of a key that signs Bitcoin transactions.
   */
  readonly wallet?: Readonly<Record<string, string | undefined>> | undefined;
}

/** A cache of each key's addresses, by key id. The addresses of a key never change. */
const knownAddresses = memoized((_: PublicStore) => new Map<string, ShownKey['addresses']>());

export async function addressesIn(store: PublicStore, key: ListedKey): Promise<ShownKey['addresses']> {
  if (isPending(inForce(key))) return {};
  const known = knownAddresses(store);
  const id = printId(key.keyId);
  if (!known.has(id)) {
    await setImmediate();
    const stored = store.key(key.keyId);
    if (stored === undefined) return {};
    const { sharing } = inForce(stored);
    known.set(id, { ...(await addressesOf(sharing.publicKey, networkOfSharing(sharing))) });
  }
  return known.get(id)!;
}

async function show({ context: { store }, daemon }: Service, key: ListedKey): Promise<ShownKey[]> {
  const addresses = await addressesIn(store, key);
  const stored = store.key(key.keyId);
  if (stored === undefined) return [];
  const described = withBackupFiles(store, daemon, describeWithFreezes(store, stored));
  const { parties: withoutBackup = [], withoutCopies = [] } = daemon.coverage.missing([stored])[0] ?? {};
  return [{ ...described, holders: policyWords(described.policy), addresses, withoutBackup, withoutCopies }];
}

const isFrozen = (store: PublicStore, key: ListedKey): boolean => frozenHolders(store, key).length > 0;

/**
 * The minimum length of a search text that is compared with ids and addresses. A shorter text would match too
 * many of them.
 */
const MIN_ID_SEARCH_LENGTH = 6;

async function matches(store: PublicStore, key: ListedKey, find: string): Promise<boolean> {
  const { name, kinds, state } = key.terms;
  const words = [name, ...kinds, state, isFrozen(store, key) ? 'frozen' : null];
  if (words.some((word) => word?.includes(find))) return true;
  if (find.length < MIN_ID_SEARCH_LENGTH) return false;
  const texts = [printId(key.keyId), ...Object.values(await addressesIn(store, key))];
  return texts.some((text) => text.toLowerCase().includes(find));
}

export const BY_NAME = new Intl.Collator('en', { numeric: true });

/**
 * Returns one page of keys. Frozen keys come first, then named keys, then unnamed keys, and archived keys
 * last.
 */
async function listKeys(call: ConsoleCall): Promise<KeysView> {
  const { service, user } = call;
  const { store } = service.context;
  const query = parse(listQuerySchema, call.input);
  const find = query.find.replaceAll(/\s/g, '').toLowerCase();
  const all = store.list();
  const frozen = new Set(all.filter((key) => isFrozen(store, key)));
  const found: ListedKey[] = [];
  for (const key of all) {
    throwIfAborted(user.signal);
    if (find === '' || (await matches(store, key, find))) found.push(key);
  }
  const rank = (key: ListedKey): number =>
    frozen.has(key) ? 0 : key.terms.state === 'archived' ? 3 : key.terms.name === null ? 2 : 1;
  found.sort((a, b) => rank(a) - rank(b) || BY_NAME.compare(a.terms.name ?? '', b.terms.name ?? ''));
  const pages = Math.max(1, Math.ceil(found.length / KEYS_ON_PAGE));
  const page = Math.min(query.page, pages);
  const shown = found.slice((page - 1) * KEYS_ON_PAGE, page * KEYS_ON_PAGE);
  const keys = (await Promise.all(shown.map((key) => show(service, key)))).flat();
  const noProposals = whyNoProposals(call);
  return { keys, page, pages, found: found.length, all: all.length, frozen: frozen.size, noProposals };
}

async function walletOf({ self, store }: Service['context'], listed: ListedKey): Promise<KeysView['wallet']> {
  const key = store.key(listed.keyId);
  if (key === undefined || isPending(inForce(key)) || !key.terms.kinds.includes('bitcoin')) return undefined;
  const { internalKey, xpub, fingerprint, descriptors } = await describePublicKey(self, key);
  return { 'internal key': internalKey, xpub, fingerprint, descriptor: descriptors?.wallet };
}

export const KEYS: ConsoleSection = {
  routes: {
    'GET /keys': [EVERYBODY, listKeys],
    'GET /keys/:key': [
      EVERYBODY,
      async (call): Promise<KeysView> => {
        const { store } = call.service.context;
        const key = chooseKey(store, call.params.key);
        const keys = await show(call.service, key);
        const wallet = await walletOf(call.service.context, key);
        return {
          keys,
          wallet,
          page: 1,
          pages: 1,
          found: 1,
          all: 1,
          frozen: 0,
          noProposals: whyNoProposals(call),
        };
      },
    ],
  },
  style: `
.figure { margin: 0; font-size: 1.5rem; font-weight: 600; line-height: 1.3; }
.figures { grid-template-columns: repeat(auto-fit, minmax(min(100%, 7rem), 1fr)); }
.figures > .card { padding: 1rem 1.25rem; }
.figures p { margin: 0; }
.key h2 { display: inline; margin: 0; }
.key h2 a { color: inherit; }
.key dl { margin: 0.375rem 0 0; row-gap: 0.125rem; }
.key dd button { min-height: 2rem; margin: 0.25rem 0; }
.finder { margin-bottom: 1rem; }
.turner { display: flex; align-items: center; justify-content: space-between; gap: 1rem; }
.turner .buttons { margin: 0; }
.turner a { color: inherit; }
@media (max-width: 40rem) { .figures { gap: 0.5rem; } .figures > .card { padding: 0.75rem; } .figure { font-size: 1.125rem; } }
`,
};
