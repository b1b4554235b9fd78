/** `ecdsa-mpc init`: makes all files of a new party that its machine can make by itself. */

import { join, resolve } from 'node:path';
import { makeRequest } from '../../certificates/requests.js';
import {
  type ClusterConfig,
  type ClusterParty,
  clusterParty,
  loadCluster,
  parseAddress,
  partiesOf,
} from '../../config/cluster.js';
import { SETTINGS_FILE, usualConsole } from '../../config/settings.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPartyName } from '../../crypto/access/policy.js';
import { displayPath, exists, PUBLIC, SECRET, writeNewFile } from '../../storage/files/files.js';
import { isStateFolder } from '../../storage/keystore/keystore.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { stateFolder } from '../party-files.js';
import { withStore } from '../store.js';
import { printJson, printLine } from '../ui.js';

interface InitOptions extends SharedOptions {
  readonly parties?: string;
}

/** The default of --parties. */
const ON_THIS_MACHINE = 'alice=127.0.0.1:8001,bob=127.0.0.1:8002,charlie=127.0.0.1:8003,dave=127.0.0.1:8004';

export async function init(options: InitOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const files: string[] = [];
  const tell = (line: string): void => (options.json ? undefined : printLine(line));
  const made: Made = (path) => {
    files.push(path);
    tell(`made ${displayPath(path)}`);
  };
  if (!exists(options.config)) made(makeCluster(options, self));
  else if (options.parties !== undefined)
    throw new MpcError('USAGE', `${displayPath(options.config)} names the parties already`, {
      hint: 'leave --parties out, or change the file',
    });
  const cluster = loadCluster(options.config);
  const party = clusterParty(cluster, self);
  const folder = stateFolder(options, cluster, self);
  if (isStateFolder(folder))
    throw new MpcError('FILE', `${displayPath(folder)} is a state folder already`, {
      hint: `nothing was changed; start the daemon: ecdsa-mpc serve --self ${self}`,
    });
  const hasCertificate = exists(party.certPath);
  if (!hasCertificate && !exists(party.keyPath)) await makeKey(cluster, party, made);
  await withStore(options, { self, create: true, ...context }, async () => {});
  files.push(folder);
  // The daemon reads the file of --settings, and none in the state folder.
  if (options.settings === undefined) makeSettings(folder, cluster, self, made);
  if (options.json) return printJson({ event: 'init', party: self, files });
  tell('next:');
  const next = [
    ...(hasCertificate
      ? []
      : [
          ['certs ca', 'once for the cluster, on the machine that keeps the key of the CA'],
          ['certs sign certs/*.csr', "where the CA's key is, with the requests of all parties"],
          [`certs install ${self}.bundle`, 'here, with the bundle that `certs sign` has made'],
        ]),
    [`serve --self ${self}`, 'the daemon'],
    [`console --self ${self}`, 'for a link to its web page'],
    [`approvals setup --self ${self}`, 'to let people approve with passkeys'],
  ];
  const width = Math.max(...next.map(([command = '']) => command.length));
  for (const [command = '', what] of next) tell(`  ecdsa-mpc ${command.padEnd(width)}   ${what}`);
}

/** Reports a new file. */
type Made = (path: string) => void;

/** Writes a new cluster file. Returns its path. Throws `USAGE` when --parties does not fit. */
function makeCluster(
  { config, multiplication = 'ot', parties = ON_THIS_MACHINE }: InitOptions,
  self: PartyName,
): string {
  const named = parties.split(',').map((party) => party.trim().split('=', 2));
  for (const [name = '', address = ''] of named)
    if (!isPartyName(name) || parseAddress(address) === undefined)
      throw new MpcError(
        'USAGE',
        `--parties: ${JSON.stringify(`${name}=${address}`)} is not a party with its address`,
        {
          hint: 'write for example alice=mpc-a.example.org:8001',
        },
      );
  const names = named.map(([name]) => name!);
  if (!names.includes(self))
    throw new MpcError('USAGE', `${self} is not among the parties ${names.join(', ')}`, {
      hint: 'name all parties with their addresses: --parties alice=HOST:PORT,bob=HOST:PORT,…',
    });
  const file = {
    ca_cert: 'certs/rootCA.pem',
    parties: named.map(([name, address]) => ({
      name,
      address,
      cert: `certs/${name}-cert.pem`,
      key: `certs/${name}-key.pem`,
    })),
    // Written out, because a file without this field means Paillier.
    multiplication,
    // One machine may be lost, and keys can still sign.
    policy: { threshold: Math.max(2, names.length - 1), of: names },
  };
  const path = resolve(config);
  writeNewFile(path, `${JSON.stringify(file, null, 2)}\n`, PUBLIC);
  return path;
}

/** Makes the TLS key, and a request for its certificate. */
async function makeKey(cluster: ClusterConfig, { name }: ClusterParty, made: Made): Promise<void> {
  const { request, key } = await makeRequest(cluster, name);
  made(key.path);
  made(request);
}

/** Settings to begin with: the console on a port of its own, as people open those of several parties through tunnels. */
function makeSettings(folder: string, cluster: ClusterConfig, self: PartyName, made: Made): void {
  const path = join(folder, SETTINGS_FILE);
  if (exists(path)) return;
  const { address } = usualConsole(partiesOf(cluster), self);
  const settings = { approval: 'manual', console: { address, signIn: true }, audit: { facts: true } };
  writeNewFile(path, `${JSON.stringify(settings, null, 2)}\n`, SECRET);
  made(path);
}
