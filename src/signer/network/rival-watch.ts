/**
 * Tells a second machine under a peer's name from a restart of that peer.
 *
 * A *rival* is another process than the one that is connected. Its hello proves nothing by itself, because a
 * restarted peer also greets before this party has noticed that the old connection is dead. But a process
 * that has ended answers no ping. So the evidence is a rival's hello, followed by the connected process's
 * answer to a later ping.
 */

/** One round is not enough, because the last hello of an ended process may arrive after its successor's. */
const ROUNDS = 2;

export class RivalWatch {
  #connected: string | undefined;
  /** The number of the last ping that was sent before the rival's hello. */
  #pingAtHello: number | undefined;
  #rounds = 0;

  /** Notes the process whose hello has been accepted. */
  accepted(process: string): void {
    if (process === this.#connected) return;
    this.#connected = process;
    this.#pingAtHello = undefined;
    this.#rounds = 0;
  }

  /**
   * Notes an authenticated hello, which may be refused. `ping` is the number of the last ping sent. Returns
   * whether the hello is a rival's, and the evidence is complete.
   */
  greeted(process: string, ping: number): boolean {
    if (process === this.#connected) return false;
    this.#pingAtHello ??= ping;
    return this.#rounds >= ROUNDS;
  }

  /** Notes the answer to a ping, and returns whether it shows that two machines run now. */
  answered(ping: number): boolean {
    if (this.#pingAtHello === undefined || ping <= this.#pingAtHello) return false;
    this.#pingAtHello = undefined;
    this.#rounds += 1;
    return this.#rounds >= ROUNDS;
  }
}
