/** Simulates operators and applications that call the service, and wait for the results. */

import { join } from 'node:path';
import { toHex } from '#src/core/bytes.js';
import { asMpcError, type MpcError } from '#src/core/errors.js';
import { hash } from '#src/core/transcript.js';
import type { OperationName } from '#src/signer/party/operations/table.js';
import type { Cluster } from './cluster.js';
import { bytesOf, PAYMENT_FEE, recoveryKeyOf, sha256 } from './fixtures.js';
import type { Message, Observation } from './model/trace.js';
import { DAY } from './plan.js';
import { Disconnected, type Site } from './site.js';

export interface Call {
  readonly party: string;
  readonly operation: OperationName;
  /** The key's name in the trace. */
  readonly key?: string;
  readonly message?: Message;
  readonly fields?: Pick<Observation<'called'>, 'add' | 'remove' | 'quorum'> &
    Readonly<Record<string, unknown>>;
  readonly isDurable?: boolean;
  readonly byClient?: boolean;
  /** Called with the request id once the daemon has accepted the request. */
  readonly accepted?: ((id: string) => void) | undefined;
}

export type Answer = Pick<Observation<'answered'>, 'id' | 'end' | 'reason'>;

export function newMessage(cluster: Cluster, fields: Omit<Message, 'number'>): Message {
  const message = { number: cluster.messages.size, fee: fields.payee ? PAYMENT_FEE : 0, ...fields };
  cluster.messages.set(sha256(bytesOf(message)).toString('hex'), message);
  return message;
}

/**
 * Makes the call, and returns its result. For a durable request, the caller asks for the result again after
 * each restart of the daemon.
 */
export async function ask(cluster: Cluster, asked: Call): Promise<Answer> {
  const { party, operation, key, message, fields = {} } = asked;
  const { trace } = cluster;
  const site = cluster.at(party);
  if (site.running === undefined) return failureOf(new Disconnected());
  const client = asked.byClient ? site.running.client() : undefined;
  const isDurable = asked.isDurable || fields.idempotencyKey !== undefined;
  const call = trace.facts.length;
  const held = site.running.context.store
    .list()
    .filter(({ terms: attributes }) => attributes.deletedAt === null);
  cluster.note({
    type: 'called',
    party,
    call,
    operation,
    isDurable,
    message,
    retry: fields.idempotencyKey ? 'idempotency key' : client && 'same client',
    keys:
      key === undefined ? held.map(({ keyId }) => cluster.nameOf(Buffer.from(keyId).toString('hex'))) : [key],
    quorum: fields.quorum,
    // A completely new signing policy may add any party.
    add: fields.policy === undefined ? fields.add : cluster.plan.parties,
    remove: fields.remove,
    previous: typeof fields.text === 'string' ? JSON.parse(fields.text).previous : undefined,
    proposed: typeof fields.text === 'string' ? toHex(hash('approval policy', [fields.text])) : undefined,
  });
  const items = message && [{ kind: message.kind, message: bytesOf(message).toString('base64') }];
  // Round-trip through JSON to drop undefined fields, as a call over a socket would.
  const params = JSON.parse(
    JSON.stringify({ ...fields, key: key && cluster.idOf(key), items, detach: asked.isDurable || undefined }),
  );
  let id: string | undefined;
  let answer: Answer;
  try {
    const request = await site.call<{ readonly id: string; readonly outcome: Promise<unknown> }>(
      ({ service, end }) =>
        client?.ask(operation, params) ??
        service.ask(operation, params, { emit: () => {}, signal: end.signal, authorise: (whole) => whole }),
    );
    id = request.id;
    cluster.note({ type: 'accepted', party, call, id });
    asked.accepted?.(id);
    answer = site.running?.daemon.durable.entry(id)
      ? await storedEnd(cluster, site, id)
      : await site.call(() => request.outcome).then(() => DONE);
  } catch (cause) {
    const error = asMpcError(cause);
    if (error.code === 'BUG')
      cluster.note({ type: 'broke', party, reason: `reports a bug: ${error.message}` });
    answer = failureOf(error);
  }
  // Record the effect here if it is missing, because a signature can reach its caller before the observer has
  // seen it on disk.
  if (message && id && answer.end === 'done' && !trace.last('effect', { id }))
    cluster.note({ type: 'effect', party, id });
  cluster.note({ type: 'answered', party, call, ...answer, id });
  return { ...answer, id };
}

const DONE: Answer = { end: 'done', reason: '' };

/**
 * Whether the error means that the outcome is unknown. If a key operation has an unknown outcome because a
 * party cheated, the error keeps the code for cheating. Only its message and the request's state then show
 * that the outcome is unknown.
 */
const isUndecided = ({ code, message }: MpcError): boolean =>
  code === 'UNDECIDED' ||
  (['PROTOCOL', 'EQUIVOCATION'].includes(code) && message.endsWith('may still take effect'));

const failureOf = (error: MpcError): Answer => ({
  end: isUndecided(error) || error instanceof Disconnected ? 'unknown' : 'failed',
  reason: `${error.code}: ${error.message}`,
});

async function storedEnd({ world }: Cluster, site: Site, id: string): Promise<Answer> {
  for (;;) {
    await site.whenRunning();
    try {
      const { state, ended, error } = await site.command('request-state', { id, wait: DAY });
      if (state === 'done') return DONE;
      if (ended !== undefined)
        return {
          end: state === 'undecided' ? 'unknown' : 'failed',
          reason: `${error!.code}: ${error!.message}`,
        };
    } catch (cause) {
      const error = asMpcError(cause);
      // The daemon does not know the request any more.
      if (error.code === 'USAGE') return { ...failureOf(error), end: 'unknown' };
      await world.sleep(10_000);
    }
  }
}

/** Simulates `backup create --all`, and then creates a new off-site copy of the backup folder. */
export async function backUpAll({ world }: Cluster, site: Site): Promise<void> {
  const to = recoveryKeyOf(site.name, site.newestRecoveryKey).publicPem;
  for (const { keyId, share } of (await site.command('keys')).keys) {
    const file = join(site.backupFolder, `${keyId}-${world.time}.backup`);
    if (share === 'complete') await site.command('backup', { key: keyId, backup: { to, file } });
  }
  site.copyOffSite();
}
