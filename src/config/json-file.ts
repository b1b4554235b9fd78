/** JSON files that users write. An error is one line that names the field and the fix. */

import type { z } from 'zod';
import { MpcError } from '../core/errors.js';
import { checkFieldsOnce, fieldName } from '../core/json.js';
import { jsonSlip } from '../core/json-slips.js';

/** What is wrong with a file, beginning with the field, and what to do about it. */
export interface Fault {
  readonly what: string;
  readonly hint: string;
}

/** Texts for one kind of file. */
export interface FileWords {
  /** The fields of the object at `path`. */
  readonly fieldsAt: (path: readonly PropertyKey[]) => readonly string[];
  /** What to write in the place of an unknown field, where its meaning can be guessed. */
  readonly insteadOf?: (path: readonly PropertyKey[], field: string) => string | undefined;
  /** For a list or text that is too short or too long. */
  readonly size: (field: string, issue: z.core.$ZodIssueTooSmall | z.core.$ZodIssueTooBig) => Fault;
  /** Where the file is described. */
  readonly documentation: string;
}

/** Message and hint of a check in a schema. */
export const rule = (error: string, hint: string) => ({ error, params: { hint } });

/** A value of the file as text, shortened. */
export function show(value: unknown): string {
  const text = jsonOf(value);
  return text.length > 60 ? `${text.slice(0, 57).replace(/\p{Cs}$/u, '')}…` : text;
}

/** A value as JSON. JSON.parse reads deeper nesting than JSON.stringify can write. */
function jsonOf(value: unknown): string {
  try {
    return JSON.stringify(value) ?? 'nothing';
  } catch {
    return 'nested too deeply';
  }
}

/** Explains an issue of zod to the user. */
function describeIssue(issue: z.core.$ZodIssue, words: FileWords): Fault {
  const field = fieldName(issue.path) || 'the file';
  switch (issue.code) {
    case 'unrecognized_keys':
      return {
        what: `${fieldName([...issue.path, issue.keys[0] ?? ''])} is not a known field`,
        hint:
          words.insteadOf?.(issue.path, issue.keys[0] ?? '') ??
          `remove the field, or update ecdsa-mpc if a newer version wrote the file; the fields here are ${words.fieldsAt(issue.path).join(', ')}`,
      };
    case 'invalid_type':
      return issue.input === undefined
        ? { what: `${field} is missing`, hint: 'add the field' }
        : { what: `${field} is ${show(issue.input)}`, hint: `write a JSON ${issue.expected}` };
    case 'invalid_value':
      return {
        what: `${field} is ${show(issue.input)}`,
        hint: `use ${issue.values.map((value) => JSON.stringify(value)).join(' or ')}`,
      };
    case 'too_small':
    case 'too_big':
      return words.size(field, issue);
    case 'invalid_key':
      return describeIssue({ ...issue.issues[0]!, path: issue.path }, words);
    case 'custom':
      return { what: `${field} ${show(issue.input)} ${issue.message}`, hint: String(issue.params?.hint) };
    default:
      return { what: `${field}: ${issue.message}`, hint: `see ${words.documentation}` };
  }
}

/** The JSON value of `text`. Throws `CONFIG` with the line at which it is not JSON, or the field that stands twice. */
export function parseJson(text: string, shown: string): unknown {
  const value = valueIn(text, shown);
  checkFieldsOnce(text, shown, 'CONFIG');
  return value;
}

function valueIn(text: string, shown: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const message = String(error instanceof Error ? error.message : error).replace(/\s+/g, ' ');
    const position = /at position (\d+)/.exec(message)?.[1];
    const line = position === undefined ? undefined : text.slice(0, Number(position)).split('\n').length;
    // V8 quotes the text around some errors, and a URL may be a secret.
    const reason = text.includes('://') ? message.replace(/(, )?(\.{3})?".*/, '') : message;
    throw new MpcError('CONFIG', `${shown}${line === undefined ? '' : `:${line}`}: not valid JSON`, {
      hint: `correct the syntax (${jsonSlip(text) ?? reason})`,
    });
  }
}

export const faultyFile = (shown: string, { what, hint }: Fault): MpcError =>
  new MpcError('CONFIG', `${shown}: ${what}`, { hint });

/** `error` about something in a file, with the name of the file. */
export const within = (shown: string, { message, hint, cause }: MpcError): MpcError =>
  new MpcError('CONFIG', `${shown}: ${message}`, { hint, cause });

/** The fields of a file by its `schema`. Throws `CONFIG` that names the first faulty field. */
export function parseFields<T>(schema: z.ZodType<T>, json: unknown, shown: string, words: FileWords): T {
  const parsed = judge(schema, json, shown, words);
  if (!parsed.success) throw faultyFile(shown, describeIssue(parsed.error.issues[0]!, words));
  return parsed.data;
}

/** The result of zod. It throws for some values, such as an object in place of a list whose length is no number. */
function judge<T>(schema: z.ZodType<T>, json: unknown, shown: string, words: FileWords) {
  try {
    return schema.safeParse(json, { reportInput: true });
  } catch (cause) {
    throw new MpcError('CONFIG', `${shown}: a field has the wrong type`, {
      hint: `compare the file with ${words.documentation}`,
      cause,
    });
  }
}
