// @ts-ignore Node.js can require an ES module, which TypeScript's "module": "node16" does not know.
export * from '../connect.js';
