/**
 * Finds the places where secrets could steer a decoded module. Everything in memory counts as secret, and so
 * does whatever is computed from it. Parameters are public, so no call may pass a secret.
 *
 * A variable that is secret anywhere in its function counts as secret everywhere. So the result holds for any
 * number of rounds of each loop.
 */
import type { Decoded, DecodedFunction, Instruction } from './decoder.js';

/** What the instruction lets a secret decide, given which of its operands are secret. */
function leakOf({ operation }: Instruction, operands: readonly boolean[]): string | undefined {
  if (operation === 'br_if' && operands[0]) return 'a branch';
  if (operation === 'call' && operands.includes(true)) return 'an argument';
  if (/\.(load|store)/.test(operation) && operands[0]) return 'an address';
  if (/\.(sh[lr]|rotl)/.test(operation) && operands[1]) return 'the length of a shift';
  return undefined;
}

/** Goes through the function once, and adds to the secret variables. */
function leaksInPass({ code }: DecodedFunction, secretVariables: Set<bigint>): string[] {
  const leaks: string[] = [];
  const stack: boolean[] = [];
  for (const instruction of code) {
    const { operation, immediate, takes, gives } = instruction;
    const operands = stack.splice(stack.length - takes);
    const leak = leakOf(instruction, operands);
    if (leak !== undefined) leaks.push(leak);
    const isSecret =
      operands.includes(true) ||
      operation === 'call' ||
      operation.includes('.load') ||
      (operation === 'local.get' && secretVariables.has(immediate));
    if (operation === 'local.set' && isSecret) secretVariables.add(immediate);
    stack.push(...new Array<boolean>(gives).fill(isSecret));
  }
  return leaks;
}

function leaksInFunction(decoded: DecodedFunction): string[] {
  const secretVariables = new Set<bigint>();
  for (;;) {
    const known = secretVariables.size;
    const leaks = leaksInPass(decoded, secretVariables);
    if (secretVariables.size === known) return [...new Set(leaks)];
  }
}

export const leaksIn = ({ functions }: Decoded): string[] =>
  functions.flatMap((each) => leaksInFunction(each).map((leak) => `${each.name}: ${leak}`));
