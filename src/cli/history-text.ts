/** Ended requests as lines for people. Words of others are folded, so that they cannot draw lines of their own. */
import { folded, printable, quoted } from '../core/untrusted.js';
import type { Entry } from '../storage/history/entry.js';
import { askerOf } from './ui.js';

type Message = NonNullable<Entry['messages']>[number];

/** A list shows so many messages of a request. */
const LISTED = 3;
const WIDTH = 120;
const WHOLE = Number.POSITIVE_INFINITY;

const valueText = (value: unknown): string => (Array.isArray(value) ? value.join(', ') : String(value));

const indented = (text: string, indent = '  '): string[] => folded(text, indent, `${indent}  > `, WIDTH);

function messageText({ kind, hash, bytes, facts = {} }: Message): string {
  if (kind === 'unfreeze' && facts.freeze !== undefined)
    return printable(`the freeze ${facts.freeze} by ${facts.person}`);
  const { function: action, amount, asset, to } = facts;
  if (action !== undefined && Array.isArray(to) && to.length > 0)
    return printable(`${action} of ${amount} ${asset} to ${valueText(to)}`);
  const told = Object.entries(facts).map(([name, value]) => `${name} ${valueText(value)}`);
  return printable([`${kind}, ${bytes} bytes, SHA-256 ${hash.slice(0, 16)}`, ...told].join('; '));
}

function decisionsText({ people = [], rule }: Entry): string {
  const names = (wanted: string): string =>
    people.flatMap(({ person, decision }) => (decision === wanted ? [person] : [])).join(', ');
  const [approved, rejected] = [names('approved'), names('rejected')];
  return [
    approved && `approved by ${approved}`,
    rejected && `rejected by ${rejected}`,
    rule && `rule ${rule}`,
  ]
    .filter(Boolean)
    .join('; ');
}

/** A request in a list. */
export function listedLines(entry: Entry): string[] {
  const { time, id, state, operation, key, keyName = key, messages = [], note, code, reason } = entry;
  const what =
    keyName === undefined ? operation : `${operation} ${operation === 'sign' ? 'with ' : ''}${keyName}`;
  const details = [
    ...messages.slice(0, LISTED).map(messageText),
    messages.length > LISTED && `and ${messages.length - LISTED} more messages`,
    note !== undefined && `note of the asker: ${quoted(note)}`,
    decisionsText(entry),
    reason !== undefined && `${code}: ${printable(reason)}`,
  ];
  return [
    `${time.slice(0, 19)}Z  ${id.slice(0, 16)}  ${state}  ${what}, asked by ${askerOf(entry)}`,
    ...details.flatMap((text) => (text ? indented(text) : [])),
  ];
}

const DECIDERS: Readonly<Record<string, string>> = {
  asker: 'the asker',
  user: 'the operator',
  rule: 'the approval mode',
  command: 'a program',
  policy: 'the approval policy',
};

/** All that the history has of a request. */
export function wholeLines(entry: Entry): string[] {
  const { key, keyName, code, reason, people = [], note, messages = [], signatures = [] } = entry;
  const fields: readonly (readonly [name: string, value: string | undefined])[] = [
    ['State', entry.unneeded ? `${entry.state}, without this party` : entry.state],
    ['Reason', code && (reason === undefined ? code : `${code}: ${printable(reason, WHOLE)}`)],
    ['Operation', entry.operation],
    ['Key', keyName === undefined ? key : `${keyName} (${key ?? 'not made'})`],
    ['Asked by', askerOf(entry)],
    ['Asked at', entry.since],
    ['Ended at', entry.time],
    ['Note', note && `${quoted(note, WHOLE)}, in the asker's own words`],
    ['Quorum', entry.quorum?.join(', ')],
    ['Receivers', entry.receivers?.join(', ')],
    ['Decided by', entry.by && (DECIDERS[entry.by] ?? entry.by)],
    ['Rule', entry.rule],
    ['Facts', entry.lacksFacts && (messages[0]?.facts ? 'too many to be recorded whole' : 'not recorded')],
    ...people.map(
      ({ person, decision, time, reason: why }) =>
        [
          'Person',
          `${person} ${decision} at ${time}${why === undefined ? '' : `: ${quoted(why, WHOLE)}`}`,
        ] as const,
    ),
  ];
  return [
    entry.id,
    ...fields.flatMap(([name, value]) => (value ? indented(`${`${name}:`.padEnd(12)}${value}`) : [])),
    ...messages.flatMap(({ kind, bytes, hash, path, facts = {} }) => [
      `  Message:    ${kind}, ${bytes} bytes${path === undefined ? '' : `, for the derived key ${path}`}`,
      `    SHA-256: ${hash}`,
      ...Object.entries(facts).flatMap(([name, value]) =>
        indented(printable(`${name}: ${valueText(value)}`, WHOLE), '    '),
      ),
    ]),
    ...signatures.map((signature) => `  Signature:  ${signature}`),
  ];
}
