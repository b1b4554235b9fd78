/**
 * The dishonest parties of the product simulation. They run the real daemon, approve everything, and ignore
 * freezes and rejections. They can also agree on the same false claims, invent decisions, withhold their
 * messages, garble messages as ../liar.ts does, or lie about limits (false-totals.ts).
 */

import { toHex } from '#src/core/bytes.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { gateDigest } from '#src/signer/approvals/gate-records.js';
import { type ControlBody, type ControlMessage, encodeRequest } from '#src/signer/daemon/control-messages.js';
import type { SignedDecision } from '#src/signer/daemon/decisions/decision-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { signedBy } from '../../support/approvals/decisions.js';
import { credentialsOf } from '../certificates.js';
import { controlIn, frameOf, Liar } from '../liar.js';
import type { Distortion, Sent } from '../world.js';
import type { Cluster } from './cluster.js';
import type { falseTotals } from './false-totals.js';
import { APPROVERS, CLAIMS, type Claim, foundersOf, KEYS, type Step } from './plan.js';

const IGNORED: ReadonlySet<string> = new Set(['freeze', 'rejection']);

function roundIn(sent: Sent): string {
  if (!(sent instanceof Uint8Array)) return sent.place;
  const frame = decodeFrame(sent);
  return frame.kind === 'round' ? frame.round : '';
}

/**
 * Invents decisions in the names of the other parties and of a party that does not exist. They are signed
 * under a CA that does not exist either, so they look like decisions from before a change of the CA or the
 * removal of a party. Their numbers are higher than those of all earlier decisions.
 */
function inventions(cluster: Cluster, liar: string, claims: readonly Claim[]): SignedDecision[] {
  const number = Math.floor(1.8e9 + cluster.world.time / 1000) + 100;
  const keys = KEYS.map((key) => cluster.idOf(key));
  return [...cluster.plan.parties.filter((party) => party !== liar), 'mallory'].flatMap((author) => {
    const suspensions = APPROVERS.map(
      (subject) => ({ type: 'suspension', subject, author, number }) as const,
    );
    const freezes = keys.map((subject) => ({ type: 'operator-freeze', subject, author, number }) as const);
    const liftings = [...suspensions, ...freezes].map((each): Parameters<typeof signedBy>[1] => ({
      ...each,
      type: 'lifting',
      of: each.type,
      number: number - 1,
      nonce: '3'.repeat(32),
    }));
    const { sign } = credentialsOf({ authority: -1, name: author, key: 0, serial: 0 });
    return [
      ...(claims.includes('invented suspensions') ? suspensions : []),
      ...(claims.includes('invented freezes') ? freezes : []),
      ...(claims.includes('invented liftings') ? liftings : []),
    ].map((each) => signedBy({ sign, verify: () => 'invalid' }, each));
  });
}

/** Makes the dishonest party send its peers the invented decisions that belong to `claims`. */
export function invent(cluster: Cluster, liar: string, claims: readonly Claim[]): void {
  const decisions = inventions(cluster, liar, claims);
  const context = cluster.at(liar).running?.context;
  for (const { name } of decisions.length > 0 ? (context?.cluster.parties ?? []) : [])
    if (name !== liar) context!.post(name, 'decisions', { decisions, first: false, last: false });
}

export class Adversary implements Distortion {
  /** The false values to send, keyed by field name. */
  readonly lies = new Map<string, unknown>();
  readonly #claims = new Set<Claim>();
  /** All decisions that this party has received. They are kept for replays. */
  readonly #heard: SignedDecision[] = [];
  /**
   * The proposed policy changes, keyed by request id. The id depends on the initiator, so each change has one
   * entry per party.
   */
  readonly #changes = new Map<string, { readonly from: string; readonly request: Uint8Array }>();
  #party = '';
  garblesUntil = 0;
  /** Set while this party lies about limits. */
  misreport: ReturnType<typeof falseTotals> | undefined;
  #silentUntil = 0;
  #trigger: { readonly round: string; readonly pull: () => void } | undefined;
  readonly #cluster: Cluster;
  readonly #liar: Liar;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#liar = new Liar(cluster.world.dice, cluster.plan.parties);
  }

  claim(party: string, claims: readonly Claim[]): void {
    this.#party = party;
    for (const claim of claims) {
      this.#claims.add(claim);
      for (const [name, value] of Object.entries(CLAIMS[claim])) this.lies.set(name, value);
    }
    invent(this.#cluster, party, claims);
  }

  /**
   * Makes the party fall silent, either immediately or at its first message of `round`. Resolves when the
   * silence begins.
   */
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
    const mayLie = this.#claims.size > 0 || this.misreport !== undefined;
    const message = mayLie && sent instanceof Uint8Array ? controlIn(sent) : undefined;
    if (message?.subject === 'limits' && this.misreport)
      return this.misreport(message.body).map((body) => frameOf({ ...message, body }));
    // Requests are not falsified. A changed request is just another request, which the party could have made
    // honestly.
    if (message === undefined || message.subject === 'request' || this.#claims.size === 0) return [sent];
    try {
      if (message.subject === 'decisions')
        return [
          frameOf({
            ...message,
            body: { ...message.body, decisions: this.#falseDecisions(message.body) },
          }),
        ];
      return [frameOf({ ...message, body: this.#falsified(message.body) } as ControlMessage)];
    } catch {
      // The message's schema does not allow the false value, so send the original.
      return [sent];
    }
  }

  hears(bytes: Uint8Array): Uint8Array {
    try {
      const message = controlIn(bytes);
      if (message?.subject === 'request' && message.body.content.operation === 'approvals')
        for (const from of this.#cluster.plan.parties)
          this.#changes.set(describeRequest(from, message.body.content).id, {
            from,
            request: encodeRequest(message.body.content),
          });
      if (message?.subject === 'end' && message.body.state !== 'done') this.#handOn(toHex(message.body.id));
      if (message?.subject === 'decisions') {
        this.#heard.push(...message.body.decisions);
        const decisions = message.body.decisions.filter(({ type }) => !IGNORED.has(type));
        return frameOf({ ...message, body: { ...message.body, decisions } });
      }
      return this.#cluster.world.time < this.garblesUntil ? this.#liar.hears(bytes) : bytes;
    } catch {
      // Another dishonest party has garbled the frame.
      return bytes;
    }
  }

  /**
   * Makes a minority of the parties claim that a policy change has taken effect, although its request did not
   * succeed. As evidence, they send the change's approvals and a forged gate record.
   */
  #handOn(id: string): void {
    const change = this.#changes.get(id);
    const { plan, trace } = this.#cluster;
    const { dishonest } = plan;
    // The smallest set of parties that any party may have in its cluster file.
    const parties = foundersOf(plan).filter((party) => !trace.last('left', { party }));
    if (change === undefined) return;
    const approvals = this.#heard.flatMap((each) =>
      each.type === 'approval' && each.id === id ? [each.approval] : [],
    );
    for (const liar of dishonest.slice(0, Math.floor(parties.length / 2))) {
      const context = this.#cluster.at(liar).running?.context;
      if (context === undefined) continue;
      const own = context.identity.sign(gateDigest(id));
      const given = context.decisions.ofApprovers.approvalsOf(id).map(({ approval }) => approval);
      const body = {
        ...change,
        approvals: [...given, ...approvals],
        gateRecords: [own, { ...own, party: change.from }],
      };
      for (const peer of parties) if (peer !== liar) context.post(peer, 'policy-change', body);
    }
  }

  /**
   * Falsifies a list of decisions. Depending on the claims, this withholds freezes and suspensions, forges
   * liftings of them, and sends different peers different versions of this party's own liftings. It also
   * replays one old decision.
   */
  #falseDecisions({ decisions: truth, first }: ControlBody<'decisions'>): SignedDecision[] {
    const { dice } = this.#cluster.world;
    const { identity } = this.#cluster.at(this.#party).running!.context;
    const isDenied = ({ type }: SignedDecision): boolean =>
      type.endsWith('suspension')
        ? this.#claims.has('nobody is suspended')
        : type.endsWith('freeze') && this.#claims.has('nothing is frozen');
    const sent = truth.filter((each) => !isDenied(each));
    for (const each of this.#heard.filter(isDenied).slice(-4))
      if (each.type === 'suspension' || each.type === 'operator-freeze')
        sent.push(signedBy(identity, { ...each, type: 'lifting', of: each.type, nonce: '0'.repeat(32) }));
    const own = { author: this.#party, number: 1 };
    for (const subject of APPROVERS) {
      if (this.#claims.has('everybody is suspended'))
        sent.push(signedBy(identity, { type: 'suspension', subject, ...own }));
      const nonce = dice.pick(['1', '2']).repeat(32);
      if (this.#claims.has('nobody is suspended'))
        sent.push(signedBy(identity, { type: 'lifting', of: 'suspension', subject, nonce, ...own }));
    }
    if (first) sent.push(...inventions(this.#cluster, this.#party, [...this.#claims]));
    return this.#heard.length === 0 ? sent : [...sent, dice.pick(this.#heard)];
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
