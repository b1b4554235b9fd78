/** A server of `ecdsa-mpc/protocol` with one party object, and its users, on links that a test controls. */
import { createParty, type MpcError, type Party, type Transport } from '#src/mpc/library/protocol.js';
import { decodeFrame, encodeFrame, type Frame, PROTOCOL_VERSION } from '#src/mpc/protocol/session/frames.js';
import { DIGEST } from './library.js';

export const SERVER = 'server';

/** Options that suit a new key with any number of parties. */
export const FIRST_SHARE = { threshold: 2, confirm: null, recoveryPublicKey: null } as const;

export type Kind = 'keygen' | 'sign' | 'refresh';

/** Returns 'ok', or the code of the call's error. */
export const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    ({ code }: MpcError) => code,
  );

/** The hello of a key generation of `user` with the server. */
export const helloOf = (user: string, session: string): Uint8Array =>
  encodeFrame({
    kind: 'hello',
    operation: `1 ${session}`,
    version: PROTOCOL_VERSION,
    descriptor: { call: 'keygen', curve: 'P-256', threshold: 2, parties: [user, SERVER].sort().join(', ') },
    sharings: [],
    nonce: new Uint8Array(32),
  });

export class Server implements Disposable {
  /** Gets each message, and a function that delivers it. Its result is that of the transport's `send`. */
  pass = (_from: string, _to: string, deliver: () => void, _bytes: Uint8Array): unknown => deliver();
  readonly #parties = new Map<string, Party>();
  readonly #receivers = new Map<string, Parameters<Transport['subscribe']>[0]>();
  readonly #sent = new Map<string, Uint8Array[]>();
  /** The shares, by the user whose key it is and by their holder. */
  readonly #shares = new Map<string, Uint8Array>();

  constructor() {
    this.at(SERVER);
  }

  at(self: string): Party {
    const party = this.#parties.get(self) ?? createParty({ self, transport: this.#transportOf(self) });
    this.#parties.set(self, party);
    return party;
  }

  /** Makes a call at `self` on the key of `user`. */
  call(self: string, kind: Kind, user: string, session: string, more: object = {}): Promise<unknown> {
    const party = this.at(self);
    const share = this.#shares.get(`${user} ${self}`)!;
    const save = (bytes: Uint8Array, _previous?: Uint8Array) => this.#shares.set(`${user} ${self}`, bytes);
    if (kind === 'sign') return party.sign({ session, share, digest: DIGEST, ...more });
    if (kind === 'refresh') return party.refresh({ session, share, save, ...more });
    return party.keygen({ session, curve: 'P-256', parties: [user, SERVER], save, ...FIRST_SHARE, ...more });
  }

  /** Makes a call at `user` and at the server. */
  both(kind: Kind, user: string, session: string, more?: object): Promise<unknown> {
    return Promise.all([user, SERVER].map((self) => this.call(self, kind, user, session, more)));
  }

  /** Gives the server a message. */
  inject(from: string, message: Uint8Array): void {
    this.#receivers.get(SERVER)!(from, message);
  }

  /** Returns the frames that the server has sent to `user` since the last call of this method. */
  takeSent(user: string): Frame[] {
    return (this.#sent.get(user)?.splice(0) ?? []).map((bytes) => decodeFrame(bytes));
  }

  [Symbol.dispose](): void {
    for (const party of this.#parties.values()) party.close();
  }

  #transportOf(self: string): Transport {
    return {
      send: (to, bytes) => {
        if (self === SERVER) this.#sent.set(to, [...(this.#sent.get(to) ?? []), bytes]);
        return this.pass(self, to, () => this.#receivers.get(to)?.(self, bytes), bytes);
      },
      subscribe: (receive) => {
        this.#receivers.set(self, receive);
        return () => this.#receivers.delete(self);
      },
    };
  }
}
