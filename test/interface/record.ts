/**
 * Records test/fixtures/interface.jsonl again, and prints what a program that relied on the previous
 * recording would miss: `node dist/test/interface/record.js`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { REPOSITORY } from '../support/repository.js';
import { runScript } from './script.js';
import { agreed, differences, steady, TRANSCRIPT, textOf, tokensOf, transcriptOf } from './transcript.js';

const previous = transcriptOf(readFileSync(TRANSCRIPT, 'utf8'));
const runs = await Promise.all([runScript(REPOSITORY), runScript(REPOSITORY)]);
const transcript = agreed(runs);
const breaks = differences(previous, steady(runs[0], tokensOf(previous)));
writeFileSync(TRANSCRIPT, textOf(transcript));
for (const each of breaks) console.log(each);
console.log(`${transcript.size} steps are recorded, with ${breaks.length} differences that break a program`);
