/** `ecdsa-mpc init`: makes all files of a new party that its machine can make by itself. */
import { join, resolve } from 'node:path';
import { Command } from 'commander';
import type { ClusterConfig, ClusterParty } from '../../config/cluster.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { stateFolder, withStore } from '../store.js';
import { printJson, printLine } from '../ui.js';

interface InitOptions extends SharedOptions {
  readonly parties?: string;
}

/** Without --parties. */
const ON_THIS_MACHINE = 'alice=127.0.0.1:8001,bob=127.0.0.1:8002,charlie=127.0.0.1:8003,dave=127.0.0.1:8004';

export function initCommand(context: CommandContext): Command {
  const command = new Command('init')
    .summary('make the files of a new party, before its daemon starts for the first time')
    .description(
      'Make what the party --self does not have yet: the cluster file, its TLS key with a request for its certificate, ' +
        'its state folder, encrypted under a new passphrase, and the settings of its daemon. Nothing is replaced. `serve` ' +
        'makes no state folder: without its keys, as when a disk is not mounted, a party must not start as a new one. ' +
        'Without daemons, `keygen` makes the folder. A new cluster file gets the fast multiplication, `ot`, unless ' +
        '--multiplication names the other one.',
    )
    .option(
      '--parties <list>',
      'all parties with their addresses, for a new cluster file: alice=HOST:PORT,bob=HOST:PORT,… (default: alice, bob, ' +
        'charlie and dave on this machine)',
    )
    .action((_options, self: Command) => init(self.optsWithGlobals<InitOptions>(), context));
  return addExamples(
    command,
    `  $ ecdsa-mpc init --self alice --parties alice=mpc-a.example.org:8001,bob=mpc-b.example.org:8001
  made cluster.json
  made certs/alice-key.pem
  made certs/alice.csr
  new passphrase for the stored keys:
  the same again:
  made the state folder state/alice
  made state/alice/settings.json
  next:
    …`,
  );
}

async function init(options: InitOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const [{ clusterParty, loadCluster }, { isStateFolder }, { displayPath, exists }] = await Promise.all([
    import('../../config/cluster.js'),
    import('../../storage/keystore/keystore.js'),
    import('../../storage/files/files.js'),
  ]);
  const files: string[] = [];
  const tell = (line: string): void => (options.json ? undefined : printLine(line));
  const made: Made = (path) => {
    files.push(path);
    tell(`made ${displayPath(path)}`);
  };
  if (!exists(options.config)) made(await makeCluster(options, self));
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
  await makeSettings(folder, cluster, self, made);
  if (options.json) return printJson({ event: 'init', party: self, files });
  tell('next:');
  const next = [
    ...(hasCertificate
      ? []
      : [
          ['certs sign certs/*.csr', "where the CA's key is, with the requests of all parties"],
          [`certs install ${self}.bundle`, 'here, with what that has made'],
        ]),
    [`serve --self ${self}`, 'the daemon'],
    [`console --self ${self}`, 'for a link to its web page'],
  ];
  const width = Math.max(...next.map(([command = '']) => command.length));
  for (const [command = '', what] of next) tell(`  ecdsa-mpc ${command.padEnd(width)}   ${what}`);
}

/** Tells of a new file. */
type Made = (path: string) => void;

/** Writes a new cluster file. Returns its path. Throws `USAGE` when --parties does not fit. */
async function makeCluster(
  { config, multiplication = 'ot', parties = ON_THIS_MACHINE }: InitOptions,
  self: PartyName,
): Promise<string> {
  const [{ parseAddress }, { isPartyName }, { PUBLIC, writeNewFile }] = await Promise.all([
    import('../../config/cluster.js'),
    import('../../crypto/access/policy.js'),
    import('../../storage/files/files.js'),
  ]);
  const named = parties.split(',').map((party) => party.trim().split('=', 2));
  for (const [name = '', address = ''] of named)
    if (!isPartyName(name) || parseAddress(address) === undefined)
      throw new MpcError(
        'USAGE',
        `--parties: ${JSON.stringify(`${name}=${address}`)} is no party with its address`,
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
  const { makeRequest } = await import('../../certificates/requests.js');
  const { request, key } = await makeRequest(cluster, name);
  made(key.path);
  made(request);
}

/** Settings to begin with: the console on a port of its own, as people open those of several parties through tunnels. */
async function makeSettings(
  folder: string,
  cluster: ClusterConfig,
  self: PartyName,
  made: Made,
): Promise<void> {
  const [{ partiesOf }, { SETTINGS_FILE, usualConsole }, { exists, SECRET, writeNewFile }] =
    await Promise.all([
      import('../../config/cluster.js'),
      import('../../config/settings.js'),
      import('../../storage/files/files.js'),
    ]);
  const path = join(folder, SETTINGS_FILE);
  if (exists(path)) return;
  const { address } = usualConsole(partiesOf(cluster), self);
  writeNewFile(path, `${JSON.stringify({ approval: 'manual', console: { address } }, null, 2)}\n`, SECRET);
  made(path);
}
