/** Records every command with its arguments and flags, as `--help` lists them. */
import type { Product } from './product.js';

/** Returns the entries of the help sections whose heading matches, each joined into one line. */
const entriesOf = (help: string, heading: RegExp): string[] =>
  help
    .split('\n\n')
    .filter((section) => heading.test(section))
    .flatMap((section) =>
      section
        .replace(/\n {3,}/g, ' ')
        .split('\n  ')
        .slice(1),
    );

/**
 * Removes the names of placeholders, so that `<file>` becomes `<>`. Users never type these names, so they may
 * change.
 */
const unnamed = (text: string): string => text.replace(/[<[][\w=-]+/g, (start) => start[0]!);

function flagsOf(entry: string): [string, object][] {
  const [, names = '', value = ''] = /^((?:-\w, )?--[\w-]+)(?: ([<[]\S+))?/.exec(entry) ?? [];
  const choices = /choices: ((?:"[^"]*"(?:, )?)+)/.exec(entry)?.[1]?.match(/[^", ]+/g) ?? [];
  const flag = {
    value: unnamed(value),
    choices: Object.fromEntries(choices.map((choice) => [choice, true])),
    default: /default: "([^"]*)"/.exec(entry)?.[1],
  };
  return names.split(', ').map((name) => [name, flag]);
}

export async function noteFlags(product: Product, command = ''): Promise<void> {
  const { status: code, stdout: help } = await product.output(`${command} --help`);
  const usage = help.split('\n')[0]!.replace(/ \[(options|command)\]/g, '');
  // The top-level help omits choices and defaults, and refers to `help options` for them.
  const options = /\| options \|/.test(help) ? (await product.output('help options')).stdout : help;
  const flags = Object.fromEntries(entriesOf(options, /^Options.*:\n/).flatMap(flagsOf));
  product.note(`${command} --help`.trim(), [{ usage: unnamed(usage), flags }], code);
  for (const entry of entriesOf(help, /^(Commands|\w+ commands):\n/)) {
    const [name] = entry.split(' ');
    if (name !== 'help') await noteFlags(product, `${command} ${name}`);
  }
}
