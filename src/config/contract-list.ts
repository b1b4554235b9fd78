/** The list of contracts that an organisation keeps, each with the functions that may be called. */
import { z } from 'zod';

export const functionSchema = z.strictObject({
  abi: z.string().describe('the function, as Solidity declares it'),
  asset: z.string().optional().describe('the symbol of what the call moves'),
  amount: z.string().optional().describe('the argument that says how much'),
  to: z.string().optional().describe('the argument that says who receives it'),
});

export const contractSchema = z.strictObject({
  chain: z.int().min(1).describe('id of the chain; 1 is Ethereum'),
  address: z.string().describe('address of the contract'),
  name: z.string().describe('the name of the contract for approvers'),
  delegate: z.boolean().optional().describe('whether an account may run its code as its own'),
  functions: z
    .array(z.preprocess((entry) => (typeof entry === 'string' ? { abi: entry } : entry), functionSchema))
    .default([])
    .describe('the functions that can be read'),
});

export const contractList = z.array(contractSchema);
