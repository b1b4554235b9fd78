// Writes the generated parts of docs/reference/cli.md and of other pages anew: `make reference`. They come
// from the program itself, so that they cannot say anything else than it does. A test fails when the page is
// not current.
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Help } from 'commander';
import { z } from 'zod';
import { buildProgram } from '../dist/apps/cli/program.js';
import { ERROR_CODES, UNDECIDED_PAYMENT } from '../dist/core/errors.js';
import { RISK_FLAGS } from '../dist/policy/content/risk-flags.js';
import { OPERATION_NAMES } from '../dist/policy/operations.js';
import {
  approvalPolicySchema,
  approverSchema,
  budgetSchema,
  ruleSchema,
  testSchema,
  viewerSchema,
} from '../dist/policy/policy.js';
import { operationResult, resultSchemaOf } from '../dist/signer/api/operation-result.js';
import { COMMANDS } from '../dist/signer/api/schemas.js';
import { clusterSchema } from '../dist/signer/config/cluster.js';
import { settingsSchema } from '../dist/signer/config/settings.js';
import { STEPS } from '../dist/signer/party/events.js';
import { operationOf } from '../dist/signer/party/operations/table.js';

const root = dirname(dirname(fileURLToPath(import.meta.url)));

const table = (heads, rows) => {
  const [first, ...rest] = [heads, ...rows].map((cells) => `| ${cells.map(escaped).join(' | ')} |`);
  return [first, `|${'---|'.repeat(heads.length)}`, ...rest].join('\n');
};

/** A `|` within a cell would end it. */
const escaped = (cell) => cell.replaceAll('|', '\\|').replace(/\s+/g, ' ');

// Commands

function commands() {
  const program = buildProgram({ signal: new AbortController().signal, patience: () => {} });
  const help = new Help();
  const isGlobal = (option) => program.options.includes(option);
  const all = program.commands.flatMap((command) => [command, ...command.commands]);
  const optionRows = (options) =>
    options.map((option) => [`\`${help.optionTerm(option)}\``, help.optionDescription(option)]);
  const nameOf = (command) =>
    command.parent === program ? command.name() : `${command.parent.name()} ${command.name()}`;
  const options = (command) =>
    help
      .visibleOptions(command)
      .filter((option) => option.long !== '--help' && option.long !== '--version' && !isGlobal(option));
  const details = all.map((command) => {
    const facts = [
      ...help
        .visibleArguments(command)
        .map((argument) => [`\`${help.argumentTerm(argument)}\``, help.argumentDescription(argument)]),
      ...optionRows(options(command)),
    ];
    return [
      `### ${nameOf(command)}`,
      `\`${help.commandUsage(command)}\``,
      help.commandDescription(command),
      ...(facts.length > 0 ? [table(['argument or option', 'meaning'], facts)] : []),
    ].join('\n\n');
  });
  return [
    table(
      ['command', 'what it does'],
      all.map((command) => [
        `[\`${nameOf(command)}\`](#${nameOf(command).replaceAll(' ', '-')})`,
        help.subcommandDescription(command),
      ]),
    ),
    '### Options of every command',
    table(['option', 'meaning'], optionRows(program.options)),
    ...details,
  ].join('\n\n');
}

// Files of JSON

/**
 * The fields that a user writes, with their defaults and descriptions; those of `apart` have tables of their
 * own.
 */
function describedFields(schema, apart = []) {
  const { properties, required } = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  const whole = Object.entries(properties).map(([name, { description, default: fallback, ...field }]) => [
    name,
    apart.includes(name) ? { description, default: fallback } : { description, default: fallback, ...field },
  ]);
  return fieldRows({ properties: Object.fromEntries(whole), required }, '');
}

const fieldTable = (schema) => table(['field', 'default', 'meaning'], describedFields(schema));

/** Has no column of defaults: most fields of a policy have none, or one that their description explains. */
const policyTable = (schema, apart) =>
  table(
    ['field', 'meaning'],
    describedFields(schema, apart).map(([name, fallback, meaning]) => {
      if (fallback === 'required') return [`${name} (required)`, meaning];
      return [
        name,
        ['none', '`[]`', '`{}`'].includes(fallback) ? meaning : `${meaning}. Default: ${fallback}`,
      ];
    }),
  );

function fieldRows({ properties, required = [] }, prefix) {
  return Object.entries(properties).flatMap(([name, field]) => {
    if (field.description === undefined) throw new Error(`${prefix}${name} is not described in its schema`);
    const fallback = required.includes(name) ? 'required' : JSON.stringify(field.default);
    const within =
      field.type === 'array' ? [field.items, `${prefix}${name}[].`] : [field, `${prefix}${name}.`];
    return [
      [
        `\`${prefix}${name}\``,
        fallback === undefined ? 'none' : fallback === 'required' ? fallback : `\`${fallback}\``,
        field.description,
      ],
      ...(within[0].properties === undefined ? [] : fieldRows(...within)),
    ];
  });
}

// Events

/** From the types of the events: what they and their fields mean stands in the comments there. */
function events() {
  const source = ['signer/party/events.ts', 'core/errors.ts', 'apps/cli/narrator.ts']
    .map((name) => readFileSync(join(root, 'src', name), 'utf8'))
    .join('\n');
  const rows = [...source.matchAll(/readonly event: '([a-z-]+)'/g)].map(({ 1: name, index }) => {
    const from = source.lastIndexOf('{', index);
    const [, comment, base] =
      /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\s*(?:\||export interface \w+(?: extends (\w+))?)\s*$/.exec(
        source.slice(0, from),
      ) ?? [];
    if (comment === undefined) throw new Error(`the event ${name} has no comment that says when it comes`);
    const inherited = base && fieldsOf(source, source.indexOf('{', source.indexOf(`interface ${base} `)));
    return [`\`${name}\``, plain(comment), [...(inherited ?? []), ...fieldsOf(source, from)].join(', ')];
  });
  const { properties, required } = z.toJSONSchema(operationResult);
  const ofResult = Object.keys(properties)
    .filter((name) => name !== 'event' && name !== 'party')
    .map((name) => `\`${name}${required.includes(name) ? '' : '?'}\``);
  rows.push([
    '`result`',
    'The result of an operation on stored keys, or of `backup create`.',
    ofResult.join(', '),
  ]);
  const steps = STEPS.map((step) => `\`${step}\``).join(', ');
  return `${table(['event', 'meaning', 'fields'], rows)}\n\nThe steps of a ceremony are ${steps}.`;
}

/** The fields of the type whose brace stands at `from`, but `event` and `party`, each with its comment. */
function fieldsOf(source, from) {
  const outermost = bodyFrom(source, from).replace(/\{[^{}]*\}/g, '');
  return [...outermost.matchAll(/(?:\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\s*)?readonly (\w+\??):/g)]
    .filter(({ 2: name }) => name !== 'event' && name !== 'party')
    .map(({ 1: comment, 2: name }) =>
      comment === undefined ? `\`${name}\`` : `\`${name}\` (${plain(comment).replace(/\.$/, '')})`,
    );
}

/** What stands between the brace at `from` and its counterpart. */
function bodyFrom(source, from) {
  let depth = 0;
  for (let at = from; ; at++) {
    if (source[at] === '{') depth++;
    if (source[at] === '}' && --depth === 0) return source.slice(from + 1, at);
  }
}

/** A comment without its asterisks, on one line. */
const plain = (comment) =>
  comment
    .replace(/^\s*\* ?/gm, ' ')
    .replace(/\s+/g, ' ')
    .trim();

// Exit status

const exitStatus = () =>
  table(
    ['exit status', 'code', 'meaning'],
    [
      ['0', '', 'done'],
      ...[...Object.entries(ERROR_CODES), ['UNDECIDED', UNDECIDED_PAYMENT]]
        .sort(([, a], [, b]) => a.exit - b.exit)
        .map(([code, { exit, meaning }]) => [String(exit), `\`${code}\``, meaning]),
    ],
  );

// Orders

/** The fields of an object's schema. */
function fieldNames(schema, io) {
  if (schema instanceof z.ZodUnion) return schema.options.map((each) => fieldNames(each, io)).join('; or ');
  const { properties = {}, required = [] } = z.toJSONSchema(schema, { io, unrepresentable: 'any' });
  return Object.keys(properties)
    .filter((name) => name !== 'event' && name !== 'party')
    .map((name) => `\`${name}${required.includes(name) ? '' : '?'}\``)
    .join(', ');
}

/** The result of each operation on one key begins with these fields. The page lists them once. */
const KEY_FIELDS = '`command`, `keyId`, `epoch`, `curve`, `policy`, `publicKey`';

function orders() {
  const operations = OPERATION_NAMES.map((name) => [name, operationOf(name).params, resultSchemaOf(name)]);
  const commands = Object.entries(COMMANDS).map(([name, { params, result }]) => [name, params, result]);
  const rows = table(
    ['command', 'fields', 'fields of the result'],
    [...operations, ...commands].map(([name, params, result]) => [
      `\`${name}\``,
      fieldNames(params, 'input'),
      fieldNames(result, 'output').replace(KEY_FIELDS, 'KEY'),
    ]),
  );
  return `KEY stands for ${KEY_FIELDS}.\n\n${rows}`;
}

// The pages

const grave = () =>
  table(
    ['risk flag', 'meaning'],
    Object.entries(RISK_FLAGS).map(([name, what]) => [`\`${name}\``, what]),
  );

/** The generated parts of each page, by the names that their marks have. */
const PAGES = {
  'reference/cli.md': {
    commands,
    cluster: () => fieldTable(clusterSchema),
    settings: () => fieldTable(settingsSchema(root)),
    orders,
    events,
    'exit-status': exitStatus,
  },
  'reference/rules.md': {
    grave,
    budgets: () => policyTable(budgetSchema),
    rules: () => policyTable(ruleSchema),
    tests: () => policyTable(testSchema, ['request']),
    file: () =>
      policyTable(approvalPolicySchema, [
        'tokens',
        'chains',
        'contracts',
        'wallets',
        'rules',
        'budgets',
        'tests',
      ]),
    people: () => policyTable(approverSchema),
    viewers: () => policyTable(viewerSchema, ['passkeys']),
  },
};

/** What each page has to be, by its path below the root. */
export const generated = () =>
  Object.entries(PAGES).map(([name, parts]) => {
    const path = join('docs', name);
    return [path, withParts(readFileSync(join(root, path), 'utf8'), parts)];
  });

/** `text`, a version of a page, with all its generated parts as they are now. */
function withParts(text, parts) {
  return Object.entries(parts).reduce((result, [name, generate]) => {
    const [begin, end] = [`<!-- generated: ${name} -->\n`, `<!-- end: ${name} -->\n`];
    const from = result.indexOf(begin);
    const to = result.indexOf(end);
    if (from < 0 || to < from) throw new Error(`the page has no part ${begin.trim()} … ${end.trim()}`);
    return `${result.slice(0, from + begin.length)}\n${generate()}\n\n${result.slice(to)}`;
  }, text);
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  for (const [path, text] of generated()) writeFileSync(join(root, path), text);
