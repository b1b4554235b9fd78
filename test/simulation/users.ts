/**
 * The simulated users of a run. They submit requests, leave, and cancel requests. After each restart of their
 * daemon, they ask again for the results of their durable requests.
 */
import { whenAborted } from '#src/core/abort-signal.js';
import { toHex } from '#src/core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import type { DurableRequest } from '#src/signer/daemon/requests/durable/store.js';
import type { OwnRequest } from '#src/signer/daemon/requests/own-request.js';
import type { OperationOutcome } from '#src/signer/party/operation.js';
import { operationOf } from '#src/signer/party/operations/table.js';
import { type Life, type Machine, unlessEnded } from './machine.js';
import type { Manner, OperationName } from './plan.js';
import type { Witness } from './witness.js';
import type { World } from './world.js';

/** A user's request and its result. */
export interface Asked {
  readonly party: PartyName;
  readonly operation: OperationName;
  /** Whether the user chose a quorum without the dishonest party. */
  readonly isAmongHonest: boolean;
  id?: string;
  /**
   * Neither `outcome` nor `error` is set while the request is open, or if the daemon stopped before the
   * request finished.
   */
  outcome?: OperationOutcome | undefined;
  error?: MpcError | undefined;
  hasDied: boolean;
  /** Whether the user was told that the request is durable. */
  isDurable: boolean;
  /** The stored results that were reported to the user, one for each run of the daemon. */
  readonly ends: DurableRequest[];
  /** Whether the user has left or has tried to cancel. */
  isGivenUp: boolean;
}

interface AskOptions extends Partial<Manner> {
  readonly millis?: number;
  readonly quorum?: readonly PartyName[] | undefined;
}

export class Users {
  readonly asked: Asked[] = [];
  readonly #world: World;
  readonly #witness: Witness;
  /** The id of the key to use, in hex. */
  readonly #key: string | undefined;

  constructor(world: World, witness: Witness, key: string | undefined) {
    this.#world = world;
    this.#witness = witness;
    this.#key = key;
  }

  ask(machine: Machine, operation: OperationName, options: AskOptions = {}): Asked | undefined {
    const { self: party, life } = machine;
    if (life === undefined) return undefined;
    const isAmongHonest = operation === 'sign' && options.quorum !== undefined;
    const asked: Asked = {
      party,
      operation,
      isAmongHonest,
      hasDied: false,
      isDurable: false,
      ends: [],
      isGivenUp: false,
    };
    this.asked.push(asked);
    this.#world.log(party, `is asked to ${operation}`);
    const ended = (result: Partial<Asked>): void => {
      const { error } = result;
      // Record no result if the machine has stopped, because the user then gets no answer. Also record none
      // if the request is still open in the journal, because a shutdown does not end a durable request.
      if (life.end.signal.aborted || life.daemon.durable.isOpen(asked.id ?? '')) return;
      Object.assign(asked, result);
      this.#world.log(
        party,
        error ? `${operation} fails: ${error.code} ${error.message}` : `${operation} is done`,
      );
    };
    whenAborted(life.end.signal, () => {
      asked.hasDied = true;
    });
    this.#carryOut(life, asked, options).then(
      (outcome) => ended({ outcome }),
      (error: unknown) => ended({ error: asMpcError(error) }),
    );
    return asked;
  }

  /** The user of this machine cancels one of their open requests. */
  cancel(machine: Machine): void {
    if (machine.life === undefined) return;
    const { daemon, context, end } = machine.life;
    const open = this.asked.filter(
      ({ id = '' }) => daemon.initiator.find(id) !== undefined || daemon.durable.isOpen(id),
    );
    if (open.length === 0) return;
    const asked = this.#world.dice.pick(open);
    asked.isGivenUp = true;
    this.#world.log(machine.self, `cancels ${asked.id}`);
    const cancel = async (id: string): Promise<void> => {
      await daemon.durable.cancel(id);
      await context.synced();
      if (end.signal.aborted) return;
      this.#witness.stopped(machine, id, 'cancellation');
      asked.error ??= new MpcError('INTERRUPTED', 'the request was cancelled');
    };
    cancel(asked.id!).catch((cause: unknown) => {
      const { code, stack } = asMpcError(cause);
      if (!end.signal.aborted && code !== 'USAGE' && code !== 'UNREACHABLE')
        this.#witness.faults.push(`${machine.self} cannot cancel: ${stack}`);
    });
  }

  comeBack({ self }: Machine, life: Life): void {
    for (const asked of this.asked) if (asked.party === self && asked.isDurable) this.#follow(life, asked);
  }

  async #carryOut(life: Life, asked: Asked, options: AskOptions): Promise<OperationOutcome> {
    const { context, daemon, clock } = life;
    const { isPatient = true, millis = 0, durableAfter, isForAll, quorum } = options;
    const key = this.#key;
    const user = new AbortController();
    if (!isPatient)
      clock.after(millis, () => {
        asked.isGivenUp ||= !daemon.durable.isOpen(asked.id ?? '');
        user.abort(new MpcError('INTERRUPTED', 'the user has gone'));
      });
    const paramsByOperation = {
      sign: { key, items: [{ message: context.random(8) }], quorum, receiver: isForAll ? 'all' : undefined },
      refresh: { key },
      terms: { key, name: `name-${toHex(context.random(2))}-x` },
      keygen: { kinds: ['bytes'] },
    };
    try {
      const content = operationOf(asked.operation).requestOf(paramsByOperation[asked.operation] as never, {
        ...context,
        failuresOf: (peer) => daemon.initiator.failuresOf(peer),
      });
      const request = await daemon.validate(content);
      asked.id = request.id;
      const caller = { emit: () => {}, signal: user.signal };
      const own = durableAfter === 0 ? daemon.durable.open(request, caller) : daemon.open(request, caller);
      if (durableAfter !== undefined) this.#world.after(durableAfter, () => this.#keep(life, asked, own));
      return await daemon.run(own);
    } finally {
      // Wait for the sync before answering, as src/signer/service/commands.ts does.
      await context.synced();
    }
  }

  #keep(life: Life, asked: Asked, own: OwnRequest): void {
    const { daemon, context, end } = life;
    const reportDurable = (): void => {
      if (end.signal.aborted) return;
      asked.isDurable = true;
      this.#follow(life, asked);
    };
    unlessEnded(end, () => {
      if (!end.signal.aborted && daemon.durable.makeDurable(own))
        context.synced().then(reportDurable, () => {});
    });
  }

  /** Waits for the request's stored result for as long as this daemon runs. */
  #follow({ daemon, context, end }: Life, asked: Asked): void {
    const follow = async (): Promise<void> => {
      const stored = await daemon.durable.wait(asked.id!);
      await context.synced();
      if (!end.signal.aborted && stored?.end !== undefined) asked.ends.push(stored);
    };
    follow().catch((error: Error) => {
      if (!end.signal.aborted)
        this.#witness.faults.push(`${asked.party} cannot read ${asked.id}: ${error.stack}`);
    });
  }
}
