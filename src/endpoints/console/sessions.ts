/**
 * Who may see the console: whoever has opened a link that `ecdsa-mpc console` has printed, or has signed in (sign-in.ts). A link
 * opens one session. If it is used again, somebody else has seen it, and the session that it has opened ends.
 *
 * A session lets its holder read, and nothing else: every decision is a passkey's.
 */
import { createHash } from 'node:crypto';
import type { Passkey } from '../../approvals/policy.js';
import type { Random } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';

const LINK_MILLIS = 10 * 60_000;
const INVITATION_MILLIS = 24 * 60 * 60_000;
const SESSION_MILLIS = 12 * 60 * 60_000;
/** The most links, and the most sessions that links have opened. */
const MAX_LINKS = 256;
/** The most sessions of one person. */
const MAX_OWN = 16;

/** Who has signed in, and with which passkey. */
export interface Holder {
  readonly person: string;
  readonly passkey: Passkey;
}

/** A session that a link has opened has no holder. */
export interface Session {
  readonly holder?: Holder;
}

/** Permission to enrol one passkey under one name. It opens no session. */
export interface Invitation {
  readonly person: string;
  /** The fingerprint of the passkey that has used it up. */
  used?: string;
}

/** Secrets that are valid for some time. Kept by their hashes, so that the time of a look-up tells nothing. */
class Tokens<T> {
  readonly #kept = new Map<string, { readonly until: number; readonly value: T }>();

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
    private readonly millis: number,
  ) {}

  /** If `most` tokens are `alike`, the new token takes the place of the oldest of them. */
  add(value: T, most: number, alike: (other: T) => boolean = () => true): string {
    const others = [...this.#kept].filter(([, each]) => alike(each.value));
    if (others.length >= most) this.#kept.delete(others[0]![0]);
    const token = Buffer.from(this.random(32)).toString('base64url');
    this.#kept.set(nameOf(token), { until: this.clock.millis() + this.millis, value });
    return token;
  }

  find(token: string): T | undefined {
    const found = this.#kept.get(nameOf(token));
    return found !== undefined && this.clock.millis() < found.until ? found.value : undefined;
  }

  remove(token: string): void {
    this.#kept.delete(nameOf(token));
  }

  removeAll(isOver: (value: T) => boolean): void {
    for (const [name, { value }] of this.#kept) if (isOver(value)) this.#kept.delete(name);
  }
}

const nameOf = (token: string): string => createHash('sha256').update(token).digest('hex');

export class Sessions {
  /** With the session that each link has opened. */
  readonly #links: Tokens<{ session?: string }>;
  readonly #sessions: Tokens<Session>;
  readonly #invitations: Tokens<Invitation>;

  constructor(clock: Clock, random: Random) {
    this.#links = new Tokens(clock, random, LINK_MILLIS);
    this.#sessions = new Tokens(clock, random, SESSION_MILLIS);
    this.#invitations = new Tokens(clock, random, INVITATION_MILLIS);
  }

  /** The secret of a new invitation. */
  invite(person: string): string {
    return this.#invitations.add({ person }, MAX_LINKS);
  }

  /** Throws `FORBIDDEN` for an unknown secret. */
  invitation(secret: string): Invitation {
    const found = this.#invitations.find(secret);
    if (found !== undefined) return found;
    throw new MpcError('FORBIDDEN', 'this invitation has expired', { hint: 'ask an operator for a new one' });
  }

  /** The secret of a new link. */
  link(): string {
    return this.#links.add({}, MAX_LINKS);
  }

  /** The secret of a new session, for the first who has that of a link. Throws `FORBIDDEN`. */
  open(secret: string): string {
    const link = this.#links.find(secret);
    if (link === undefined)
      throw new MpcError('FORBIDDEN', 'this link has expired', {
        hint: 'get a new sign-in link: ecdsa-mpc console',
      });
    if (link.session !== undefined) {
      this.#sessions.remove(link.session);
      throw new MpcError('FORBIDDEN', 'someone has used this link before, and is signed out now', {
        hint: 'get a new sign-in link: ecdsa-mpc console',
      });
    }
    link.session = this.#sessions.add({}, MAX_LINKS, ({ holder }) => holder === undefined);
    return link.session;
  }

  /** The secret of a new session for a person. It can push out only a session of the same person. */
  openFor(holder: Holder): string {
    return this.#sessions.add({ holder }, MAX_OWN, (other) => other.holder?.person === holder.person);
  }

  find(secret: string): Session | undefined {
    return this.#sessions.find(secret);
  }

  end(secret: string): void {
    this.#sessions.remove(secret);
  }

  /** Ends the sessions of all people who may not stay. */
  keepOnly(mayStay: (holder: Holder) => boolean): void {
    this.#sessions.removeAll(({ holder }) => holder !== undefined && !mayStay(holder));
  }
}
