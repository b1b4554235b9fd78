/**
 * Solana's own libraries, and helpers that build payments with them. The libraries are installed separately,
 * so their types are not available here.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { installed } from './installed.js';

export const library = createRequire(join(installed('solana'), 'package.json'));
export const web3 = library('@solana/web3.js');
export const spl = library('@solana/spl-token');

/** An instruction of web3.js. */
export interface Instruction {
  programId: unknown;
  keys: { pubkey: unknown; isSigner: boolean; isWritable: boolean }[];
  data: Buffer;
}

export const keyOf = (address: string | Uint8Array) => new web3.PublicKey(address);
export const walletOf = (seed: number) => web3.Keypair.fromSeed(new Uint8Array(32).fill(seed));
export const addressAt = (seed: number): string => walletOf(seed).publicKey.toBase58();

export const [PAYEE, STRANGER, SPONSOR, NONCE, MINT, HASH] = [1, 2, 3, 4, 5, 6].map(addressAt) as [
  string,
  string,
  string,
  string,
  string,
  string,
];
export const USDC = { chain: 'solana', address: MINT, symbol: 'USDC', decimals: 6 } as const;

export const accountOf = (owner: string, mint = MINT) =>
  spl.getAssociatedTokenAddressSync(keyOf(mint), keyOf(owner), true);

export const limit = (units: number): Instruction => web3.ComputeBudgetProgram.setComputeUnitLimit({ units });
export const price = (microLamports: number | bigint): Instruction =>
  web3.ComputeBudgetProgram.setComputeUnitPrice({ microLamports });
export const memo = (text: string | Buffer): Instruction => ({
  programId: keyOf('MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr'),
  keys: [],
  data: Buffer.from(text),
});

/** Returns builders for instructions and messages of the account `own`. */
export const builderFor = (own: string) => ({
  sol: (to: string, lamports: number | bigint): Instruction =>
    web3.SystemProgram.transfer({ fromPubkey: keyOf(own), toPubkey: keyOf(to), lamports }),
  usdc: (to: string, amount: number, decimals = 6, mint = MINT): Instruction =>
    spl.createTransferCheckedInstruction(
      accountOf(own, mint),
      keyOf(mint),
      accountOf(to, mint),
      keyOf(own),
      amount,
      decimals,
    ),
  create: (owner: string, how = 'Idempotent'): Instruction =>
    spl[`createAssociatedTokenAccount${how}Instruction`](
      keyOf(own),
      accountOf(owner),
      keyOf(owner),
      keyOf(MINT),
    ),
  advance: (): Instruction =>
    web3.SystemProgram.nonceAdvance({ noncePubkey: keyOf(NONCE), authorizedPubkey: keyOf(own) }),
  message: (
    instructions: readonly Instruction[],
    { hash = HASH, isLegacy = false, tables = [] as object[] } = {},
  ): Buffer => {
    const message = new web3.TransactionMessage({
      payerKey: keyOf(own),
      recentBlockhash: hash,
      instructions,
    });
    return Buffer.from(
      (isLegacy ? message.compileToLegacyMessage() : message.compileToV0Message(tables)).serialize(),
    );
  },
});
