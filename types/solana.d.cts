// biome-ignore lint/suspicious/noTsIgnore: only some compiler settings report an error
// @ts-ignore Node.js can require an ES module, which TypeScript's "module": "node16" does not know.
export * from '../dist/library/solana.js';
