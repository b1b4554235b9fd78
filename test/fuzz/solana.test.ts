/**
 * Fuzzes Solana messages. Each must be refused with a readable message, or be decoded in the same way as
 * Solana's own library decodes it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { decimal } from '#src/policy/content/amount.js';
import { decodeMessage, describe, plainMessage } from '#src/policy/content/content.js';
import { keyOn } from '../support/input/content.js';
import { cases, refusalWith, spoiled } from '../support/input/fuzz.js';
import {
  builderFor,
  type Instruction,
  keyOf,
  limit,
  memo,
  PAYEE,
  price,
  STRANGER,
  spl,
  USDC,
  web3,
} from '../support/programs/solana.js';

const key = keyOn('Ed25519');
const { sol, usdc, create, advance, message } = builderFor(keyOf(key.publicKey([])!.subarray(1)).toBase58());

const HONEST = [
  [sol(PAYEE, 5), sol(STRANGER, 7)],
  [advance(), limit(1000), price(9), sol(PAYEE, 5), memo('rent')],
  [create(PAYEE), usdc(PAYEE, 3), sol(STRANGER, 7)],
].flatMap((instructions) =>
  [true, false].map((isLegacy) => Uint8Array.from(message(instructions, { isLegacy }))),
);

/**
 * Returns the amounts of SOL and of the token that an instruction transfers, according to Solana's libraries.
 */
function movedBy(instruction: Instruction): readonly [bigint, bigint] {
  if (spl.TOKEN_PROGRAM_ID.equals(instruction.programId))
    return [0n, spl.decodeTransferCheckedInstruction(instruction).data.amount];
  const isTransfer =
    web3.SystemProgram.programId.equals(instruction.programId) &&
    web3.SystemInstruction.decodeInstructionType(instruction) !== 'AdvanceNonceAccount';
  return [isTransfer ? web3.SystemInstruction.decodeTransfer(instruction).lamports : 0n, 0n];
}

test('a mutated message that is accepted is canonical, and has the amounts that web3.js finds', async () => {
  const honest = fc.constantFrom(...HONEST);
  const flipped = fc
    .tuple(honest, fc.nat(), fc.nat(255))
    .map(([bytes, at, byte]) => bytes.with(at % bytes.length, byte));
  const property = fc.property(fc.oneof(spoiled(honest), flipped), async (given) => {
    const bytes = plainMessage('solana', given);
    const decoded = await decodeMessage('solana', bytes, { key, tokens: [USDC] }).catch((error) => {
      if (!refusalWith('CONTENT')(error)) throw error;
    });
    if (decoded === undefined) return;
    for (const line of describe(decoded)) assert.match(line, /^[ -~]{1,80}$/);
    const theirs = web3.VersionedMessage.deserialize(bytes);
    assert.ok(Buffer.from(theirs.serialize()).equals(bytes));
    const moved = (web3.TransactionMessage.decompile(theirs).instructions as Instruction[]).map(movedBy);
    const parts = decoded.calls ?? [decoded];
    for (const [at, asset, decimals] of [
      [0, 'SOL', 9],
      [1, 'USDC', 6],
    ] as const)
      assert.equal(
        parts.find(({ facts }) => facts.asset === asset)?.facts.amount ?? '0',
        decimal(
          moved.reduce((sum, each) => sum + each[at], 0n),
          decimals,
        ),
      );
  });
  await fc.assert(property, cases(300));
});
