/** How commands reach the daemon of `--self`, and what they do where none is up. */
import { resolve } from 'node:path';
import { MpcError, type PartyName } from '../core/errors.js';
import type { ServeFiles } from '../doors/serve.js';
import type { EventSink } from '../party/events.js';
import type { OperationName, OrderOf } from '../party/operations/table.js';
import type { OperationResult } from '../service/schemas.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { CommandContext, SharedOptions } from './options.js';
import { partyOptions } from './party-command.js';
import { stateFolder, withStore } from './store.js';
import { programVersion } from './version.js';

/** Reads the cluster file, and the settings of its party `self`, each time that the result is called. */
export async function filesOf(options: SharedOptions, self: PartyName): Promise<() => ServeFiles> {
  const [{ clusterParty, loadCluster }, { loadSettings }] = await Promise.all([
    import('../config/cluster.js'),
    import('../config/settings.js'),
  ]);
  return () => {
    const cluster = loadCluster(options.config, options);
    clusterParty(cluster, self);
    const folder = stateFolder(options, cluster, self);
    return { cluster, settings: loadSettings({ stateFolder: folder, file: options.settings }) };
  };
}

/** The control socket of the daemon of `self`; undefined when none is up. */
export async function findDaemon(options: SharedOptions, self: PartyName): Promise<string | undefined> {
  const [read, { isDaemonUp }] = await Promise.all([
    filesOf(options, self),
    import('../doors/control/client.js'),
  ]);
  const { settings } = read();
  return (await isDaemonUp(settings.control)) ? settings.control : undefined;
}

/** The same, for a command that needs a daemon. Throws `UNREACHABLE`. */
export async function requireDaemon(options: SharedOptions, self: PartyName): Promise<string> {
  const socket = await findDaemon(options, self);
  if (socket === undefined) throw noDaemon(self);
  return socket;
}

export const noDaemon = (self: PartyName): MpcError =>
  new MpcError('UNREACHABLE', `no daemon of ${self} is up`, {
    hint: `start it: ecdsa-mpc serve --self ${self}`,
  });

/** What an order may depend on. */
export interface KeyFacts {
  readonly keyId: string;
  readonly kinds: readonly string[];
  /** SEC 1 uncompressed, hex. */
  readonly publicKey: string;
}

/** Finds a key as an order does. With a `path`, the public key is the derived one. */
export type FindKey = (key: string | undefined, path: string | undefined) => Promise<KeyFacts>;

const keysAt =
  (socket: string, signal: AbortSignal): FindKey =>
  async (key, path) => {
    const { runCommand } = await import('../doors/control/client.js');
    const { keyId, publicKey } = await runCommand({ socket, signal }, 'public-key', { key, path });
    const { keys } = await runCommand({ socket, signal }, 'keys', { after: keyId.slice(0, -1) });
    return { keyId, publicKey, kinds: keys.find((each) => each.keyId === keyId)?.kinds ?? [] };
  };

const keysIn =
  (store: Keystore): FindKey =>
  async (key, path) => {
    const [{ chooseKey }, { describePublicKey }] = await Promise.all([
      import('../party/choose-key.js'),
      import('../service/describe.js'),
    ]);
    const stored = chooseKey(store, key);
    const { keyId, publicKey } = await describePublicKey(store.party, stored, path);
    return { keyId, publicKey, kinds: stored.terms.kinds };
  };

export interface OperationOptions<Order = never> {
  readonly self: PartyName;
  readonly options: SharedOptions;
  readonly context: CommandContext;
  readonly emit: EventSink;
  /** Make the state folder if there is none. */
  readonly create?: boolean;
  /** Gives the order that is carried out, where that depends on the key. Nothing is asked for if it throws. */
  readonly complete?: ((findKey: FindKey) => Promise<Order>) | undefined;
}

/** Has the daemon of `self` carry out an operation, or does it here, together with the same command at its peers. */
export async function runOperation<N extends OperationName>(
  name: N,
  order: OrderOf<N>,
  { self, options, context, emit, create = false, complete }: OperationOptions<OrderOf<N>>,
): Promise<OperationResult> {
  await checkOrder(name, order);
  const socket = await findDaemon(options, self);
  if (socket !== undefined) {
    const { requestOperation } = await import('../doors/control/client.js');
    const { timeout, connectTimeout } = options;
    const client = { socket, emit, signal: context.signal };
    const completed = (await complete?.(keysAt(socket, context.signal))) ?? order;
    return await requestOperation(client, name, completed, { timeout, connectTimeout });
  }
  return await withStore(options, { self, create, ...context }, async (store, cluster) => {
    const [{ runOneShot }, { describeOutcome }] = await Promise.all([
      import('../party/one-shot.js'),
      import('../service/describe.js'),
    ]);
    const completed = (await complete?.(keysIn(store))) ?? order;
    const party = partyOptions({ self, cluster, emit }, options, context);
    return describeOutcome(
      self,
      name,
      await runOneShot(name, completed, { ...party, store, version: programVersion() }),
    );
  });
}

/** Throws `USAGE` when the value of an option is none that the operation takes. */
async function checkOrder<N extends OperationName>(name: N, order: OrderOf<N>): Promise<void> {
  const [{ operationOf }, { safeEncode }] = await Promise.all([
    import('../party/operations/table.js'),
    import('zod'),
  ]);
  const [issue] = safeEncode(operationOf(name).order, order).error?.issues ?? [];
  if (issue === undefined) return;
  const field = issue.path.findLast((key) => typeof key === 'string');
  throw new MpcError('USAGE', `the ${field} ${issue.message}`);
}

/** Where a backup goes. A daemon runs in another folder, and may not read its user's files. */
export async function backupPlace(to: string, out: string): Promise<{ to: string; file: string }> {
  const { readRecipientText } = await import('../party/backups/recipient-text.js');
  return { to: readRecipientText(to), file: resolve(out) };
}
