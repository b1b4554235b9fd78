/** Carries out the commands of a daemon's users, whichever door they come through. */
import type { z } from 'zod';
import { anyOf } from '../core/abort-signal.js';
import { compiled } from '../core/codec.js';
import { formatDuration } from '../core/duration.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { printable } from '../core/untrusted.js';
import type { ManualApprovals } from '../daemon/approvals/manual-approvals.js';
import type { DaemonContext } from '../daemon/context.js';
import type { Daemon } from '../daemon/daemon.js';
import type { Caller } from '../daemon/requests/own-request.js';
import { timedOut } from '../daemon/requests/request-errors.js';
import { chooseKey } from '../party/choose-key.js';
import { commandEvent } from '../party/one-shot.js';
import { isOperation, type OperationName, operationOf } from '../party/operations/table.js';
import { printId } from '../protocol/key-share.js';
import {
  describeApprovalPolicy,
  enrol,
  explain,
  giveApproval,
  installApprovals,
  suspend,
} from './approvals.js';
import { type Clients, secretText } from './clients/clients.js';
import { createBackup } from './create-backup.js';
import {
  describeKeys,
  describeOutcome,
  describePublicKey,
  describeRequests,
  describeWholeRequest,
} from './describe.js';
import {
  COMMANDS,
  type CommandName,
  type CommandOrder,
  type CommandResult,
  limitsSchema,
  type OperationResult,
  type Status,
} from './schemas.js';

export interface CommandContext {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  readonly approvals: ManualApprovals;
  readonly clients: Clients;
  readonly status: () => Promise<Status>;
  /** A link that opens the console once; missing where there is no console. */
  readonly consoleLink?: (() => string) | undefined;
}

type Handler<N extends CommandName> = (
  command: CommandContext,
  order: CommandOrder<N>,
  caller: Caller,
) => CommandResult<N> | Promise<CommandResult<N>>;

const HANDLERS: { readonly [N in CommandName]: Handler<N> } = {
  async backup({ context, daemon }, order, { emit, signal }) {
    const key = chooseKey(context.store, order.key);
    const result = await createBackup(order, {
      ...context,
      emit,
      signal,
      beforeBackup: context.backups.before,
    });
    daemon.keyChanged(key.keyId);
    return result;
  },
  keys: ({ context: { self, store } }, { after }) => ({
    event: 'keys',
    party: self,
    ...describeKeys(store, store.list(), after),
  }),
  'public-key': ({ context: { self, store } }, { key, path }) =>
    describePublicKey(self, chooseKey(store, key), path),
  status: ({ status }) => status(),
  requests: ({ context: { self }, daemon }, { from }) => ({
    event: 'requests',
    party: self,
    requests: describeRequests(daemon, self).filter((each) => from === undefined || each.from === from),
  }),
  request: ({ context: { self }, daemon }, { id }) => describeWholeRequest(daemon, self, id),
  async forget({ context: { self, store }, daemon }, { key }, { signal }) {
    const stored = chooseKey(store, key);
    await daemon.confirmations.forget(stored, signal);
    return { event: 'forgotten', party: self, keyId: printId(stored.keyId) };
  },
  async erase({ context: { self, store }, daemon }, { key }, { signal }) {
    const stored = chooseKey(store, key);
    await daemon.deletions.erase(stored, 'operator', signal);
    return { event: 'erased', party: self, keyId: printId(stored.keyId) };
  },
  console({ context: { self }, consoleLink }) {
    if (consoleLink === undefined)
      throw new MpcError('USAGE', 'this daemon serves no console', {
        hint: 'give it an address, `console` in its settings, and restart it',
      });
    return { event: 'console', party: self, link: consoleLink() };
  },
  clients: ({ context: { self }, clients }) => ({
    event: 'clients',
    party: self,
    clients: clients.describe(),
  }),
  'add-client'({ context: { self }, clients }, order) {
    const client = clients.add(order);
    const { name, accessKeyId } = client;
    return { event: 'client-added', party: self, name, accessKeyId, secretAccessKey: secretText(client) };
  },
  'remove-client'({ context: { self }, clients }, { name }) {
    clients.remove(name);
    return { event: 'client-removed', party: self, name };
  },
  approve({ context: { self }, daemon, approvals }, { id }, { client }) {
    const request = describeRequests(daemon, self).find((each) => each.id === id);
    approvals.approve(id, client);
    return { event: 'approved', party: self, id, request };
  },
  'approval-policy': describeApprovalPolicy,
  explain,
  'give-approval': giveApproval,
  enrol,
  'install-approvals': installApprovals,
  suspend,
  reject({ context: { self }, daemon, approvals }, order, { client }) {
    const { waiting } = approvals;
    const ids =
      'id' in order
        ? [order.id]
        : daemon.participant
            .list()
            .filter(({ request: { id, from } }) => from === order.from && waiting.includes(id))
            .map(({ request }) => request.id);
    const { reason } = order;
    // An approval that is taken back is on record as a failure, whose reason has to name the client.
    const why =
      client === undefined ? reason : `the client ${client} has rejected it${reason ? `: ${reason}` : ''}`;
    for (const id of ids) if (!daemon.participant.withdraw(id, why)) approvals.reject(id, reason, client);
    return { event: 'rejected', party: self, ids };
  },
};

/**
 * Carries out `{ do: NAME, ...order }`. Returns the result of the command; `asker` hears of its progress.
 * Throws `USAGE` for an unknown command or a faulty order, and what the command throws. What it answers is on record.
 */
export async function handleCommand(context: CommandContext, line: unknown, asker: Caller): Promise<object> {
  const { do: name, ...order } = (line ?? {}) as { readonly do?: unknown };
  const { synced } = context.context;
  const caller: Caller = {
    ...asker,
    emit(event) {
      void synced().then(
        () => asker.emit(event),
        () => {},
      );
    },
  };
  try {
    if (typeof name === 'string' && isOperation(name)) return await request(context, name, order, caller);
    if (typeof name === 'string' && isCommand(name)) return await run(context, name, order, caller);
    throw faulty('do', 'is not a command of it');
  } finally {
    await synced();
  }
}

/** Whether other parties have to approve what `line` asks for. */
export function mayWait(line: unknown): boolean {
  const { do: name } = (line ?? {}) as { readonly do?: unknown };
  return typeof name === 'string' && isOperation(name);
}

const isCommand = (name: string): name is CommandName => Object.hasOwn(COMMANDS, name);

const run = async <N extends CommandName>(
  context: CommandContext,
  name: N,
  order: unknown,
  caller: Caller,
): Promise<CommandResult<N>> => {
  const { order: schema }: { readonly order: z.ZodType } = COMMANDS[name];
  return await HANDLERS[name](context, parse(schema as z.ZodType<CommandOrder<N>>, order), caller);
};

/** Has the participants approve an operation, and carries it out. */
async function request<N extends OperationName>(
  command: CommandContext,
  name: N,
  asked: unknown,
  { client, ...caller }: Caller,
): Promise<OperationResult> {
  const { context, daemon } = command;
  const operation = operationOf(name);
  const { timeout, connectTimeout, ...fields } = asked as Readonly<Record<string, unknown>>;
  const limits = parse(limitsSchema, { timeout, connectTimeout });
  const order = parse(compiled(operation.order), fields);
  using privateKey = operation.privateKey?.(order);
  const { initiator } = daemon;
  const { store, policyApprovals, fingerprintOf, clock, random } = context;
  const without = (failed: ReadonlySet<PartyName>) =>
    operation.requestOf(order, {
      cluster: context.cluster,
      store,
      policyApprovals,
      fingerprintOf,
      clock,
      random,
      client,
      isUp: (peer) => context.isUp(peer) && !failed.has(peer),
      failuresOf: (peer) => initiator.failuresOf(peer),
    });
  const content = without(new Set());
  const participants = operation.participants(content, context);
  caller.emit(commandEvent(context, name, participants, operation.facts(content)));
  const target = operation.backupTarget?.(order);
  if (target !== undefined) context.backups.check(target);
  using limited = within(limits, caller, command);
  const outcome = await daemon.ask(content, {
    emit: limited.caller.emit,
    signal: limited.caller.signal,
    without,
    backupTarget: target && (() => target),
    privateKey,
    maker: caller.maker,
  });
  const result = describeOutcome(context.self, name, outcome);
  // Clients are not told where backups are.
  return client === undefined ? result : { ...result, voided: undefined };
}

/** `caller`, who gives up when its time is over. */
function within(
  { timeout, connectTimeout }: z.output<typeof limitsSchema>,
  caller: Caller,
  { context: { self, clock, isUp }, daemon }: CommandContext,
): Disposable & { readonly caller: Caller } {
  if (timeout === undefined && connectTimeout === undefined) return { caller, [Symbol.dispose]() {} };
  const ending = anyOf(caller.signal);
  /** The last request: if a party of its quorum fails, another one follows. */
  let asked = '';
  const own = () => daemon.initiator.list().find(({ request }) => request.id === asked);
  const giveUp = (millis: number | undefined, error: (time: string) => MpcError | undefined) =>
    millis === undefined
      ? undefined
      : clock.after(millis, () => {
          const reason = error(formatDuration(millis));
          if (reason !== undefined) ending.abort(reason);
        });
  const timers = [
    giveUp(connectTimeout, (time) => {
      const parties = own()?.request.participants.parties ?? [];
      const missing = parties.filter((name) => name !== self && !isUp(name));
      if (missing.length === 0) return undefined;
      return new MpcError('UNREACHABLE', `no connection to ${missing.join(', ')} within ${time}`, {
        hint: 'see why: ecdsa-mpc status; or wait longer with --connect-timeout',
        culprits: missing,
      });
    }),
    giveUp(timeout, (time) => {
      const missing = own()?.waitingFor ?? [];
      const hint = 'it is withdrawn: ask again, and allow more time with --timeout';
      return timedOut(`the request was not done within ${time}`, missing, { self, isUp }, hint);
    }),
  ];
  return {
    caller: {
      ...caller,
      signal: ending.signal,
      emit(event) {
        if (event.event === 'request') asked = event.id;
        caller.emit(event);
      },
    },
    [Symbol.dispose]() {
      for (const timer of timers) timer?.[Symbol.dispose]();
      ending[Symbol.dispose]();
    },
  };
}

/** The order of a command by its schema. Throws `USAGE` that names the first faulty field. */
export function parse<T>(schema: z.ZodType<T>, order: unknown): T {
  const parsed = safeParse(schema, order);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw faulty(issue?.path.join('.') ?? '', printable(issue?.message ?? 'does not fit'));
}

/** The result of zod, which throws at a length that cannot be compared, such as {"length": {"toString": 1}} for a text. */
function safeParse<T>(schema: z.ZodType<T>, order: unknown) {
  try {
    return schema.safeParse(order);
  } catch {
    throw faulty('a field', 'has a wrong type');
  }
}

const faulty = (field: string, what: string): MpcError =>
  new MpcError('USAGE', `the daemon does not understand this command: ${field} ${what}`, {
    hint: 'see docs/api.md; an ecdsa-mpc must be of the same version as its daemon',
  });
