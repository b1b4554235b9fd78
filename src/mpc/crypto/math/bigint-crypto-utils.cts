/**
 * Loads the package `bigint-crypto-utils` as CommonJS. Its ES module has a top-level await. If a thread exits
 * during that await, Node.js 22 and 24 abort the whole process.
 */
import bigintUtils = require('bigint-crypto-utils');

export = bigintUtils;
