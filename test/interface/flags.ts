/** Notes every command with its arguments and flags, as `--help` tells them. */
import type { Product } from './product.js';

/** The entries under the headings that match, each in one line. */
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

/** `<file>` as `<>`: users type no names of values. */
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
  // The short help of the program leaves most options to a topic.
  const options = /\| options \|/.test(help) ? (await product.output('help options')).stdout : help;
  const flags = Object.fromEntries(entriesOf(options, /^Options.*:\n/).flatMap(flagsOf));
  product.note(`${command} --help`.trim(), [{ usage: unnamed(usage), flags }], code);
  for (const entry of entriesOf(help, /^(Commands|\w+ commands):\n/)) {
    const [name] = entry.split(' ');
    if (name !== 'help') await noteFlags(product, `${command} ${name}`);
  }
}
