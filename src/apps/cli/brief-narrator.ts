/**
 * Formats events as the short output that commands and the daemon print without `--verbose`. This output
 * shows keys by name and signing policies in words. It omits epochs and internal steps.
 */
import type { PartyName } from '../../core/errors.js';
import { policyWords } from '../../mpc/crypto/access/policy-words.js';
import type { PartyEvent } from '../../signer/party/events.js';
import { briefSummary, shortId } from './brief.js';
import {
  type CommandEvent,
  type DoneEvent,
  Narrator,
  OPERATIONS_WITHOUT_SHARES,
  requesterOf,
  supersededBackupsLine,
} from './narrator.js';

export type NameOfKey = (keyId: string) => string | undefined;

/** Shortens the output of some events. All other events are formatted as in {@link Narrator}. */
export class BriefNarrator extends Narrator {
  readonly #nameOf: NameOfKey;
  #command: CommandEvent | undefined;
  #request: string | undefined;

  constructor(party: PartyName, nameOf: NameOfKey = () => undefined) {
    super(party);
    this.#nameOf = nameOf;
  }

  protected override format(event: PartyEvent | DoneEvent): string[] {
    switch (event.event) {
      case 'command':
        this.#command = event;
        return this.#formatCommand(event);
      case 'request': {
        const summary = briefSummary(event.summary, event.key, this.#name(event.key));
        const [line = '', ...note] = super.format({ ...event, summary });
        if (this.#command === undefined) return [line, ...note];
        // A command is running, and its `command` event has already printed the summary. So print only the id
        // and the requester. Print them only once: the `request` event is repeated whenever the request is
        // tried with another quorum.
        const isPrinted = this.#request === event.id;
        this.#request = event.id;
        return isPrinted ? [] : [`Request ${shortId(event.id)} of ${requesterOf(event)}`, ...note];
      }
      case 'decision':
        // In a command, do not print that this party has rejected the request. The rejection makes the
        // command fail, and the error message gives the reason.
        return this.#command !== undefined && event.decision === 'rejected' && event.peer === undefined
          ? []
          : super.format(event);
      case 'connected':
        super.format(event);
        return [];
      case 'settled':
      case 'setup':
      case 'backup':
        return [];
      case 'backup-verified':
        return ['✓ Backup created and verified'];
      case 'refreshed':
        // Drop the second line, which only says that the public key is unchanged.
        return super.format(event).toSpliced(1, 1);
      case 'reshared':
        return [
          `✓ Key ${this.#name(event.keyId) ?? event.keyId} is held by ${event.parties.join(', ')} now`,
          event.holds ? supersededBackupsLine(event.backedUp) : '  This party has erased its share',
        ];
      case 'backup-warning':
      case 'freeze':
      case 'setup-void':
        return super.format({ ...event, keyId: this.#name(event.keyId) ?? event.keyId });
      default:
        return super.format(event);
    }
  }

  #formatCommand(event: CommandEvent): string[] {
    const summary = briefSummary(event.summary, event.keyId, event.keyName);
    const hasPolicy = [...OPERATIONS_WITHOUT_SHARES, 'keygen', 'import', 'reshare'].includes(event.command);
    return super.format({
      ...event,
      summary: hasPolicy ? summary : `${summary}, threshold ${policyWords(event.policy)}`,
    });
  }

  protected override commandDetails(): string[] {
    return [];
  }

  #name(keyId: string | undefined): string | undefined {
    if (keyId === undefined) return undefined;
    return keyId === this.#command?.keyId ? this.#command.keyName : this.#nameOf(keyId);
  }
}
