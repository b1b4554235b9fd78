/** Reads the commands and the output in a page's `console` blocks, and compares that output with a run. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from '../repository.js';

export interface Step {
  /** What follows `$ `, on one line. It is empty for a block that begins with output. */
  readonly command: string;
  readonly output: string;
}

export class Transcript {
  readonly text: string;
  /** The steps that `next` has not returned yet. */
  readonly steps: Step[];

  /** `path` is relative to the repository. */
  constructor(path: string) {
    this.text = readFileSync(join(REPOSITORY, path), 'utf8');
    this.steps = this.blocks('console')
      .flatMap((block) => block.replace(/\\\n */g, '').split(/^(?=\$ )/m))
      .map((step) => {
        const [, command = '', output = ''] = /^(?:\$ (.*?)\n)?(.*)$/s.exec(step)!;
        return { command, output };
      });
  }

  blocks(language: string): string[] {
    const fenced = this.text.matchAll(/^```(\w*)\n(.*?)^```/gms);
    return [...fenced].filter(([, name]) => name === language).map(([, , block]) => block!);
  }

  /** Takes the next step, whose command must contain `words`. */
  next(words = ''): Step {
    const step = this.steps.shift();
    assert.ok(step?.command.includes(words), `expected ${words}, found ${step?.command}`);
    return step!;
  }

  find(words: string): Step {
    return (
      this.steps.find(({ command }) => command.includes(words)) ?? assert.fail(`no command has ${words}`)
    );
  }
}

/**
 * Checks that each line of `shown` is a whole line of `printed`, in that order. `…` matches any text. Other
 * lines may come between them, because the progress that a command reports depends on timing.
 */
export function assertPrinted(printed: string, shown: string): void {
  const linesOf = (text: string): string[] =>
    text.split('\n').map((line) => line.replace(/\s+/g, ' ').trim());
  const rest = linesOf(printed);
  for (const line of linesOf(shown).filter((each) => each !== '' && each !== '…')) {
    const pattern = new RegExp(`^${line.replace(/[^\w …]/g, '\\$&').replaceAll('…', '.*')}$`);
    const index = rest.findIndex((each) => pattern.test(each));
    assert.ok(index >= 0, `the page shows\n${line}\nbut the output is\n${printed}`);
    rest.splice(0, index + 1);
  }
}
