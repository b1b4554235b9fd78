/** Records the interface of a built checkout as the fixture: `node dist/test/interface/record.js CHECKOUT`. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { runScript } from './script.js';
import { agreed, FIXTURE, textOf } from './transcript.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('name the folder of a built checkout');
const transcript = agreed(await Promise.all([runScript(resolve(checkout)), runScript(resolve(checkout))]));
writeFileSync(FIXTURE, textOf(transcript));
console.log(`${transcript.size} steps are recorded`);
