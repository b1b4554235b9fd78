/**
 * Daemons for tests in which bob is dishonest. alice, bob and charlie hold a 2-of-3 key, and dave has no
 * share.
 */
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame, type Frame } from '#src/mpc/protocol/session/frames.js';
import type { OperationOutcome } from '#src/signer/party/operation.js';
import {
  type OperationName,
  type OperationRequest,
  operationOf,
  type ParamsOf,
} from '#src/signer/party/operations/table.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import type { StoredKey } from '#src/signer/storage/keystore/keystore.js';
import { valuesOf } from '../protocol/memory-network.js';
import { settled } from '../settled.js';
import { Homes } from '../storage/stores.js';
import { until } from '../until.js';
import { ask, assertSigned, type DaemonSettings, Daemons, nobody, type TestDaemon } from './daemons.js';

export const HOLDERS = ['alice', 'bob', 'charlie'];
export const HONEST = ['alice', 'charlie'];
export const WITHOUT_BOB = { lost: ['bob'], policy: { and: HONEST } };

export class Holders {
  readonly daemons: Daemons;
  /** Returns the frames to deliver instead of this frame, or undefined to deliver it unchanged. */
  rule: (from: PartyName, to: PartyName, frame: Frame) => readonly Uint8Array[] | undefined = () => undefined;

  constructor(
    homes: Homes,
    /** The key's first sharing. */
    readonly sharing: Sharing,
  ) {
    this.daemons = new Daemons(homes, (from, to, bytes) => this.rule(from, to, decodeFrame(bytes)));
  }

  at(self: PartyName): TestDaemon {
    return this.daemons.at(self);
  }

  key(self: PartyName): StoredKey | undefined {
    return this.at(self).keystore.key(this.sharing.keyId);
  }

  /**
   * Returns the epochs of the shares of `self`. A `?` marks each sharing whose confirmation this party has
   * not seen.
   */
  epochs(self: PartyName): string {
    const sharings = this.key(self)?.sharings ?? [];
    return sharings.map(({ sharing, confirmed }) => `${sharing.epoch}${confirmed ? '' : '?'}`).join(' ');
  }

  /** The records of erased shares in the log of `self`. */
  erasures(self: PartyName): Extract<AuditRecord, { event: 'erased' | 'share-erased' }>[] {
    const records = this.daemons.linesOf(self).map((line): AuditRecord => JSON.parse(line));
    return records.filter((record) => record.event === 'erased' || record.event === 'share-erased');
  }

  request<N extends OperationName>(self: PartyName, name: N, params: ParamsOf<N>): OperationRequest {
    return operationOf(name).requestOf(params, { ...this.at(self).context, client: undefined });
  }

  /** Runs a request, and waits until it has finished at all running daemons. */
  async run(self: PartyName, content: OperationRequest, signal?: AbortSignal): Promise<OperationOutcome> {
    try {
      return await this.at(self).daemon.ask(content, nobody(signal));
    } finally {
      await this.#atRest(self);
    }
  }

  async #atRest(self: PartyName): Promise<void> {
    const running = this.daemons.homes.parties.filter((name) => this.at(self).context.isUp(name));
    await until(
      () => running.every((name) => this.at(name).daemon.participant.list().length === 0),
      'the end of all requests',
    );
    await settled();
  }

  async runOperation<N extends OperationName>(
    self: PartyName,
    name: N,
    params: ParamsOf<N>,
  ): Promise<OperationOutcome> {
    return await this.run(self, this.request(self, name, params));
  }

  /**
   * Starts a request at bob, and drops bob's message of `round` to the parties in `from`. Kills bob as soon
   * as `isFarEnough` returns true.
   */
  async cutOff(
    content: OperationRequest,
    { round, from = HONEST }: { readonly round: string; readonly from?: readonly PartyName[] },
    isFarEnough: () => boolean,
  ): Promise<void> {
    this.rule = (sender, to, frame) =>
      sender === 'bob' &&
      from.includes(to) &&
      frame.kind === 'round' &&
      `${frame.step}/${frame.round}` === round
        ? []
        : undefined;
    void this.at('bob')
      .daemon.ask(content, nobody())
      .catch(() => {});
    await until(isFarEnough, `the round ${round}`);
    await this.loseBob();
    this.rule = () => undefined;
  }

  /** Makes bob ignore every request for a confirmation. */
  keepConfirmations(): void {
    this.at('bob').daemon.confirmations.asked = () => {};
  }

  /**
   * Simulates an attempt that was interrupted just after `parties` had stored their new shares. Returns the
   * unconfirmed sharing.
   */
  attempt(epoch: number, parties: readonly PartyName[] = HOLDERS): Sharing {
    const { keyId, shid, history } = this.sharing;
    const sharing = makeSharing({ ...this.sharing, epoch }, { ...history!, sid: randomBytes(32) });
    for (const self of parties) {
      const { keystore } = this.at(self);
      using share = keystore.loadShare(keyId, shid);
      keystore.addSharing({ ...share, sharing }, 'refresh');
    }
    return sharing;
  }

  async loseBob(): Promise<void> {
    if (!this.at('alice').context.isUp('bob')) return;
    this.daemons.kill('bob');
    await this.daemons.lose('bob');
    await this.#atRest('alice');
  }

  async assertSigns(quorum: readonly PartyName[] = HONEST): Promise<void> {
    assertSigned(this.sharing, await ask(this.daemons, quorum[0]!, this.sharing, { quorum: [...quorum] }));
  }
}

/** Generates one key, and creates any number of {@link Holders} that each have copies of its shares. */
export class HoldersOfKey implements Disposable {
  readonly #homes = new Homes([...HOLDERS, 'dave'], {
    curve: curveByName('P-256'),
    policy: parsePolicy({ threshold: 2, of: HOLDERS }, HOLDERS),
    by: 'ot',
  });
  readonly #generated = this.#homes
    .command(({ keys, work }) => keys.generate(work, 'keygen'), { parties: HOLDERS })
    .then((outcomes) => valuesOf(outcomes)[0]!);
  readonly #made: Holders[] = [];

  async start(settings: DaemonSettings = {}, running: readonly PartyName[] = HOLDERS): Promise<Holders> {
    const sharing = await this.#generated;
    const holders = new Holders(this.#homes.copy(), sharing);
    this.#made.push(holders);
    for (const self of running) await holders.daemons.start(self, settings);
    return holders;
  }

  [Symbol.dispose](): void {
    for (const { daemons } of this.#made) daemons.dispose();
    this.#homes.dispose();
  }
}
