/** The Ethereum accounts of a client: its keys that sign a kind of Ethereum, or keys that are derived from them. */
import { setImmediate } from 'node:timers/promises';
import { isPathPattern } from '../../approvals/paths.js';
import { MpcError } from '../../core/errors.js';
import { quoted } from '../../core/untrusted.js';
import { parsePath } from '../../crypto/curve/derivation.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import { allowsKind, forbidden } from '../clients/clients.js';
import { checkSigner } from '../clients/paths.js';
import { checkRight } from '../clients/rights.js';
import type { ClientSession } from '../clients/session.js';
import type { CommandResult } from '../schemas.js';

const KINDS = ['ethereum', 'ethereum-message', 'ethereum-typed-data'] as const;
export type EthereumKind = (typeof KINDS)[number];

export interface Account {
  /** With its checksum. */
  readonly address: string;
  /** The whole id of the key. */
  readonly key: string;
  /** Undefined for the key itself. */
  readonly path: string | undefined;
  /** What the client may have signed with the key. */
  readonly kinds: readonly EthereumKind[];
  readonly isEnabled: boolean;
}

/** Which accounts a client wants to use. An empty list chooses all of its keys, or the paths that it was given. */
export interface Choice {
  readonly keys: readonly string[];
  readonly paths: readonly string[];
}

export const MAX_ACCOUNTS = 1_000;
/** How many accounts the last `*` of a path stands for. */
const PER_STAR = 20;
const MAX_REMEMBERED = 20_000;

export class Accounts {
  /** By client, key and path. The rights of a client never change. */
  readonly #addresses = new Map<string, Promise<string | undefined>>();

  /** Throws `FORBIDDEN` for a client that signs nothing of Ethereum, and `USAGE` for a faulty choice. */
  async list(session: ClientSession, choice: Choice): Promise<Account[]> {
    const keys = keysOf(session, choice.keys);
    const patterns = choice.paths.length > 0 ? choice.paths : (session.client.path ?? ['m']);
    const paths = [...new Set(patterns.flatMap(pathsOf))];
    if (keys.length * paths.length > MAX_ACCOUNTS)
      throw new MpcError('USAGE', `the client has more than ${MAX_ACCOUNTS} accounts at this URL`, {
        hint: 'choose some: add ?key=NAME or ?path=0/5 to the URL',
      });
    for (const path of paths) checkSigner(session.client, path === undefined ? [] : parsePath(path));
    const accounts: Account[] = [];
    for (const listed of keys)
      for (const path of paths) {
        const key = printId(listed.keyId);
        const address = await this.#addressOf(session, key, path);
        const isEnabled = listed.terms.state === 'enabled';
        if (address !== undefined)
          accounts.push({ address, key, path, kinds: kindsOf(session, listed), isEnabled });
      }
    return accounts;
  }

  /** The account that is to sign a message of `kind`. Throws `FORBIDDEN` when the client has none with that address. */
  async find(session: ClientSession, choice: Choice, address: string, kind: EthereumKind): Promise<Account> {
    const all = await this.list(session, choice);
    const same = all.filter((each) => each.address.toLowerCase() === address.toLowerCase());
    const fitting = same.filter(({ kinds }) => kinds.includes(kind));
    const account = fitting.find(({ isEnabled }) => isEnabled) ?? fitting[0];
    if (account !== undefined) return account;
    if (same.length > 0)
      throw forbidden(
        session.client,
        `have ${kind} signed with ${address}`,
        `both the key and the client need the message type ${kind}: see \`ecdsa-mpc keys\` and \`ecdsa-mpc clients list\``,
      );
    throw new MpcError('FORBIDDEN', `${address} is not an account of the client ${session.client.name}`, {
      hint: 'eth_accounts lists its accounts; for a derived key add its path to the URL, such as ?path=0/5',
    });
  }

  /** The calls of a batch come together, and share one derivation. */
  async #addressOf(
    session: ClientSession,
    key: string,
    path: string | undefined,
  ): Promise<string | undefined> {
    const name = `${session.client.accessKeyId} ${key} ${path}`;
    if (this.#addresses.size >= MAX_REMEMBERED) this.#addresses.clear();
    const derived = this.#addresses.get(name) ?? addressOf(session, key, path);
    this.#addresses.set(name, derived);
    let address: string | undefined;
    try {
      address = await derived;
      return address;
    } finally {
      if (address === undefined) this.#addresses.delete(name);
    }
  }
}

/** `undefined` for a key that is not complete, or has no derived keys. */
async function addressOf(
  session: ClientSession,
  key: string,
  path: string | undefined,
): Promise<string | undefined> {
  // A thousand addresses take seconds. Let other requests be served in between.
  await setImmediate();
  try {
    return ((await session.run('public-key', { key, path })) as CommandResult<'public-key'>).ethereum;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'USAGE') return undefined;
    throw error;
  }
}

const kindsOf = ({ client }: ClientSession, { keyId, terms }: ListedKey): EthereumKind[] =>
  KINDS.filter((kind) => terms.kinds.includes(kind) && allowsKind(client, keyId, kind));

/** The client's keys for Ethereum: all, or those with these names or ids. Throws `FORBIDDEN` when it has none. */
export function keysOf(session: ClientSession, wanted: readonly string[] = []): ListedKey[] {
  checkRight(session.client, 'sign');
  const all = session.keys.filter((key) => kindsOf(session, key).length > 0);
  if (all.length === 0)
    throw forbidden(
      session.client,
      'have anything signed for Ethereum',
      `the client and one of its keys need one of the message types ${KINDS.join(', ')}`,
    );
  if (wanted.length === 0) return all;
  return [...new Set(wanted)].map((name) => {
    const key = all.find(({ keyId, terms }) => terms.name === name || printId(keyId) === name);
    if (key !== undefined) return key;
    throw new MpcError('USAGE', `the client has no key ${quoted(name, 80)} for Ethereum`, {
      hint: 'correct `key` in the URL: GET /v1/keys lists the keys',
    });
  });
}

/** The paths that are listed for a pattern; `undefined` is the key itself. A `*` before the last one stands for 0. */
function pathsOf(pattern: string): (string | undefined)[] {
  if (!isPathPattern(pattern))
    throw new MpcError('USAGE', `${quoted(pattern, 80)} is not the path of a derived key`, {
      hint: 'correct `path` in the URL: write for example 0/5, 7/*, or m for the key itself',
    });
  if (pattern === 'm') return [undefined];
  if (!pattern.includes('*')) return [pattern];
  return Array.from({ length: PER_STAR }, (_, index) =>
    pattern.replace(/\*(?=[^*]*$)/, String(index)).replaceAll('*', '0'),
  );
}
