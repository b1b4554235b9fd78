/** Records the interface of a built checkout as a fixture: `node dist/test/interface/record.js CHECKOUT`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { runScript } from './script.js';
import { agreed, FIXTURES, textOf } from './transcript.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('name the folder of a built checkout');
const { version } = JSON.parse(readFileSync(resolve(checkout, 'package.json'), 'utf8'));
const transcript = agreed(await Promise.all([runScript(resolve(checkout)), runScript(resolve(checkout))]));
const file = `interface-${version}.jsonl`;
writeFileSync(new URL(file, FIXTURES), textOf(transcript));
console.log(`${transcript.size} steps are recorded in test/fixtures/${file}`);
