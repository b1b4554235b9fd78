/**
 * The package as CommonJS. Its ES module awaits something at its top level: if a thread ends meanwhile,
 * Node.js 22 and 24 abort the whole process.
 */
import bigintUtils = require('bigint-crypto-utils');

export = bigintUtils;
