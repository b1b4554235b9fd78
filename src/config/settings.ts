/**
 * `settings.json`: how the daemon of one party works on its machine, and which requests of others it approves. Other
 * machines do not need it. The file is optional, because every field has a default.
 *
 * Who can change this file, or the program that it names, decides what gets signed. So the daemon uses them only if nobody
 * but this user and root can change them: see {@link checkUnalterable}.
 */
import { dirname, join, resolve } from 'node:path';
import { z } from 'zod';
import { MAX_DURATION_MILLIS, parseDuration } from '../core/duration.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { checkProgram, displayPath, exists, isPlainFile, readText } from '../storage/files/files.js';
import { checkUnalterable } from '../storage/files/private.js';
import { type Address, parseListenAddress } from './cluster.js';
import { type FileWords, parseFields, parseJson, rule, within } from './json-file.js';

/** A program of the user that the daemon runs: see daemon/approvals/program.ts. */
export interface UserProgram {
  /** Absolute path. */
  readonly program: string;
  readonly args: readonly string[];
  /** Where it runs: the folder of the settings. */
  readonly folder: string;
  readonly timeoutMillis: number;
}

/** A program that decides on each request. */
export interface ApprovalCommand extends UserProgram {
  readonly by: 'command';
}

/**
 * Who decides on requests: the user, nobody (all are approved), a program, or the approval policy. Requests of this party
 * itself are decided on by the policy only.
 */
export type ApprovalRule = { readonly by: 'user' | 'rule' | 'policy' } | ApprovalCommand;

/** Where `/healthz` and `/metrics` are served. */
export interface MonitorAddress extends Address {
  /** Path of the file with the token that requests show, over TLS. Without it, plain HTTP on a loopback address. */
  readonly token?: string | undefined;
}

/** Where applications are served. */
export interface ApiAddress extends Address {
  /** Whether to speak TLS. Without it, clients on the same machine only. */
  readonly tls: boolean;
}

/** Where the console is served: the web page on which people see and approve requests. */
export interface ConsoleAddress extends Address {
  /** What browsers know it by, such as `https://alice.example.com`. */
  readonly origin: string;
  /** Paths of a certificate and its key, PEM. Without them it speaks plain HTTP, on a loopback address. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
}

/** The socket of the ssh-agent. */
export interface SshAgentPlace {
  readonly socket: string;
  /** The group of the system whose members may use it, too. */
  readonly group?: string | undefined;
}

/** Where backups go. */
export interface BackupPlace {
  /** The public recovery key, PEM, or the list of trustees. */
  readonly to: string;
  /** An existing folder, into which each refreshed share is backed up. */
  readonly folder?: string | undefined;
}

/** A settings file, read and checked. Paths are absolute. */
export interface Settings {
  /** The file, if there is one. */
  readonly path?: string | undefined;
  readonly approval: ApprovalRule;
  /** What rules and programs may approve, too. */
  readonly approveAlso: readonly Grave[];
  /** Is given each request that begins to wait for people here. */
  readonly notify?: UserProgram | undefined;
  /** How long a request waits for approvals. */
  readonly requestTimeoutMillis: number;
  /** How many presignatures are kept for each key and quorum. */
  readonly presignatures: number;
  /** The only recovery key that shares are backed up to. */
  readonly backup?: BackupPlace | undefined;
  readonly monitor?: MonitorAddress | undefined;
  readonly api?: ApiAddress | undefined;
  readonly console?: ConsoleAddress | undefined;
  readonly sshAgent?: SshAgentPlace | undefined;
  /** The control socket. */
  readonly control: string;
  /** How long operations may still run after the daemon was told to stop. */
  readonly stopTimeoutMillis: number;
}

export interface SettingsSource {
  /** The party's state folder. */
  readonly stateFolder: string;
  /** The file that `--settings` names. Default: `settings.json` in the state folder, if there is one. */
  readonly file?: string | undefined;
}

export const SETTINGS_FILE = 'settings.json';
export const CONTROL_SOCKET = 'control.sock';
const MAX_PRESIGNATURES = 1024;
const MAX_ARGUMENTS = 64;
/** How long the program of `notify` may take. */
const NOTIFY_MILLIS = 30_000;

const durationField = z.string().transform((text, context) => {
  const millis = parseDuration(text);
  if (millis !== undefined) return millis;
  context.addIssue({
    code: 'custom',
    message: 'is not a duration',
    params: {
      hint: `write for example "24h", "90m" or "30s", at most "${Math.floor(MAX_DURATION_MILLIS / 3_600_000)}h"`,
    },
  });
  return z.NEVER;
});

/** A path or an argument for the system. */
const systemText = z
  .string()
  .refine((text) => !text.includes('\0'), rule('holds a zero character', 'remove it'));

/** The approval rules that are a word. */
const RULES = { manual: 'user', auto: 'rule', policy: 'policy' } as const;
const isRule = (text: string): text is keyof typeof RULES => Object.hasOwn(RULES, text);

const ruleField = z
  .string()
  .refine(
    isRule,
    rule(
      'is not a rule of approval',
      'use "policy", "manual", "auto" or {"command": ["/path/of/a/program"]}',
    ),
  )
  .transform((text) => ({ by: RULES[text as keyof typeof RULES] }));

/** A program and its arguments. */
const programField = z
  .tuple([systemText.min(1)], systemText)
  .refine(
    ({ length }) => length <= MAX_ARGUMENTS,
    rule('is too long', `give at most ${MAX_ARGUMENTS} texts, or write a program that needs fewer`),
  );

const commandSchema = z.strictObject({
  command: programField,
  timeout: durationField.prefault('30s'),
});

const backupSchema = z.strictObject({
  to: systemText.min(1).describe('the public recovery key, PEM, or the list of trustees'),
  folder: systemText
    .min(1)
    .optional()
    .describe(
      'where each refresh backs up the new share, in a new file, and where the backups go that clients ask for',
    ),
});

const listenField = (example: string) =>
  z
    .string()
    .refine(
      (text) => parseListenAddress(text) !== undefined,
      rule('is not an address to listen on', `write host:port, for example "${example}"`),
    )
    .describe(`\`HOST:PORT\` to listen on, such as \`${example}\``);

const isLoopback = (address: string): boolean =>
  // A faulty address is reported as such.
  ['127.0.0.1', '::1'].includes(parseListenAddress(address)?.host ?? '::1');

const monitorFields = z.strictObject({
  address: listenField('127.0.0.1:9561'),
  token: systemText
    .min(1)
    .optional()
    .describe(
      'a file of mode 0600 with the token that every request has to show; then other machines can be served, over TLS ' +
        'with the certificate of this party',
    ),
});
/** A text is an address without a token. */
const monitorSchema = z.preprocess(
  (value) => (typeof value === 'string' ? { address: value } : value),
  monitorFields.refine(
    ({ address, token }) => token !== undefined || isLoopback(address),
    rule(
      'would be served without TLS to other machines',
      'use a loopback address, or {"address": "HOST:PORT", "token": "FILE"}',
    ),
  ),
);

const apiFields = z.strictObject({
  address: listenField('127.0.0.1:8443'),
  tls: z.boolean().default(true).describe('`false`: plain HTTP, on a loopback address only'),
});
const apiSchema = apiFields
  .refine(
    ({ address, tls }) => tls || isLoopback(address),
    rule('would be served without TLS to other machines', 'use a loopback address, or leave out "tls"'),
  )
  .transform(({ address, tls }): ApiAddress => ({ ...parseListenAddress(address)!, tls }));

/** Whether browsers let people use passkeys there: over HTTPS, or on their own machine. */
function isConsoleOrigin(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { origin, protocol, hostname } = new URL(text);
  return origin === text && (protocol === 'https:' || (protocol === 'http:' && hostname === 'localhost'));
}

const consoleFields = z.strictObject({
  address: listenField('127.0.0.1:9001'),
  origin: z
    .string()
    .refine(
      isConsoleOrigin,
      rule('is not where a browser can use passkeys', 'write for example "https://alice.example.com"'),
    )
    .optional()
    .describe('what people type into their browser, without a path; by default `localhost` with that port'),
  cert: systemText.min(1).optional().describe('its certificate, PEM, which the browsers of people trust'),
  key: systemText.min(1).optional().describe('the private key of `cert`, PEM, mode 0600'),
});
const consoleSchema = consoleFields
  .refine(
    ({ cert, key }) => (cert === undefined) === (key === undefined),
    rule('has a certificate without its key, or the other way round', 'give both "cert" and "key", or none'),
  )
  .refine(
    ({ address, cert }) => cert !== undefined || isLoopback(address),
    rule('would be served without TLS to other machines', 'use a loopback address, or give "cert" and "key"'),
  );

const sshAgentSchema = z.strictObject({
  socket: systemText.min(1).describe('path of its socket'),
  group: systemText
    .min(1)
    .optional()
    .describe(
      'a group of the system whose members may use it, too; the socket then stands in a folder that they can enter, ' +
        'and the user of the daemon is one of them',
    ),
});

/** What a person has to approve, unless the settings say otherwise: bare digests, and these operations. */
export const GRAVE = ['digests', 'reshare', 'import', 'delete'] as const;
export type Grave = (typeof GRAVE)[number];

const shape = {
  approveAlso: z
    .array(z.enum(GRAVE))
    .default([])
    .describe(
      `what \`"auto"\` and programs may approve, too, in the place of a person: bare digests, whose messages nobody can read, and what changes who has a key; any of ${GRAVE.map((name) => `\`${name}\``).join(', ')}`,
    ),
  notify: programField
    .optional()
    .describe(
      'a program that is given each request that begins to wait for people here, as JSON on its standard input: ' +
        '`["/path/of/a/program", "argument", …]`; see docs/deciding.md',
    ),
  requestTimeout: durationField
    .prefault('24h')
    .describe('how long a request waits for approval, here and at other parties'),
  presignatures: z
    .number()
    .refine(
      (count) => Number.isInteger(count) && count >= 0 && count <= MAX_PRESIGNATURES,
      rule('is not possible', `use a whole number from 0 to ${MAX_PRESIGNATURES}`),
    )
    .default(4)
    .describe(
      'how many presignatures are kept ready for each key and quorum with which this party has asked for a ' +
        `signature; 0 to ${MAX_PRESIGNATURES}`,
    ),
  backup: backupSchema
    .optional()
    .describe(
      'the recovery key to which the daemon backs up shares; it refuses every other one. With `folder`, each refresh ' +
        'backs up the new share before it is stored, also if another party asked for it; a backup that fails ends ' +
        'the refresh',
    ),
  monitor: monitorSchema
    .optional()
    .describe(
      'where `/healthz` and `/metrics` are served; `"127.0.0.1:9561"` is short for `{"address": "127.0.0.1:9561"}`',
    ),
  api: apiSchema.optional().describe('where applications are served; see docs/api.md'),
  console: consoleSchema
    .optional()
    .describe('where the console is served, the web page on which people see and approve requests'),
  sshAgent: sshAgentSchema.optional().describe('an ssh-agent for the keys that sign `ssh`; see docs/api.md'),
  control: systemText
    .min(1)
    .optional()
    .describe(
      'path of the control socket, of at most 107 bytes, in a folder of mode 0700; without it `control.sock` in the ' +
        'state folder',
    ),
  stopTimeout: durationField
    .prefault('20s')
    .describe('how long running operations may take once the daemon has been told to stop'),
};

/** The file, where a user or a rule decides. Its descriptions are those of docs/reference.md. */
export const settingsSchema = z.strictObject({
  approval: ruleField
    .prefault('manual')
    .describe(
      'who decides on requests of other parties: `"manual"`, the user, by `approve` and `reject`; `"auto"`, nobody: ' +
        'everything is approved but what `approveAlso` can name; a program: `{"command": ["/path/of/a/program", "argument", …], "timeout": "30s"}`; or ' +
        '`"policy"`, the rules and people of the approval policy, also on requests of this party itself',
    ),
  ...shape,
});
const commandedSchema = z.strictObject({ approval: commandSchema, ...shape });

/** Fields that are objects, but for `approval`. */
const OBJECTS = {
  api: apiFields,
  backup: backupSchema,
  console: consoleFields,
  monitor: monitorFields,
  sshAgent: sshAgentSchema,
};

const words: FileWords = {
  fieldsAt: ([first]) => {
    if (first === undefined) return Object.keys(settingsSchema.shape);
    return Object.keys((OBJECTS[first as keyof typeof OBJECTS] ?? commandSchema).shape);
  },
  size: (field) => ({ what: `${field} is empty`, hint: 'name one' }),
  documentation: 'docs/reference.md',
};

/** Whether `approval` is an object. Errors then speak of a command. */
function isCommanded(json: unknown): boolean {
  const approval: unknown = (json as { approval?: unknown } | null)?.approval;
  return typeof approval === 'object' && approval !== null && !Array.isArray(approval);
}

/**
 * The settings of a party, or the defaults when there is no file and none was named. Paths in the file are relative to its
 * folder. Throws `CONFIG`, one line that names the field and the fix, or `FILE` when the file cannot be read or other users
 * can change it.
 */
export function loadSettings({ stateFolder, file }: SettingsSource): Settings {
  const path = resolve(file ?? join(stateFolder, SETTINGS_FILE));
  const control = resolve(stateFolder, CONTROL_SOCKET);
  if (file === undefined && !exists(path)) return settingsOf({}, { path, control });
  checkUnalterable(path);
  const text = readText(path, { hint: 'name the settings file with --settings' });
  return { path, ...settingsOf(parseJson(text, displayPath(path)), { path, control }) };
}

function settingsOf(json: unknown, { path, control }: { path: string; control: string }): Settings {
  const shown = displayPath(path);
  const folder = dirname(path);
  const file = isCommanded(json)
    ? parseFields(commandedSchema, json, shown, words)
    : parseFields(settingsSchema, json, shown, words);
  const approval = 'by' in file.approval ? file.approval : commandOf(file.approval, folder);
  if ('program' in approval) checkNamedProgram(approval, `${shown}: approval.command`);
  const notify = file.notify && programOf(file.notify, folder, NOTIFY_MILLIS);
  if (notify !== undefined) checkNamedProgram(notify, `${shown}: notify`);
  return {
    approval,
    approveAlso: file.approveAlso,
    notify,
    requestTimeoutMillis: file.requestTimeout,
    presignatures: file.presignatures,
    backup: file.backup && backupPlaceOf(file.backup, folder),
    monitor: file.monitor && monitorAddressOf(file.monitor, folder),
    api: file.api,
    console: file.console && consoleAddressOf(file.console, folder),
    sshAgent: file.sshAgent && { ...file.sshAgent, socket: resolve(folder, file.sshAgent.socket) },
    control: file.control === undefined ? control : resolve(folder, file.control),
    stopTimeoutMillis: file.stopTimeout,
  };
}

/** Checks the recovery key, too: who can change it gets the shares. */
function backupPlaceOf({ to, folder }: BackupPlace, base: string): BackupPlace {
  const place = { to: resolve(base, to), folder: folder && resolve(base, folder) };
  checkUnalterable(place.to);
  return place;
}

const monitorAddressOf = (
  { address, token }: z.output<typeof monitorFields>,
  folder: string,
): MonitorAddress => ({ ...parseListenAddress(address)!, token: token && resolve(folder, token) });

/** Where the console of a party is, unless its settings say otherwise: on a port of its own, for people who use several. */
export function usualConsole(
  parties: readonly PartyName[],
  self: PartyName,
): Pick<ConsoleAddress, 'address' | 'origin'> {
  const port = 9001 + parties.indexOf(self);
  return { address: `127.0.0.1:${port}`, origin: `http://localhost:${port}` };
}

function consoleAddressOf(
  { address: text, origin, cert, key }: z.output<typeof consoleSchema>,
  folder: string,
): ConsoleAddress {
  const address = parseListenAddress(text)!;
  const tls =
    cert === undefined || key === undefined
      ? undefined
      : { cert: resolve(folder, cert), key: resolve(folder, key) };
  const scheme = tls === undefined ? 'http' : 'https';
  return { ...address, origin: origin ?? `${scheme}://localhost:${address.port}`, tls };
}

const programOf = (
  [program, ...args]: z.output<typeof programField>,
  folder: string,
  timeoutMillis: number,
): UserProgram => ({ program: resolve(folder, program), args, folder, timeoutMillis });

const commandOf = (
  { command, timeout }: z.output<typeof commandSchema>,
  folder: string,
): ApprovalCommand => ({ by: 'command', ...programOf(command, folder, timeout) });

/** Throws `CONFIG` for a program that {@link checkUserProgram} refuses. */
function checkNamedProgram(program: UserProgram, shown: string): void {
  try {
    checkUserProgram(program);
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw within(shown, error);
  }
}

/**
 * Throws `FILE` unless the program can be run and nobody else can change it. The same holds for each argument that is a
 * file, such as a script for an interpreter. The program itself must check what else it reads.
 */
export function checkUserProgram({ program, args, folder }: UserProgram): void {
  checkUnalterable(program);
  checkProgram(program);
  for (const path of args.map((arg) => resolve(folder, arg))) if (isPlainFile(path)) checkUnalterable(path);
}
