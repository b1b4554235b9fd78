/**
 * Wraps npm's solc package in the command-line interface that forge expects. Otherwise forge would download
 * its own Solidity compiler.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const solc = createRequire(`${process.env.PROGRAMS}/`)('solc');
process.stdout.write(
  process.argv.includes('--version')
    ? `solc, the solidity compiler commandline interface\nVersion: ${solc.version().replace(/\.Emscripten.*/, '.Linux.g++')}\n`
    : solc.compile(readFileSync(0, 'utf8')),
);
