/** Asks several peers one question, and collects the answers that arrive in time. */
import { toHex } from '../../../core/bytes.js';
import { Condition } from '../../../core/condition.js';
import type { PartyName } from '../../../core/errors.js';
import type { DaemonContext } from '../context.js';

const ANSWER_MILLIS = 10_000;

type SurveyContext = Pick<DaemonContext, 'self' | 'isUp' | 'clock' | 'random'>;

export class Survey<Answer extends { readonly id: Uint8Array }> {
  readonly #context: SurveyContext;
  /** The questions that are still waiting for answers, by id in hex. */
  readonly #open = new Map<string, { awaited: Set<PartyName>; answers: Map<PartyName, Answer> }>();
  readonly #condition = new Condition();

  constructor(context: SurveyContext) {
    this.#context = context;
  }

  /**
   * Calls `send` for each connected peer among `parties`, and returns the answers that arrive in time. If
   * `signal` is aborted, rejects with its reason.
   */
  async ask(
    parties: readonly PartyName[],
    send: (peer: PartyName, id: Uint8Array) => void,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<PartyName, Answer>> {
    const { self, isUp, clock, random } = this.#context;
    const id = random(32);
    const awaited = new Set(parties.filter((name) => name !== self && isUp(name)));
    const answers = new Map<PartyName, Answer>();
    using _timer = clock.after(ANSWER_MILLIS, () => {
      awaited.clear();
      this.#condition.changed();
    });
    this.#open.set(toHex(id), { awaited, answers });
    try {
      for (const peer of [...awaited]) send(peer, id);
      await this.#condition.until(() => awaited.size === 0, signal);
      return answers;
    } finally {
      this.#open.delete(toHex(id));
    }
  }

  answered(from: PartyName, answer: Answer): void {
    const open = this.#open.get(toHex(answer.id));
    if (!open?.awaited.delete(from)) return;
    open.answers.set(from, answer);
    this.#condition.changed();
  }
}
