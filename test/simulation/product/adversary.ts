/**
 * The dishonest parties. They run the real daemon, approve everything, and ignore freezes and rejections. They can also tell the same
 * lies together, withhold their messages, or garble them as ../liar.ts does.
 */
import type { ControlMessage } from '#src/daemon/control-messages.js';
import { decodeFrame } from '#src/protocol/session/frames.js';
import { controlIn, frameOf, Liar } from '../liar.js';
import type { Distortion, Sent } from '../world.js';
import type { Cluster } from './cluster.js';
import type { Step } from './plan.js';

const IGNORED: ReadonlySet<string> = new Set(['frozen', 'rejection']);

function roundIn(sent: Sent): string {
  if (!(sent instanceof Uint8Array)) return sent.place;
  const frame = decodeFrame(sent);
  return frame.kind === 'round' ? frame.round : '';
}

export class Adversary implements Distortion {
  /** False values, by the names of their fields. */
  readonly lies = new Map<string, unknown>();
  garblesUntil = 0;
  #silentUntil = 0;
  #trigger: { readonly round: string; readonly pull: () => void } | undefined;
  readonly #cluster: Cluster;
  readonly #liar: Liar;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#liar = new Liar(cluster.world.dice, cluster.plan.parties);
  }

  /** Resolves when the silence begins: now, or in place of the first message of that round. */
  fallSilent({ round, millis }: Step<'withhold'>): Promise<void> {
    return new Promise((resolve) => {
      const pull = (): void => {
        this.#trigger = undefined;
        this.#silentUntil = this.#cluster.world.time + millis;
        resolve();
      };
      if (round === undefined) pull();
      else this.#trigger = { round, pull };
    });
  }

  says(sent: Sent): readonly Sent[] {
    const { time } = this.#cluster.world;
    if (this.#trigger && roundIn(sent).includes(this.#trigger.round)) this.#trigger.pull();
    if (time < this.#silentUntil) return [];
    if (time < this.garblesUntil) return this.#liar.says(sent);
    const message = this.lies.size > 0 && sent instanceof Uint8Array ? controlIn(sent) : undefined;
    // A changed request is another request, which the party could as well have made.
    if (message === undefined || message.subject === 'request') return [sent];
    try {
      return [frameOf({ ...message, body: this.#falsified(message.body) } as ControlMessage)];
    } catch {
      // The schema of this message does not allow the lie.
      return [sent];
    }
  }

  hears(bytes: Uint8Array): Uint8Array {
    try {
      if (IGNORED.has(controlIn(bytes)?.subject ?? ''))
        return frameOf({ subject: 'discard', body: { presignatures: [] } });
      return this.#cluster.world.time < this.garblesUntil ? this.#liar.hears(bytes) : bytes;
    } catch {
      // Another dishonest party has garbled the frame.
      return bytes;
    }
  }

  #falsified(value: unknown): unknown {
    if (Array.isArray(value)) return value.map((each) => this.#falsified(each));
    if (value === null || typeof value !== 'object' || Object.getPrototypeOf(value) !== Object.prototype)
      return value;
    const fields = Object.entries(value).map(([name, truth]) => {
      const lie = this.lies.has(name) ? this.lies.get(name) : this.#falsified(truth);
      return [name, typeof lie === 'function' ? lie(truth) : lie];
    });
    return Object.fromEntries(fields);
  }
}
