/**
 * Follows a page of docs/integrations that connects an example to a running cluster. Such a page begins with
 * a block that creates a key and a client, and a block of rules.
 */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePort } from '../../signer/network/node.js';
import { decideAtProcess, policyWith } from '../approvals/people.js';
import { DaemonProcesses } from '../daemons/daemon-processes.js';
import { clusterFolders } from '../processes/cluster-folder.js';
import { REPOSITORY } from '../repository.js';
import { assertShows, blocksOf, Shell } from './guide.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();

export interface Recipe {
  readonly daemons: DaemonProcesses;
  /** A shell in alice's folder, which also has a copy of `rootCA.pem`. */
  readonly shell: Shell;
  /** The blocks that `next` has not returned yet. */
  readonly blocks: readonly string[];
  /** Returns the page's next block, with the address of alice and the secret of the page's client. */
  readonly next: (words: string) => string;
  /** Approves the waiting request as two approvers. */
  readonly approve: () => Promise<void>;
}

/** The commands of a `console` block. */
export const commandsIn = (block: string): string => block.match(/(?<=^\$ ).*/gm)!.join('\n');

/** The output that a `console` block shows. */
export const outputIn = (block: string): string => block.replace(/^\$ .*/gm, '');

/** Runs the commands of a `console` block, and checks that they print what it shows. */
export async function follow(shell: Shell, block: string): Promise<string> {
  const printed = await shell.run(commandsIn(block));
  assertShows(printed, outputIn(block));
  return printed;
}

/** Starts a cluster with the page's key, client and rules. `adapt` changes each block before it is used. */
export async function startRecipe(
  context: TestContext,
  page: string,
  adapt: (block: string, folder: string) => string,
  moreRules: readonly Record<string, unknown>[] = [],
): Promise<Recipe> {
  const { cwd } = await makeFolder(page, PARTIES, { multiplication: 'ot' });
  const { blocks, next } = await blocksOf(`integrations/${page}.md`);
  const port = await freePort();
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    presignatures: 0,
    approval: 'policy',
    api: self === 'alice' ? { address: `127.0.0.1:${port}` } : undefined,
  }));
  await daemons.startAll();
  const setup = next('clients add');
  const rules: Record<string, unknown>[] = JSON.parse(`[${adapt(next('"approvals"'), cwd)}]`);
  const text = policyWith({ name: 'new keys', operation: 'keygen', approvals: 0 }, ...rules, ...moreRules);
  for (const party of PARTIES) await daemons.call(party, 'install-approvals', { text });

  const shell = new Shell(cwd);
  context.after(() => shell.end());
  copyFileSync(join(cwd, 'certs/rootCA.pem'), join(cwd, 'rootCA.pem'));
  await shell.run(`cd '${cwd}'; export LC_ALL=C; EXAMPLES='${join(REPOSITORY, 'examples')}'
    ecdsa-mpc() { node '${join(REPOSITORY, 'scripts/ecdsa-mpc.js')}' --self alice "$@"; }`);
  const [, id, secret] = /access key id: +(\S+)\s+secret access key: +(\S+)/.exec(
    await follow(shell, setup),
  )!;
  return {
    daemons,
    shell,
    blocks,
    next: (words) =>
      adapt(next(words), cwd)
        .replace(/alice\.example\.com:\d+/, `localhost:${port}`)
        .replace('ID.SECRET', `${id}.${secret}`),
    approve: async () => {
      await decideAtProcess(daemons, 'alice', 'ann');
      await decideAtProcess(daemons, 'bob', 'bea');
    },
  };
}
