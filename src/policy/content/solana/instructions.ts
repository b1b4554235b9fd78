/**
 * Decodes the supported Solana instructions. Each instruction must have exactly its standard accounts and
 * data. A transfer may only spend assets that the signing key owns.
 *
 * Solana holds tokens in token accounts. Each token account has an owner, which is a wallet address. A token
 * is identified by an address that is called its mint.
 */

import type { MpcError } from '../../../core/errors.js';
import { isEdwardsPoint } from '../../../mpc/crypto/curve/edwards-point.js';
import type { Token } from '../catalog.js';
import { type DecoderContext, refusal, utf8 } from '../message-type.js';
import { addTokenHint, listedName } from '../names.js';
import type { Recipient } from '../outflows.js';
import { bytesOf, SOLANA } from './address.js';
import type { Instruction, SolanaMessage } from './message.js';
import { ACCOUNT_PROGRAM, associatedAccount, ownerOf, TOKEN_PROGRAM } from './token-accounts.js';

const SYSTEM_PROGRAM = '11111111111111111111111111111111';
const BUDGET_PROGRAM = 'ComputeBudget111111111111111111111111111111';
const MEMO_PROGRAMS = [
  'Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo',
  'MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr',
  'Memo4c2pN8afCj432Lb7RMVKi9PbQnnW7ewFFaV3oAH',
];
const TOKEN_2022 = 'TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb';
const RECENT_HASHES = 'SysvarRecentB1ockHashes11111111111111111111';
const RENT = 'SysvarRent111111111111111111111111111111111';

/** The compute budget settings, in the order of their instruction codes, which start at 1. */
const SETTINGS = ['heap', 'limit', 'price', 'loaded data'] as const;
export type BudgetSetting = (typeof SETTINGS)[number];

/**
 * A decoded instruction. `to` is always the wallet address of the recipient, never the address of a token
 * account. If there is no `token`, the amount is in lamports (billionths of a SOL).
 */
export type DecodedInstruction =
  | { readonly is: 'transfer'; readonly to: string; readonly amount: bigint; readonly token?: Token }
  | { readonly is: 'creation'; readonly to: string; readonly payer: string; readonly token: Token }
  | { readonly is: 'nonce'; readonly account: string; readonly authority: string }
  | { readonly is: 'budget'; readonly setting: BudgetSetting; readonly value: bigint }
  | { readonly is: 'memo'; readonly text: string };

/** An instruction with the context that is needed to decode it. `own` is the address of the signing key. */
interface InstructionContext extends Instruction {
  readonly index: number;
  readonly message: SolanaMessage;
  readonly own: string;
  readonly context: DecoderContext;
}

const refuse = ({ index }: InstructionContext, what: string, hint: string): MpcError =>
  refusal(`instruction ${index + 1} ${what}`, hint);

/**
 * Whether the instruction has the expected shape. Its data, written in hex, must match `pattern`. The number
 * of its accounts must be one of `counts`.
 */
const has = ({ data, accounts }: Instruction, pattern: RegExp, ...counts: readonly number[]): boolean =>
  pattern.test(data.toString('hex')) && counts.includes(accounts.length);

const isCreation = (instruction: Instruction): boolean =>
  instruction.program === ACCOUNT_PROGRAM && has(instruction, /^(00|01)?$/, 6, 7);

export async function decodeInstructions(
  message: SolanaMessage,
  own: string,
  context: DecoderContext,
): Promise<DecodedInstruction[]> {
  const steps: DecodedInstruction[] = [];
  for (const [index, instruction] of message.instructions.entries())
    steps.push(await decodeInstruction({ ...instruction, index, message, own, context }));
  return steps;
}

function decodeInstruction(
  instruction: InstructionContext,
): DecodedInstruction | Promise<DecodedInstruction> {
  const { program, accounts, data } = instruction;
  if (program === TOKEN_2022 || (program === ACCOUNT_PROGRAM && accounts.includes(TOKEN_2022)))
    throw refuse(
      instruction,
      'is for Token-2022, whose tokens can take fees and run programs that the message does not show',
      'pay in SOL, or in a token of the first token program',
    );
  if (program === SYSTEM_PROGRAM && has(instruction, /^02000000.{16}$/, 2)) {
    checkOwn(instruction, accounts[0]!);
    return { is: 'transfer', to: accounts[1]!, amount: data.readBigUInt64LE(4) };
  }
  if (program === SYSTEM_PROGRAM && has(instruction, /^04000000$/, 3) && accounts[1] === RECENT_HASHES) {
    if (instruction.index > 0)
      throw refuse(instruction, 'advances a nonce, and is not the first', 'put AdvanceNonceAccount first');
    return { is: 'nonce', account: accounts[0]!, authority: accounts[2]! };
  }
  if (program === TOKEN_PROGRAM && has(instruction, /^0c.{18}$/, 4)) return tokenTransfer(instruction);
  if (program === TOKEN_PROGRAM && data[0] === 3)
    throw refuse(instruction, 'is a Transfer, which does not name its token', 'use TransferChecked');
  if (isCreation(instruction)) return creation(instruction);
  if (program === BUDGET_PROGRAM && has(instruction, /^(0[124].{8}|03.{16})$/, 0)) {
    const value = data.length === 9 ? data.readBigUInt64LE(1) : BigInt(data.readUInt32LE(1));
    return { is: 'budget', setting: SETTINGS[data[0]! - 1]!, value };
  }
  if (MEMO_PROGRAMS.includes(program)) return memo(instruction);
  throw refuse(
    instruction,
    `of the program ${program} is not known here, or has unusual accounts or data`,
    'use only transfers of SOL, TransferChecked, the creation of associated accounts, memos, the compute budget and AdvanceNonceAccount',
  );
}

function checkOwn(instruction: InstructionContext, payer: string): void {
  if (payer !== instruction.own)
    throw refuse(
      instruction,
      `pays from ${payer}, and the key is ${instruction.own}`,
      'put only payments of this key into the transaction, or name another key or path',
    );
}

function tokenAt(instruction: InstructionContext, mint: string): Token {
  const token = instruction.context.tokens?.find(
    ({ chain, address }) => chain === SOLANA && address === mint,
  );
  if (token !== undefined) return token;
  throw refuse(
    instruction,
    `is for the token ${mint}, which is not listed`,
    addTokenHint(instruction.context, SOLANA, mint),
  );
}

async function tokenTransfer(instruction: InstructionContext): Promise<DecodedInstruction> {
  const { data, message, own, context } = instruction;
  const [source = '', mint = '', destination = '', authority = ''] = instruction.accounts;
  const token = tokenAt(instruction, mint);
  if (data[9] !== token.decimals)
    throw refuse(
      instruction,
      `gives ${token.symbol} ${data[9]} decimals, and the list of tokens ${token.decimals}`,
      'correct the transaction or the list',
    );
  checkOwn(instruction, authority);
  if (source !== associatedAccount(own, mint))
    throw refuse(
      instruction,
      `pays from ${source}, which is not the associated account of the key`,
      `pay from ${associatedAccount(own, mint)}`,
    );
  // A transfer names the destination token account, but not its owner. If another instruction in the message
  // creates that token account, its `accounts[2]` is the owner.
  const created = message.instructions.filter((each) => isCreation(each) && each.accounts[1] === destination);
  const known = [...created.slice(0, 1).map(({ accounts }) => accounts[2]!), own];
  const to = await ownerOf(destination, mint, known, context);
  if (to === undefined)
    throw refuse(
      instruction,
      `pays to the token account ${destination}, whose owner is not known`,
      'put the idempotent creation of that associated account before it, or add the owner to a list of the approval policy',
    );
  return { is: 'transfer', to, amount: data.readBigUInt64LE(1), token };
}

function creation(instruction: InstructionContext): DecodedInstruction {
  const [payer = '', account, to = '', mint = '', system, program, rent = RENT] = instruction.accounts;
  const token = tokenAt(instruction, mint);
  if (system !== SYSTEM_PROGRAM || program !== TOKEN_PROGRAM || rent !== RENT)
    throw refuse(
      instruction,
      'creates a token account with unusual programs',
      "build it with Solana's own library",
    );
  if (account !== associatedAccount(to, mint))
    throw refuse(
      instruction,
      `creates ${account}, which is not the associated account of ${to}`,
      'derive the account from its owner and the mint',
    );
  return { is: 'creation', to, payer, token };
}

function memo(instruction: InstructionContext): DecodedInstruction {
  const text = utf8(instruction.data);
  if (
    text === undefined ||
    instruction.accounts.some((account) => !instruction.message.signers.includes(account))
  )
    throw refuse(
      instruction,
      'is a memo that is not UTF-8, or names an account that does not sign',
      'write the memo as a text, without accounts',
    );
  return { is: 'memo', text };
}

/**
 * Describes a recipient, with a warning if funds sent to it would be lost.
 *
 * An address that is not a point on the Ed25519 curve has no private key, so it normally gets the warning.
 * But a program, such as a multisig vault, may control such an address. So the warning is left out if the
 * approval policy lists the address, and the address is not known to be a token account.
 */
export async function recipientOf(address: string, own: string, context: DecoderContext): Promise<Recipient> {
  if (address === own) return { address, name: 'this key', isOwn: true };
  const name = listedName(address, context);
  const noWallet = (what: string): Recipient => ({ address, loss: `${what}, which is no wallet` });
  const mints = context.tokens?.filter(({ chain }) => chain === SOLANA) ?? [];
  const mint = mints.find((token) => token.address === address);
  if (mint !== undefined) return noWallet(`the mint of ${mint.symbol}`);
  // Solana's burn address and the addresses of its native programs are words padded with many `1`s, as in
  // `ComputeBudget111…`. `1` is the base58 digit for zero.
  if (
    /1{12}/.test(address) ||
    [TOKEN_PROGRAM, TOKEN_2022, ACCOUNT_PROGRAM, ...MEMO_PROGRAMS].includes(address)
  )
    return noWallet('a program or burn address');
  if (isEdwardsPoint(bytesOf(address))) return { address, name };
  if (name === undefined) return { address, loss: 'no private key exists, it may be a token account' };
  for (const token of mints)
    if (await ownerOf(address, token.address, [own], context)) return noWallet('a token account');
  return { address, name };
}
