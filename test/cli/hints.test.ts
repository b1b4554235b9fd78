/** Checks every command line that a message, a hint or a help text names against the real commands. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type AnyNode, parse } from 'acorn';
import type { Command } from 'commander';
import { buildProgram } from '#src/cli/program.js';
import { withSelf } from '#src/cli/with-self.js';

const DIST = new URL('../../', import.meta.url);
/** Takes the place of whatever a text inserts when the program runs. */
const VALUE = '\u{fffc}';

/** Yields the strings of a module, with the parts of a template or a concatenation joined. */
function* stringsIn(node: unknown): Generator<string> {
  if (typeof node !== 'object' || node === null) return;
  const inserted: unknown[] = [];
  const textOf = (part: AnyNode): string => {
    if (part.type === 'Literal') return String(part.value);
    if (part.type === 'BinaryExpression' && part.operator === '+')
      return textOf(part.left) + textOf(part.right);
    inserted.push(Object.values(part));
    return part.type === 'TemplateLiteral' ? part.quasis.map(({ value }) => value.cooked).join(VALUE) : VALUE;
  };
  yield textOf(node as AnyNode);
  for (const each of inserted.flat()) yield* stringsIn(each);
}

/**
 * A command follows a backquote, a colon, a prompt or the like. Anything else is a sentence or a hash tag.
 */
const COMMAND =
  /(?<=[`(]|[:$] |for example |, or |\n *)ecdsa-mpc (?!signs )([a-z-](?:(?![`;)\n|<>\\]|, | {2}).)*)/g;

const program = buildProgram({ signal: new AbortController().signal, becomeService: () => {} });

function problemOf(line: string): string | undefined {
  const words = [...(line.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [])];
  const path: Command[] = [program];
  const below = (name = '') => path[0]!.commands.find((each) => each.name() === name);
  if (line.startsWith('-')) path.unshift(below('run')!);
  while (below(words[0])) path.unshift(below(words.shift())!);
  const command = path[0]!;
  // What is inserted may be the rest of the command.
  if (words[0]?.includes(VALUE) && command.commands.length > 0) return undefined;
  if (command === program) return 'no such command';
  const options = path.flatMap((each) => each.options);
  const operands: string[] = [];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (!word.startsWith('--')) operands.push(word);
    if (!word.startsWith('--') || word === '--help' || word.includes(VALUE)) continue;
    const option = options.find(({ long }) => long === word.split('=')[0]);
    if (option === undefined) return `no option ${word}`;
    if (option.variadic) while (/^[^-]/.test(words[0] ?? '')) words.shift();
    else if (option.required && !word.includes('=')) words.shift();
  }
  const { registeredArguments: expected } = command;
  const fixed = operands.filter((word) => !word.startsWith(VALUE));
  return fixed.length > expected.length && !expected.at(-1)?.variadic ? 'too many arguments' : undefined;
}

test('finds a wrong command, option or argument', () => {
  assert.equal(problemOf('keys freeze treasury --self bob'), undefined);
  assert.equal(problemOf('freeze treasury'), 'no such command');
  assert.equal(problemOf('keys freeze treasury --now'), 'no option --now');
  assert.equal(problemOf('approvals add-approver ann'), 'too many arguments');
});

test('every command that a text of the program names exists, with its options', () => {
  const lines = readdirSync(DIST, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.js') && !name.startsWith('test/'))
    .map((name) => readFileSync(new URL(name, DIST), 'utf8'))
    .filter((code) => /^(?!\s*(\/\/|\/?\*)).*ecdsa-mpc [a-z-]/m.test(code))
    .flatMap((code) => [...stringsIn(parse(code, { ecmaVersion: 'latest', sourceType: 'module' }))])
    // An error's hint is printed with `--self`, which must not end up behind a word of the sentence.
    .flatMap((text) => [...(text.includes('\n') ? text : withSelf(text, 'bob')).matchAll(COMMAND)])
    .map(([, line]) => line!);
  assert.ok(lines.length > 200, `only ${lines.length} commands`);
  const problems = lines.flatMap((line) => (problemOf(line) ? `${line}: ${problemOf(line)}` : []));
  assert.deepEqual(problems, []);
});
