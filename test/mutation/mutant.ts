/** What a mutant is, where the lists of mutants are, and how a mutant changes its file. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../support/repository.js';

/**
 * `from` must occur exactly once in the compiled file. White space in `from` matches any white space, or
 * none.
 */
export type Edit = readonly [from: string, to: string];

/** The program without one of its checks. */
export interface Mutant {
  /** What is wrong with this mutant. */
  readonly name: string;
  /** The source file below src, without `.ts`. */
  readonly file: string;
  readonly edits: readonly Edit[];
  /** The test file below test, without `.test.ts`. */
  readonly test: string;
  /** A part of the name of the test that must fail, as the test file spells it. `…` stands for any text. */
  readonly named: string;
  /** The test never ends without the check. Only then does a time-out count as a kill. */
  readonly hangs?: true;
}

/** The mutants of every file in test/mutation/lists. Each name begins with the name of its list. */
export async function allMutants(): Promise<Mutant[]> {
  const all: Mutant[] = [];
  for (const file of readdirSync(join(REPOSITORY, 'test/mutation/lists')).sort()) {
    const list = file.replace(/\.ts$/, '');
    const { mutants } = (await import(`./lists/${list}.js`)) as { mutants: readonly Mutant[] };
    all.push(...mutants.map((mutant) => ({ ...mutant, name: `${list}: ${mutant.name}` })));
  }
  return all;
}

export const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&');

/** The regular expression for the names of the tests that must fail. */
export const namePattern = ({ named }: Mutant): string => named.split('…').map(literal).join('.*');

/** The compiled file with the edits made, or the reason why an edit does not apply. */
export function applyEdits(compiled: string, edits: readonly Edit[]): { text: string } | { problem: string } {
  let text = compiled;
  for (const [from, to] of edits) {
    const pattern = new RegExp(from.trim().split(/\s+/).map(literal).join('\\s*'), 'g');
    const count = text.match(pattern)?.length ?? 0;
    if (count !== 1) return { problem: `\`${from}\` occurs ${count} times` };
    text = text.replace(pattern, () => to);
  }
  return text === compiled ? { problem: 'the edits change nothing' } : { text };
}
