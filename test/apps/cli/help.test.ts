/** Walks all commands, and checks the order, the width and the examples of their help. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { pathOf, treeOf } from '#src/apps/cli/command-tree.js';
import { ESSENTIAL_OPTIONS } from '#src/apps/cli/help.js';
import { EXAMPLES } from '#src/apps/cli/help-examples.js';
import { buildProgram } from '#src/apps/cli/program.js';

const newProgram = (): Command =>
  buildProgram({ signal: new AbortController().signal, becomeService: () => {} });
const COMMANDS = new Map(
  treeOf(newProgram())
    .slice(1)
    .map((command) => [pathOf(command), command]),
);

/** Without `columns`, returns the help as it goes into a pipe. */
const helpOf = (name: string, columns?: number): string =>
  COMMANDS.get(name)!
    .configureOutput({ getOutHelpWidth: () => columns! })
    .helpInformation();

const flagsOf = (name: string): string[] => helpOf(name).match(/(?<=^ {2})--[\w-]+/gm) ?? [];

/** Parses a line of shell with the real parser, and returns the name of the command that it would run. */
async function commandOf(line: string): Promise<string> {
  const [, call = ''] = /^ {2}\$ .*?ecdsa-mpc ([^<>)]*)/.exec(line) ?? assert.fail(`no command in: ${line}`);
  // Each shell variable stands for hex digits, such as a request id.
  const words = call.replace(/\$[A-Z]+/g, 'ab'.repeat(32)).match(/(?:"[^"]*"|'[^']*'|\S)+/g)!;
  const args = words.map((word) => word.replace(/(["'])(.*?)\1/g, '$2'));
  const program = newProgram().setOptionValue('self', 'alice');
  let chosen = '';
  for (const command of treeOf(program).slice(1))
    command.action(() => {
      chosen = pathOf(command);
    });
  await assert.doesNotReject(program.parseAsync(args, { from: 'user' }), line);
  return chosen;
}

test('the help of every command has its options, examples that parse, and one line of global options', async () => {
  assert.deepEqual(Object.keys(EXAMPLES).sort(), [...COMMANDS.keys()].sort());
  for (const [name, command] of COMMANDS) {
    const layout =
      /^Usage: .*\nOptions:\n.*\nExamples:\n(.*)\n\nGlobal options: [^\n]+\nExit status: [^\n]+\n$/s;
    const [, examples = ''] = layout.exec(helpOf(name)) ?? assert.fail(helpOf(name));
    const own = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long);
    assert.deepEqual(flagsOf(name).slice(0, own.length), own, name);

    const lines = examples
      .replaceAll('\\\n', '')
      .split('\n')
      .filter((line) => !line.startsWith('  # '));
    const shown = await Promise.all(lines.map(commandOf));
    assert.ok(
      shown.some((each) => `${each} `.startsWith(`${name} `)),
      `no example runs ${name}`,
    );

    for (const columns of [undefined, 0, 20, 60, 80, 100, 250]) {
      const help = helpOf(name, columns);
      const most = (columns ?? 0) > 80 ? 100 : 80;
      assert.deepEqual(
        help.split('\n').filter((line) => line.length > most),
        [],
        `${name} in ${columns} columns`,
      );
      assert.ok(help.includes(examples), `${name} wraps its examples in ${columns} columns`);
    }
    assert.doesNotMatch(helpOf(name, 60).split('\nExamples:')[0]!, /\n.{61}/, name);
  }
});

test('the help lists an inherited option only where the command needs it', () => {
  for (const [name, options] of Object.entries(ESSENTIAL_OPTIONS))
    for (const flag of Object.keys(options)) assert.ok(flagsOf(name).includes(flag), `${name} ${flag}`);
  assert.ok(flagsOf('keys export-public').includes('--derive'));
  assert.ok(flagsOf('payments cancel').includes('--wait'));
  assert.deepEqual(flagsOf('payments confirm-ids'), ['--key']);
  assert.deepEqual(flagsOf('keys freeze'), []);
  assert.match(helpOf('sign'), /^Global options: --self, --config, --json /m);
  assert.doesNotMatch(helpOf('demo'), /--self/);
});

test('the help marks a required option', () =>
  assert.match(helpOf('contracts entry'), /--address <address> +contract address \(required\)/));
