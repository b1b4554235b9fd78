/** The compiler of Solidity as forge calls it, made of npm's solc: forge would download its own. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const solc = createRequire(`${process.env.PROGRAMS}/`)('solc');
process.stdout.write(
  process.argv.includes('--version')
    ? `solc, the solidity compiler commandline interface\nVersion: ${solc.version().replace(/\.Emscripten.*/, '.Linux.g++')}\n`
    : solc.compile(readFileSync(0, 'utf8')),
);
