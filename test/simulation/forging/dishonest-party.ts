/**
 * A dishonest party that attacks a key. It runs the real daemon, but this module intercepts everything that
 * the daemon sends. The party also sends messages of its own, and runs requests that its daemon would refuse.
 */
import { isDeepStrictEqual } from 'node:util';
import type { z } from 'zod';
import { fromHex, toHex } from '#src/core/bytes.js';
import { pause } from '#src/core/clock.js';
import { decodeAs, encode, encodeAs, type PlainData } from '#src/core/codec.js';
import type { PartyName } from '#src/core/errors.js';
import { allOf, type Policy, parsePolicy, policyBytes } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { agreeOnSharingRounds } from '#src/mpc/protocol/agree-on-sharing.js';
import { decodeFrame, encodeFrame, header } from '#src/mpc/protocol/session/frames.js';
import { echoRound, placeOf } from '#src/mpc/protocol/session/round-messages.js';
import { type AnyRound, type PeerMap, peerMap, type Run } from '#src/mpc/protocol/session/run.js';
import type { SessionOptions } from '#src/mpc/protocol/session/session.js';
import { verifyConfirmation } from '#src/mpc/protocol/share-proof.js';
import { CONTROL_SCHEMAS, type ControlSubject, encodeRequest } from '#src/signer/daemon/control-messages.js';
import { AttemptGate } from '#src/signer/daemon/requests/gate.js';
import { runOperation } from '#src/signer/daemon/requests/run-operation.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { type OperationRequest, operationOf, requestSchema } from '#src/signer/party/operations/table.js';
import { isOfSchnorr, roundOf, withOtherContent } from '../liar.js';
import type { Machine, WithSession } from '../machine.js';
import { Dice, type Distortion, type Sent, type Wires, type World } from '../world.js';
import { checkKnown, Forger, fits, type Schema } from './forger.js';
import { type Conduct, HONEST, type Plan } from './plan.js';
import { Proofs } from './proofs.js';
import { encodedIn, type Fields, plainOf, Seen } from './seen.js';

export const SUBJECTS = Object.keys(CONTROL_SCHEMAS) as ControlSubject[];

/**
 * The fields of a hello that are worth forging. A different name or version would only exclude the dishonest
 * party from the session, and every nonce is valid.
 */
const HELLO = header.options[0].omit({ kind: true, operation: true, version: true, nonce: true });

/** How long to wait for answers. Peers delay a party by up to 10 s after its requests have failed. */
const ANSWER_MILLIS = 13_000;
const RESERVE_MILLIS = 4_000;

const CONFIRMATION_TRIES = 128;

interface Surroundings {
  readonly plan: Plan;
  readonly world: World;
  readonly wires: Wires;
  readonly machine: Machine;
  readonly keyId: Uint8Array;
  /** Called with errors that come from bugs in this test code rather than in the product. */
  readonly broken: (error: unknown) => void;
}

export class DishonestParty implements Distortion {
  readonly forger: Forger;
  /** The rounds in which this party has changed a message, with one entry per change. */
  readonly lies: string[] = [];
  readonly #around: Surroundings;
  readonly #peers: readonly PartyName[];
  readonly #seen = new Seen();
  readonly #proofs: Proofs;
  /** The peers that have asked for a confirmation during the current step. */
  readonly requesters = new Set<PartyName>();
  /**
   * The false sharing records for which this party has already built a valid confirmation, each with its
   * receiver.
   */
  readonly #falseRecords = new Set<string>();
  #conduct = HONEST;
  /** The random source that chooses the rounds in which to fall silent and to lie during the current step. */
  #roundDice = new Dice(0);
  /** For each session: the round from which this party is silent, and the peers to which it stops sending. */
  readonly #cuts = new Map<string, { readonly place: string; readonly peers: readonly PartyName[] }>();
  /** The pairs of session and peer for which the silence has begun. */
  readonly #silent = new Set<string>();

  constructor(around: Surroundings) {
    const { plan, world, wires, machine } = around;
    this.#around = around;
    this.#peers = plan.parties.filter((name) => name !== plan.liar);
    this.#proofs = new Proofs(plan.liar, curveByName(plan.curve), world.dice, this.#seen);
    this.forger = new Forger(world.dice, this.#seen, this.#proofs.mend);
    for (const policy of policiesOf(plan.parties)) this.#seen.note('policy', policyBytes(policy));
    this.#seen.note('parties', plan.parties);
    this.#seen.note('kinds', ['bytes', 'digest', 'jwt']);
    this.#readStore();
    wires.liars.set(plan.liar, this);
    machine.distort = (honest) => (options, body) => this.#session(honest, options, body);
  }

  /** Sets the behaviour for the next step. The same `seed` selects the same rounds for silence and lies. */
  behave(conduct: Conduct, seed: number): void {
    this.#conduct = conduct;
    this.#roundDice = new Dice(seed);
    this.requesters.clear();
  }

  // --- The wire

  hears(bytes: Uint8Array, from: PartyName): Uint8Array {
    const frame = this.#note(from, bytes);
    if (frame.kind === 'control' && frame.subject === 'unconfirmed') this.requesters.add(from);
    return bytes;
  }

  says(sent: Sent, to: PartyName): readonly Sent[] {
    const { plan, world } = this.#around;
    this.#readStore();
    const frame = this.#note(plan.liar, sent as Uint8Array);
    if (frame.kind !== 'control') {
      const cut = this.#cuts.get(frame.operation);
      const line = `${frame.operation} ${to}`;
      const place = frame.kind === 'round' ? placeOf({ step: frame.step, name: frame.round }) : frame.kind;
      if (cut?.place === place && cut.peers.includes(to)) {
        this.#silent.add(line);
        this.#log(() => `is silent towards ${to} from ${place} on`);
      }
      if (this.#silent.has(line)) return [];
      // Schnorr messages are also changed at the wire level. Only at this level can one peer get different
      // nonces than the others, or get a response that fits no schema.
      if (!isOfSchnorr(frame) || !this.#conduct.lies || !world.dice.oneIn(8)) return [sent];
      this.lies.push(roundOf(frame));
      this.#log(() => `changes its message to ${to} in ${place}`);
      return [withOtherContent(frame)];
    }
    const subject = frame.subject as ControlSubject;
    if (subject === 'certificate' && plan.keepsConfirmations) return [];
    if (!this.#conduct.meddles || !world.dice.oneIn(4)) return [sent];
    const forged = this.#frame(to, subject, this.#forgeBody(to, subject, plainOf(frame.body)));
    return world.dice.pick([[], [forged], [forged, sent], [sent, forged]]);
  }

  #note(from: PartyName, bytes: Uint8Array): ReturnType<typeof decodeFrame> {
    const frame = decodeFrame(bytes);
    if (frame.kind === 'control') this.#seen.note(frame.subject, plainOf(frame.body));
    if (frame.kind === 'hello') this.#seen.note('sharings', frame.sharings);
    if (frame.kind !== 'round') return frame;
    this.#seen.note('sid', frame.sid);
    for (const part of [frame.broadcast, frame.direct]) {
      if (part === null) continue;
      const message = plainOf(part);
      this.#seen.note(placeOf({ step: frame.step, name: frame.round }), message);
      this.#proofs.readRound(from, frame, message);
    }
    return frame;
  }

  #readStore(): void {
    const { machine, keyId } = this.#around;
    if (machine.life !== undefined) this.#proofs.readStore(machine.life.context.store, keyId);
  }

  #log(what: () => string): void {
    this.#around.world.log(this.#around.plan.liar, what);
  }

  // --- Control messages

  /** Sends `peer` a forged message of every subject. */
  forgeAll(peer: PartyName): void {
    this.#readStore();
    for (const subject of SUBJECTS) {
      const body = this.forge(peer, subject);
      const isKept = this.#around.plan.keepsConfirmations && provedHolders(subject, body)?.includes(peer);
      if (!isKept) this.#send(peer, subject, body);
    }
    // No run freezes a key, so this party's daemon never sends an unfreeze request by itself.
    const content = this.forger.make(operationOf('unfreeze').request, 'content') as Fields;
    this.#send(peer, 'request', { content: { ...content, key: this.#around.keyId }, lasts: true });
  }

  /**
   * Returns a forged message body, which is usually a changed copy of a message seen earlier, and otherwise
   * invented.
   */
  forge(to: PartyName, subject: ControlSubject): PlainData {
    const { dice } = this.#around.world;
    const schema = CONTROL_SCHEMAS[subject];
    const seen =
      dice.pick(this.#seen.named(dice.oneIn(4) ? subject : `convincing ${subject}`)) ??
      dice.pick(this.#seen.named(subject));
    if (seen === undefined || !fits(schema, seen) || dice.oneIn(8)) return this.forger.make(schema, subject);
    return dice.oneIn(8) ? seen : this.#forgeBody(to, subject, seen);
  }

  /**
   * Returns the filter `passes` three times out of four, and otherwise a filter that accepts everything. This
   * way, most forgeries pass the checks that the dishonest party can run itself.
   */
  #mostly(passes: (forged: PlainData) => boolean): (forged: PlainData) => boolean {
    return this.#around.world.dice.oneIn(4) ? () => true : passes;
  }

  #forgeBody(to: PartyName, subject: ControlSubject, body: PlainData): PlainData {
    const isAwaited = subject === 'certificate' && this.requesters.has(to);
    const found = isAwaited ? this.#falseConfirmation(to, body) : undefined;
    return found ?? this.forger.change(CONTROL_SCHEMAS[subject], body, subject);
  }

  /**
   * Searches for a confirmation that verifies and has a new sharing record in which `to` is not a holder.
   * Each attempt mutates the last confirmation that verified. The receiver must not be a holder, because a
   * confirmation that contains the receiver's own proof could not tell it anything false.
   */
  #falseConfirmation(to: PartyName, first: PlainData): PlainData | undefined {
    for (let tries = 0, last = first; tries < CONFIRMATION_TRIES; tries += 1) {
      const forged = this.forger.vary(CONTROL_SCHEMAS.certificate, last, 'certificate');
      const holders = provedHolders('certificate', forged);
      if (holders === undefined) continue;
      last = forged;
      const lie = `${to} ${show((forged as Fields).sharing!)}`;
      if (holders.includes(to) || this.#falseRecords.has(lie)) continue;
      this.#falseRecords.add(lie);
      this.#seen.note('convincing certificate', forged);
      return forged;
    }
    return undefined;
  }

  #frame(to: PartyName, subject: ControlSubject, body: PlainData): Uint8Array {
    this.#log(() => `tells ${to} ${subject} ${show(body)}`);
    return encodeFrame({ kind: 'control', subject, body: encode(body) });
  }

  #send(to: PartyName, subject: ControlSubject, body: PlainData): void {
    const { wires, plan } = this.#around;
    if (fits(CONTROL_SCHEMAS[subject], body)) this.#seen.note(subject, body);
    wires.sendUndistorted(plan.liar, to, this.#frame(to, subject, body));
  }

  /**
   * Sends the request `honest`, or a forgery of it, and starts the operation regardless of the peers'
   * answers.
   */
  async ask(honest: OperationRequest, isForged: boolean): Promise<void> {
    const { context } = this.#around.machine.life!;
    const { self, clock, signal } = context;
    const sendToAll = (subject: ControlSubject, body: PlainData): void => {
      for (const peer of this.#peers) this.#send(peer, subject, body);
    };
    const operation = operationOf(honest.operation);
    let plain = plainOf(encodeRequest(honest));
    const participantsOf = (content: OperationRequest) =>
      unlessRefused(() => operation.participants(content, context));
    const isAccepted = this.#mostly((forged) => participantsOf(requestSchema.parse(forged)) !== undefined);
    if (isForged)
      plain = this.#guarded(() => this.forger.change(operation.request, plain, 'content', isAccepted));
    sendToAll('request', { content: plain });
    const request = describeRequest(self, requestSchema.parse(plain));
    const { content } = request;
    const id = fromHex(request.id)!;
    const participants = participantsOf(content) ?? operation.participants(honest, context);
    const messages = (await operation.decode?.(content, context)) ?? [];
    await pause(clock, ANSWER_MILLIS, signal);
    sendToAll('reserve', { id, turn: 1, on: true });
    await pause(clock, RESERVE_MILLIS, signal);
    sendToAll('begin', { requests: [{ id, attempt: 1 }], exclusive: true, presignatures: [] });
    const valid = {
      ...request,
      participants,
      shownAt: participants.parties,
      messages,
      operation: { ...operation, participants: () => participants },
    };
    const attempt = {
      number: 1,
      exclusive: true,
      signal,
      done: () => {},
    };
    const run = async (): Promise<void> => {
      const unrecorded = { ...context, record: () => {} };
      const requests = [{ ...valid, decodedUnder: undefined }];
      using gate = new AttemptGate(unrecorded, requests, { owners: [], attempt: 1, isAgain: false, signal });
      await runOperation(unrecorded, requests, { ...attempt, gate });
    };
    const done = await run().then(
      () => true,
      () => false,
    );
    sendToAll('end', { id, state: done ? 'done' : 'failed', code: '', reason: '' });
  }

  // --- Sessions

  #session<T>(honest: WithSession, options: SessionOptions, body: (run: Run) => Promise<T>): Promise<T> {
    const { operation, rounds, parties } = options;
    const { cuts, lies } = this.#conduct;
    const dice = this.#roundDice;
    const parts = rounds.flatMap(({ broadcast, direct }) => [broadcast ?? [], direct ?? []].flat());
    this.#guarded(() => parts.forEach(checkKnown));
    // Usually leave the session that agrees on a sharing undisturbed. Otherwise the operation would never get
    // past it.
    if (rounds[0] === agreeOnSharingRounds(curveByName(this.#around.plan.curve))[0] && !dice.oneIn(6))
      return honest(options, body);
    // Prefer to fall silent in one of the last rounds, because they decide what is stored. Not every declared
    // round is actually run.
    const withEchoes = rounds.flatMap((round) =>
      round.echo === 'own' ? [round, echoRound(round)] : [round],
    );
    const roundNames = ['hello', ...withEchoes.map(placeOf)];
    const place = dice.pick(roundNames.slice(-dice.pick([1, 1, 1, 2, 3, roundNames.length])));
    const peers = parties.filter((name) => this.#peers.includes(name));
    const some = dice.below(5) < 3 ? peers : [dice.pick(peers)];
    if (cuts) this.#cuts.set(operation, { place, peers: some });
    const favourites = rounds[0]?.step === 'schnorr' ? rounds : (['hello', 'hello', rounds[0]] as const);
    const lie = lies ? dice.pick(['hello' as const, ...favourites, dice.pick(rounds)]) : undefined;
    const told = lie === 'hello' ? this.#guarded(() => this.#forgeHello(options)) : options;
    return honest(told, (run) => body(this.#lyingIn(run, lie === 'hello' ? undefined : lie, some)));
  }

  #forgeHello(options: SessionOptions): SessionOptions {
    const { descriptor, sharings = [] } = options;
    const held = sharings.map(({ epoch, shid }) => ({ epoch, shid }));
    const agrees = this.#mostly((forged) => {
      const told = HELLO.parse(forged);
      const isHeld = (listed: object) => held.some((each) => isDeepStrictEqual(each, listed));
      return isDeepStrictEqual(told.descriptor, descriptor) && told.sharings.some(isHeld);
    });
    const forged = this.forger.change(HELLO, { descriptor, sharings: held }, 'hello', agrees);
    this.#log(() => `says in its hello ${show(forged)}`);
    return { ...options, ...HELLO.safeParse(forged).data };
  }

  /**
   * Wraps a session so that the dishonest party skips all checks and changes its messages in the round `lie`.
   * Direct messages are changed only for the peers in `deceived`, while a broadcast is changed for all peers.
   */
  #lyingIn(run: Run, lie: AnyRound | undefined, deceived: readonly PartyName[]): Run {
    const told = <M>(round: AnyRound, schema: z.ZodType<M> | undefined, message: M): M => {
      if (lie === undefined || schema === undefined || placeOf(round) !== placeOf(lie)) return message;
      const plain = plainOf(encodeAs(schema, message));
      const forged = this.#guarded(() => this.forger.change(schema as Schema, plain, placeOf(round)));
      this.#log(() => `says in ${placeOf(round)} ${show(forged)}`);
      const said = unlessRefused(() => decodeAs(schema, encode(forged), round.maxBytes));
      if (said !== undefined && !isDeepStrictEqual(forged, plain)) this.lies.push(placeOf(round));
      return said ?? message;
    };
    const forgeEach = <M>(round: AnyRound, schema: z.ZodType<M> | undefined, messages: PeerMap<M>) =>
      peerMap(messages.keys(), (peer) =>
        deceived.includes(peer) ? told(round, schema, messages.get(peer)!) : messages.get(peer)!,
      );
    const changed: Partial<Run> = {
      broadcast: (round, message) => run.broadcast(round, told(round, round.broadcast, message)),
      exchange: (round, messages, from) =>
        run.exchange(round, forgeEach(round, round.direct, messages), from),
      broadcastAndExchange: (round, message, direct) =>
        run.broadcastAndExchange(
          round,
          told(round, round.broadcast, message),
          forgeEach(round, round.direct, direct),
        ),
      check: async () => {},
      compare: () => {},
    };
    return new Proxy(run, {
      get: (_, name: keyof Run) => {
        const member = changed[name] ?? run[name];
        return typeof member === 'function' ? member.bind(run) : member;
      },
    });
  }

  /**
   * Runs `act`, and reports any error to the test before rethrowing it. Otherwise the daemon would swallow
   * the forger's error, and the test would pass although nothing was forged.
   */
  #guarded<T>(act: () => T): T {
    try {
      return act();
    } catch (error) {
      this.#around.broken(error);
      throw error;
    }
  }
}

/**
 * Returns the holders of the confirmed sharing if the message is a valid confirmation, and otherwise
 * undefined.
 */
function provedHolders(subject: ControlSubject, body: PlainData): readonly PartyName[] | undefined {
  const told =
    subject === 'certificate' ? unlessRefused(() => CONTROL_SCHEMAS.certificate.parse(body)) : undefined;
  return told && verifyConfirmation(told.sharing, told.certificate) ? told.sharing.parties : undefined;
}

function unlessRefused<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}

/**
 * Returns signing policies for use in forgeries: all pairs of parties, and larger policies. Some include
 * mallory, who is not in the cluster.
 */
function policiesOf(parties: readonly PartyName[]): Policy[] {
  const all = [...parties, 'mallory'];
  const pairs = parties.flatMap((one, at) => parties.slice(at + 1).map((other) => [one, other]));
  const nested = pairs.map(([one, other]) => ({ and: [one, { and: [other, 'mallory'] }] }));
  const wide = [parties, all].map((of) => ({ threshold: 2, of }));
  return [...pairs.map(allOf), ...[...nested, ...wide].map((json) => parsePolicy(json, all, true))];
}

/**
 * Formats plain data on one line. A byte string is shown as the data that it encodes, or else as its first
 * four bytes.
 */
const show = (value: PlainData): string =>
  JSON.stringify(value, (_, part: PlainData) =>
    part instanceof Uint8Array ? (encodedIn(part) ?? toHex(part.subarray(0, 4))) : part,
  ).replaceAll('"', '');
