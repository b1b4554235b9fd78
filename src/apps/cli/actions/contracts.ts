/**
 * `ecdsa-mpc contracts entry`: reads the ABI of an Ethereum contract, and prints an entry for the `contracts`
 * list of the cluster file or the approval policy. That list lets the parties decode calls to the contract.
 * The command needs no daemon and no cluster file.
 */

import { MpcError } from '../../../core/errors.js';
import { parseJson, show } from '../../../core/json-file.js';
import { savedText } from '../../../core/saved-text.js';
import { declarationsIn } from '../../../policy/catalog/abi-file.js';
import { contractProblems, contractSchema } from '../../../policy/catalog/contract-list.js';
import type { Contract } from '../../../policy/content/catalog.js';
import { evmChainNamed } from '../../../policy/content/ethereum/assets.js';
import { displayPath, READ_HINT, readBytes } from '../../../signer/storage/files/files.js';
import { warn } from '../backup-warnings.js';
import { isChainName, listedChains } from '../listed-chains.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { fetchPolicyReport } from './approvals-drafts.js';

interface EntryOptions extends SharedOptions {
  readonly chain: string;
  readonly address: string;
  readonly name: string;
}

/**
 * The maximum size of the input file. The limit is high, because the file may be compiler output that
 * contains the whole syntax tree of the contract.
 */
const MAX_ARTIFACT_MIB = 64;

const LIMITS_NOTE =
  'note: rules can limit what a function pays only if its entry has "asset", "amount" and "to"; see "Say what a function pays" in docs/integrations/ethereum.md';

async function chainOf(options: EntryOptions, context: CommandContext): Promise<number> {
  const text = /^0x[\da-f]+$/i.test(options.chain) ? String(BigInt(options.chain)) : options.chain;
  if (!isChainName(text)) return evmChainNamed(text);
  return evmChainNamed(text, listedChains(options, (await fetchPolicyReport(options, context))?.text));
}

export async function printEntry(
  file: string,
  options: EntryOptions,
  context: CommandContext,
): Promise<void> {
  const { address, name, json } = options;
  const chain = await chainOf(options, context);
  checkFlags({ chain, address, name });
  const shown = displayPath(file);
  const hint = `${READ_HINT}; an artifact has at most ${MAX_ARTIFACT_MIB} MiB`;
  const text = savedText(readBytes(file, { hint }, MAX_ARTIFACT_MIB * 1024 * 1024));
  const { functions, remarks } = declarationsIn(parseJson(text, shown), shown);
  for (const remark of remarks) warn(remark);
  if (functions.length > 0) process.stderr.write(`${LIMITS_NOTE}\n`);
  const entry = { chain, address, name, functions };
  if (json) printJson(entry);
  else for (const line of JSON.stringify(entry, undefined, 2).split('\n')) printLine(line);
}

/** Throws `USAGE` unless these values would be valid in an entry of the `contracts` list. */
function checkFlags(flags: Pick<Contract, 'chain' | 'address' | 'name'>): void {
  const parsed = contractSchema.safeParse(flags, { reportInput: true });
  if (!parsed.success) {
    const issue = parsed.error.issues[0]!;
    throw new MpcError('USAGE', `--${issue.path.join('')} ${show(issue.input)} ${issue.message}`, {
      hint: issue.code === 'custom' ? String(issue.params?.hint) : 'see `ecdsa-mpc contracts entry --help`',
    });
  }
  const [problem] = contractProblems({ contracts: [parsed.data], tokens: [], chains: [] }, '--');
  if (problem !== undefined) throw new MpcError('USAGE', problem.what, { hint: problem.hint });
}
