/**
 * Who may see the console: whoever has opened a link that `ecdsa-mpc console` has printed. A link opens one session. If it
 * is used again, somebody else has seen it, and the session that it has opened ends.
 *
 * A session lets its holder read, and nothing else: every decision is a passkey's.
 */
import { createHash } from 'node:crypto';
import type { Random } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { MpcError } from '../../core/errors.js';

const LINK_MILLIS = 10 * 60_000;
const SESSION_MILLIS = 12 * 60 * 60_000;
/** The most tokens of links, and of sessions. A new one takes the place of the oldest. */
const MAX_TOKENS = 64;

/** Secrets that are valid for some time. Kept by their hashes, so that the time of a look-up tells nothing. */
class Tokens<T> {
  readonly #kept = new Map<string, { readonly until: number; readonly value: T }>();

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
    private readonly millis: number,
  ) {}

  add(value: T): string {
    const token = Buffer.from(this.random(32)).toString('base64url');
    this.#kept.set(nameOf(token), { until: this.clock.millis() + this.millis, value });
    if (this.#kept.size > MAX_TOKENS) this.#kept.delete(this.#kept.keys().next().value!);
    return token;
  }

  find(token: string): T | undefined {
    const found = this.#kept.get(nameOf(token));
    return found !== undefined && this.clock.millis() < found.until ? found.value : undefined;
  }

  remove(token: string): void {
    this.#kept.delete(nameOf(token));
  }
}

const nameOf = (token: string): string => createHash('sha256').update(token).digest('hex');

export class Sessions {
  /** With the session that each link has opened. */
  readonly #links: Tokens<{ session?: string }>;
  readonly #sessions: Tokens<true>;

  constructor(clock: Clock, random: Random) {
    this.#links = new Tokens(clock, random, LINK_MILLIS);
    this.#sessions = new Tokens(clock, random, SESSION_MILLIS);
  }

  /** The secret of a new link. */
  link(): string {
    return this.#links.add({});
  }

  /** The secret of a new session, for the first who has that of a link. Throws `FORBIDDEN`. */
  open(secret: string): string {
    const link = this.#links.find(secret);
    if (link === undefined)
      throw new MpcError('FORBIDDEN', 'this link has expired', { hint: 'get a new link: ecdsa-mpc console' });
    if (link.session !== undefined) {
      this.#sessions.remove(link.session);
      throw new MpcError('FORBIDDEN', 'someone has used this link before, and is signed out now', {
        hint: 'get a new link: ecdsa-mpc console',
      });
    }
    link.session = this.#sessions.add(true);
    return link.session;
  }

  /** Whether `secret` is that of a session. */
  has(secret: string): boolean {
    return this.#sessions.find(secret) !== undefined;
  }
}
