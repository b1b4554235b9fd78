/**
 * Collects what a shell can complete after each command: subcommands, flags and values. The data comes from
 * the declarations of the commands.
 */
import type { Argument, Command, Option } from 'commander';
import { MESSAGE_TYPE_NAMES } from '../../../policy/content/message-type-names.js';
import { pathOf, sharedOptionsOf, treeOf } from '../command-tree.js';
import { NETWORK_NAMES, PERMISSIONS } from '../options.js';
import { TOPIC_NAMES } from '../program-help.js';
import { STATE_NAMES } from '../state-option.js';

/** The completions for a value: a list of words, and optionally files or folders. */
export interface ValueCompletions {
  readonly words: readonly string[];
  readonly paths: 'files' | 'folders' | '';
}

export interface FlagCompletion {
  readonly name: string;
  readonly description: string;
  /** The completions for the flag's value, or undefined if the flag takes no value. */
  readonly values: ValueCompletions | undefined;
}

export interface CommandCompletions {
  /** The command as a path, such as `/keys/freeze`. Empty for the root command. */
  readonly path: string;
  readonly commands: readonly { readonly name: string; readonly description: string }[];
  readonly flags: readonly FlagCompletion[];
  readonly values: ValueCompletions;
}

/**
 * The values to offer for options that declare no `choices`. Each key is the placeholder in an option's
 * declaration, such as `commands` in `--may <commands>`.
 */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  kinds: MESSAGE_TYPE_NAMES,
  network: NETWORK_NAMES,
  commands: PERMISSIONS,
  state: STATE_NAMES,
};

function valuesOf(name: string, { argChoices }: Argument | Option): ValueCompletions {
  const isFile = /^(files?|prefix|program|backups?)\b/.test(name);
  return {
    words: argChoices ?? WORDS[name] ?? [],
    paths: isFile ? 'files' : /^folders?$/.test(name) ? 'folders' : '',
  };
}

function flagOf(option: Option): FlagCompletion {
  const [, value] = /[<[]([\w-]+)/.exec(option.flags) ?? [];
  const description = option.description.split(/ \(|[:;]/)[0]!;
  return {
    name: option.long!,
    description,
    values: value === undefined ? undefined : valuesOf(value, option),
  };
}

const HELP: FlagCompletion = { name: '--help', description: 'show the help', values: undefined };

function completionsOf(command: Command): CommandCompletions {
  const { parent, commands, options, registeredArguments } = command;
  const run = commands.find((each) => each.name() === 'run');
  const all = parent ? [...options, ...sharedOptionsOf(command)] : [...options, ...(run?.options ?? [])];
  const path = pathOf(command);
  const values = registeredArguments.map((argument) => valuesOf(argument.name(), argument));
  const topics = path === 'help' ? [...parent!.commands.map((each) => each.name()), ...TOPIC_NAMES] : [];
  return {
    path: path === '' ? '' : `/${path.replaceAll(' ', '/')}`,
    commands: commands.map((each) => ({ name: each.name(), description: each.summary() })),
    flags: [...all.map(flagOf), HELP],
    values: {
      words: [...topics, ...values.flatMap(({ words }) => words)],
      paths: values.find(({ paths }) => paths !== '')?.paths ?? '',
    },
  };
}

export const allCompletionsOf = (program: Command): CommandCompletions[] =>
  treeOf(program).map(completionsOf);
