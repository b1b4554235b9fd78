/**
 * `ecdsa-mpc nodes`: lists, adds and removes the Ethereum nodes in a party's settings. A node's URL may
 * contain an API key, so it is never printed in full.
 */
import { dirname, join } from 'node:path';
import { addAbortSignal } from 'node:stream';
import { systemClock } from '../../../core/clock.js';
import { CollectedBytes } from '../../../core/collected-bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { savedText } from '../../../core/saved-text.js';
import { appendAt, removeAt } from '../../../policy/authoring/json-edits.js';
import type { Catalog } from '../../../policy/content/catalog.js';
import {
  chainText,
  coinOf,
  payableCoinOf,
  unlistedChainHint,
} from '../../../policy/content/ethereum/assets.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import { APPROVALS_FILE } from '../../../policy/policy.js';
import type { NodeHealth } from '../../../signer/api/setup-schemas.js';
import { readPolicyText } from '../../../signer/approvals/policy-text.js';
import { loadCluster } from '../../../signer/config/cluster.js';
import { type NodeAddress, nodesOf } from '../../../signer/config/node-list.js';
import {
  loadSetting,
  loadSettings,
  SETTINGS_FILE,
  type Settings,
  type SettingsSource,
} from '../../../signer/config/settings.js';
import { displayPath, exists, fileError } from '../../../signer/storage/files/files.js';
import { isOpenToOthers } from '../../../signer/storage/files/private.js';
import { shownUrl } from '../../../treasury/nodes/node.js';
import { findChain, Nodes } from '../../../treasury/nodes/nodes.js';
import { readProxy } from '../../endpoints/configured-proxy.js';
import { runCommand } from '../../endpoints/control/client.js';
import { warn } from '../backup-warnings.js';
import { findDaemonOf } from '../daemon.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { settingsSource } from '../party-files.js';
import { terminalPrompt } from '../prompt.js';
import { editSettings } from '../settings-file.js';
import { printFolded, printJson, printLine } from '../ui.js';

const MAX_INPUT_BYTES = 16 * 1024;

export async function list(options: SharedOptions, { signal }: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const source = settingsSource(options, self);
  const settings = loadSettings(source);
  const socket = await findDaemonOf(source);
  using proxy = socket ? undefined : readProxy(settings.proxy);
  // Prefer the daemon's view, because it may have another firewall and other CAs than this command.
  const nodes = socket
    ? (await runCommand({ socket, signal }, 'nodes', {})).nodes
    : await new Nodes(nodesOf(settings), { clock: systemClock, signal, proxy: () => proxy }).health();
  if (!areSame(nodes, settings))
    warn("the settings file lists other nodes: run `ecdsa-mpc reload`, or name the daemon's with --settings");
  if (options.json) return printJson({ event: 'nodes', party: self, nodes });
  if (nodes.length === 0) return printLine(`${self} has no nodes; add one: ecdsa-mpc nodes add URL`);
  const catalog = catalogOf(options, source, settings);
  for (const { number, chain, url, inUse, block, problem } of nodes) {
    printLine(`${number}. ${chainText(chain, catalog)}: ${url}`);
    printFolded(`   ${problem ? `✗ ${problem}` : `✓ at block ${block}${socket && inUse ? ', in use' : ''}`}`);
  }
}

export async function add(
  given: string | undefined,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const source = settingsSource(options, self);
  using proxy = readProxy(loadSetting(source, 'proxy'));
  const node = await findChain(await urlFrom(given ?? '-', signal), {
    clock: systemClock,
    signal,
    proxy: () => proxy,
  });
  const { chain, url } = node;
  const settings = loadSettings(source);
  const path = pathOf(settings, source);
  const listed = nodesOf(settings);
  const known = listed.findIndex((each) => each.chain === chain && isAt(each, url));
  if (known < 0) editSettings(path, (text) => appendAt(text, ['nodes'], node));
  const number = (known < 0 ? listed.length : known) + 1;
  const atDaemon = await reload(source, 'saved', signal);

  const problem = atDaemon?.[number - 1]?.problem;
  if (problem !== undefined) warn(`for the daemon of ${self}, the node ${problem}`);
  if (shownUrl(url).includes('*') && isOpenToOthers(path) && isOpenToOthers(dirname(path)))
    warn(`other users may be able to read the node's URL: run chmod 600 ${displayPath(path)}`);
  const catalog = catalogOf(options, source, settings);
  // Rules know only the coins of built-in and listed chains.
  const coin = settings.approval.by === 'policy' ? coinOf(chain, catalog) : payableCoinOf(chain, catalog);
  if (coin === undefined)
    warn(`the coin of chain ${chain} is unknown. To pay in it, ${unlistedChainHint(chain)}`);

  const result = { number, chain, url: shownUrl(url), reloaded: atDaemon !== undefined };
  if (options.json) return printJson({ event: 'node-added', party: self, ...result });
  printLine(
    `✓ ${known < 0 ? 'Added' : 'Kept'} node ${number} for ${chainText(chain, catalog)}: ${result.url}`,
  );
  if (problem === undefined) printLine(`The daemon of ${self} uses it${atDaemon ? '' : ' once it starts'}`);
}

export async function remove(
  given: string,
  options: SharedOptions,
  { signal }: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  const source = settingsSource(options, self);
  const name = await urlFrom(given, signal);
  const settings = loadSettings(source);
  const listed = nodesOf(settings);
  const at = indexOf(name, listed, self);
  editSettings(pathOf(settings, source), (text) => removeAt(text, ['nodes', at]));
  const atDaemon = await reload(source, 'removed from the settings', signal);

  const { chain, url } = listed[at]!;
  if (listed.filter((each) => each.chain === chain).length === 1)
    warn(`${self} has no other node for chain ${chain}, so it cannot send or follow payments there`);
  const result = { number: at + 1, chain, url: shownUrl(url), reloaded: atDaemon !== undefined };
  if (options.json) return printJson({ event: 'node-removed', party: self, ...result });
  const catalog = catalogOf(options, source, settings);
  printLine(`✓ Removed node ${result.number} for ${chainText(chain, catalog)}: ${result.url}`);
}

/** Returns the argument. If that is `-`, reads a URL from the terminal or from standard input. */
async function urlFrom(given: string, signal: AbortSignal): Promise<string> {
  if (given !== '-') return given.trim();
  using typed = await terminalPrompt(signal)?.("Node's URL");
  if (typed !== undefined) return savedText(typed.bytes).trim();
  const input = new CollectedBytes();
  try {
    for await (const part of addAbortSignal(signal, process.stdin) as AsyncIterable<Buffer>) {
      input.add(part);
      if (input.length > MAX_INPUT_BYTES) break;
    }
  } catch (error) {
    signal.throwIfAborted();
    throw fileError('standard input', error, 'FILE', 'pipe the URL into the command');
  }
  if (input.length > MAX_INPUT_BYTES) throw new MpcError('USAGE', 'standard input is too long for a URL');
  return savedText(input.take()).trim();
}

const isAt = (node: NodeAddress, url: string): boolean =>
  URL.canParse(url) && new URL(url).href === new URL(node.url).href;

/** Finds the node that has `name` as its number, as its URL, or as the URL that the list shows. */
function indexOf(name: string, listed: readonly NodeAddress[], self: PartyName): number {
  const [found, other] = listed.flatMap((node, at) =>
    name === String(at + 1) || isAt(node, name) || name === shownUrl(node.url) ? at : [],
  );
  if (found !== undefined && other === undefined) return found;
  const what = found === undefined ? 'no such node' : 'several nodes with this URL';
  throw new MpcError('USAGE', `${self} has ${what}`, { hint: 'give a number that `ecdsa-mpc nodes` lists' });
}

const pathOf = ({ path }: Settings, { stateFolder }: SettingsSource): string =>
  path ?? join(stateFolder, SETTINGS_FILE);

const areSame = (nodes: readonly NodeHealth[], settings: Settings): boolean =>
  nodes.map(({ chain, url }) => `${chain} ${url}`).join() ===
  nodesOf(settings)
    .map(({ chain, url }) => `${chain} ${shownUrl(url)}`)
    .join();

/** Reloads the daemon, and returns its nodes. Returns undefined if no daemon is running. */
async function reload(
  source: SettingsSource,
  done: string,
  signal: AbortSignal,
): Promise<NodeHealth[] | undefined> {
  const socket = await findDaemonOf(source);
  if (socket === undefined) return undefined;
  try {
    await runCommand({ socket, signal }, 'reload', {});
    const { nodes } = await runCommand({ socket, signal }, 'nodes', {});
    if (areSame(nodes, loadSettings(source))) return nodes;
    throw new MpcError('CONFIG', 'it reads another settings file', {
      hint: 'name that file with --settings',
    });
  } catch (cause) {
    const { code, message, hint } = asMpcError(cause);
    throw new MpcError(code, `the node is ${done}, but the daemon has not taken the change: ${message}`, {
      hint,
      cause,
    });
  }
}

/** Returns the lists with which the daemon decodes transactions. They only serve to name chains and coins. */
function catalogOf(
  { config }: SharedOptions,
  { stateFolder }: SettingsSource,
  { approval }: Settings,
): Partial<Catalog> {
  const file = join(stateFolder, APPROVALS_FILE);
  try {
    const { chains, tokens } =
      approval.by === 'policy' && exists(file)
        ? parseAcceptedPolicy(readPolicyText(file), file)
        : loadCluster(config);
    return { chains, tokens };
  } catch {
    // A command that names the state folder needs no cluster file.
    return {};
  }
}
