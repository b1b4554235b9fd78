/**
 * Formats events as detailed text. The demo ceremony (`run` and `demo`) always uses this text, and other
 * commands use it with `--verbose`. `src/apps/cli/brief-narrator.ts` produces the shorter default output.
 */
import { formatDuration } from '../../core/duration.js';
import type { PartyName } from '../../core/errors.js';
import { folded, quotedText, terminalSafe, WIDTH } from '../../core/untrusted.js';
import type { CeremonyDone, DaemonEvent, PartyEvent, StepName } from '../../signer/party/events.js';
import { shortId } from './brief.js';

type StartEvent = Extract<PartyEvent, { event: 'start' }>;
export type CommandEvent = Extract<PartyEvent, { event: 'command' }>;

/** The result of the ceremony. With `--json`, it is the last line of output. */
export interface DoneEvent extends CeremonyDone {
  readonly event: 'done';
  readonly party: PartyName;
}

const RULE = '='.repeat(54);

/** The last line of a ceremony. */
export const NEXT_STEP_LINE =
  'This key was only for the ceremony. For a key that lasts, run `ecdsa-mpc setup` in a new folder on each machine: see docs/deploy/production.md';

export const STEP_TITLES: Readonly<Record<StepName, string>> = {
  policy: 'Agreeing on the access structure',
  keygen: 'Performing threshold ECDSA DKG',
  setup: 'Setting up every pair of parties',
  sign: 'Threshold signing',
  backup: 'Creating PVE backup of key share',
  verify: 'Verifying PVE backup',
  recover: 'Demonstrating key recovery from backup',
  refresh: 'Refreshing threshold key shares',
  'sign-again': 'Threshold signing with the refreshed shares',
  'backup-again': 'Creating and verifying PVE backup of the refreshed share',
};

/** Turns the events of one party into lines of text. Each line begins with the party's name. */
export class Narrator {
  readonly #party: PartyName;
  #start: StartEvent | undefined;
  #command: CommandEvent | undefined;
  #linked = new Set<PartyName>();
  #connected = false;

  constructor(party: PartyName) {
    this.#party = party;
  }

  /** Returns the lines to print for `event`. Some events have none. */
  lines(event: PartyEvent | DoneEvent): string[] {
    return this.format(event).map((line) => this.#linePrefix + terminalSafe(line));
  }

  get #linePrefix(): string {
    return `[${this.#party}] `;
  }

  /**
   * Breaks a long line that contains text from peers, and begins each continuation with `>`. If the terminal
   * wrapped the line instead, a peer could add spaces until its text starts a new line. That line would look
   * like this program's own output.
   */
  #folded = (line: string): string[] => folded(line, '', '  > ', WIDTH - this.#linePrefix.length);

  protected commandDetails({ command, parties: all, curve, epoch, policy }: CommandEvent): string[] {
    const key = `  Key: ${curve}${epoch === undefined ? '' : `, epoch ${epoch}`}, ${policy}`;
    return [
      `  Participants: ${all.join(' + ')}`,
      ...(OPERATIONS_WITHOUT_SHARES.includes(command) ? [] : [key]),
    ];
  }

  protected format(event: PartyEvent | DoneEvent): string[] {
    switch (event.event) {
      case 'start':
        this.#start = event;
        return [];
      case 'command':
        this.#command = event;
        return [...commandLines(event, this.#folded), ...this.commandDetails(event)];
      case 'listening':
        return [
          `Listening on ${event.address}${this.#isAwaiting() ? `, waiting for ${this.#peers().join(', ')}` : ''}`,
        ];
      case 'link':
        return this.#formatConnection(event.peer, event.up).map((line) =>
          event.count === undefined ? line : `${line} (one of ${event.count} changes in a short time)`,
        );
      case 'waiting':
        return [
          `Still waiting for ${event.missing.map((peer) => withProblem(peer, event.problems)).join(', ')}`,
        ];
      case 'connected':
        this.#connected = true;
        return [
          `mTLS transport established with ${parties(event.peers)}`,
          ...(this.#command === undefined ? ['Starting threshold ECDSA MPC with PVE backup', RULE] : []),
        ];
      case 'step':
        return [`Step ${event.number}: ${this.#title(event.step)}...`, ...this.#details(event.step)];
      case 'step-done':
        return [`  Time: ${formatDuration(event.millis)}`];
      case 'policy':
        return [`✓ Access structure created: ${event.policy}`, `  This means ${event.meaning}`];
      case 'key':
        return [
          this.#command === undefined
            ? '✓ DKG completed successfully'
            : event.imported
              ? '✓ Key imported and stored'
              : event.completed
                ? '✓ Key completed after an interrupted key generation; no other key was made'
                : '✓ Key generated and stored',
          `  Public Key: ${event.publicKey}`,
          `  Key ID: ${event.keyId}`,
        ];
      case 'settled':
        return [`✓ All parties hold a share of epoch ${event.epoch}`];
      case 'setup':
        return event.skipped ? [] : [`✓ Pairwise set-up completed with ${parties(event.peers)}`];
      case 'not-in-quorum':
        return [`✓ Not in the quorum (${event.quorum.join(' + ')}): nothing to do here`];
      case 'signature':
        return event.der === undefined
          ? [`✓ Signature created for ${event.receivers.join(' and ')}`]
          : ['✓ Signature created (I am the receiver) and verified', `  Signature: ${event.der}`];
      case 'backup':
        return [
          // Announce the new recovery key only with the first backup. The second backup, after the refresh,
          // uses the same recovery key.
          ...(event.ownKey && event.epoch === 0 ? ['  Backup Encryption Key generated'] : []),
          `✓ Key backed up with PVE (${event.scheme})`,
          `  Backup Label: ${event.label}`,
          `  Ciphertext size: ${event.bytes} bytes`,
        ];
      case 'backup-verified':
        return ['✓ PVE backup verified successfully'];
      case 'backup-warning':
        return [`! Warning: a backup of the key ${event.keyId} is missing: ${event.reason}`];
      case 'recovered':
        return [
          event.skipped
            ? '✓ Recovery left out: only the holder of the recovery key can open the backup'
            : '✓ Key recovered successfully and verified to match original',
        ];
      case 'refreshed':
        return [
          '✓ Key refresh completed - shares are now updated',
          '  Verified: Refreshed key has same public key',
          ...(event.backedUp === undefined ? [] : [supersededBackupsLine(event.backedUp)]),
        ];
      case 'reshared':
        return [
          `✓ Key ${event.keyId} is held by ${event.parties.join(', ')} now (epoch ${event.epoch})`,
          '  Verified: The key has the same public key',
          event.holds ? supersededBackupsLine(event.backedUp) : '  This party has erased its share',
        ];
      case 'saved':
        return [
          ...(event.kept === undefined ? [] : [`Earlier backup kept as ${event.kept.join(' and ')}`]),
          `Backup saved to ${event.backup}`,
          ...(event.recoveryKey === undefined
            ? []
            : [`Recovery key saved to ${event.recoveryKey}: keep it apart from the backup, which it opens`]),
        ];
      case 'done':
        return [RULE, `Timings: ${timings(event)}`, 'Ceremony completed successfully!'];
      case 'request':
        return [...daemonLines(event), ...noteLines(event).flatMap(this.#folded)];
      case 'serving':
      case 'lasting':
      case 'decision':
      case 'approval':
      case 'approval-policy':
      case 'approval-policy-warning':
      case 'approval-policy-differs':
      case 'request-ended':
      case 'key-erased':
      case 'freeze':
      case 'setup-void':
      case 'reloaded':
      case 'renewed':
      case 'stopping':
        return 'reason' in event ? daemonLines(event).flatMap(this.#folded) : daemonLines(event);
      case 'recovery-key-overruled':
        // This event occurs only in the command `backup setup`, which prints its own warning for it.
        return [];
      case 'lot-key':
      case 'progress':
      case 'error':
        return [];
    }
  }

  #formatConnection(peer: PartyName, up: boolean): string[] {
    if (up) this.#linked.add(peer);
    else this.#linked.delete(peer);
    if (!up) return [`Connection to ${peer} lost, waiting for it to come back`];
    if (this.#connected) return [`Connection to ${peer} is back`];
    const count = this.#isAwaiting() ? ` (${this.#linked.size} of ${this.#peers().length})` : '';
    return [`Connected to ${peer}${count}`];
  }

  /** Whether this party waits for its peers to connect before it starts working. A daemon does not wait. */
  #isAwaiting(): boolean {
    return (this.#start ?? this.#command) !== undefined;
  }

  #peers(): PartyName[] {
    return ((this.#start ?? this.#command)?.parties ?? []).filter((name) => name !== this.#party);
  }

  #title(step: StepName): string {
    const title = STEP_TITLES[step];
    if (this.#start === undefined) return title;
    if (step === 'keygen') return `${title} (${this.#start.curve}, ${this.#start.parties.length} parties)`;
    return step === 'sign' || step === 'sign-again'
      ? `${title} with quorum (${this.#start.quorum.join(' + ')})`
      : title;
  }

  #details(step: StepName): string[] {
    if (this.#start === undefined || (step !== 'sign' && step !== 'sign-again')) return [];
    return [
      `  Message: ${JSON.stringify(this.#start.message)}`,
      `  Message Hash (SHA-256): ${this.#start.messageHash}`,
    ];
  }
}

export const supersededBackupsLine = (backedUp: boolean): string =>
  `! All earlier backups are now superseded${backedUp ? '' : ': create a new one with `ecdsa-mpc backup setup PUBLIC-KEY`'}`;

/**
 * Formats the requester, such as `alice`. If a client submitted the request at that party, the result is like
 * `alice (client shop)`.
 */
export const requesterOf = ({
  from,
  client,
}: {
  readonly from: PartyName;
  readonly client?: string | undefined;
}) => (client === undefined ? from : `${from} (client ${client})`);

/**
 * Formats the claims of the client's token, and the note that the requester has attached to a request. The
 * note is labelled as unverified, because nobody has checked that it is true. A line may be very long, and the
 * caller must break it.
 */
export const noteLines = ({
  from,
  clientClaims,
  note,
}: {
  readonly from?: PartyName;
  readonly clientClaims?: string | undefined;
  readonly note?: string | undefined;
}): string[] => [
  ...(clientClaims === undefined ? [] : [`  client's token, as ${from} reports it: ${clientClaims}`]),
  ...(note === undefined ? [] : [`  note (unverified): ${quotedText(note, Number.POSITIVE_INFINITY)}`]),
];

/**
 * Formats the events of a daemon. Most request ids are shortened. That is safe here, because nobody approves
 * a request on the basis of these lines.
 */
function daemonLines(event: DaemonEvent): string[] {
  switch (event.event) {
    case 'serving':
      return [
        `Serving (version ${event.version}); approval mode: ${event.approval}`,
        `  Control socket: ${event.control}`,
        ...(event.monitor === undefined ? [] : [`  Health and metrics: ${event.monitor}`]),
        ...(event.api === undefined ? [] : [`  API: ${event.api}`]),
        ...(event.console === undefined
          ? []
          : [`  Console: ${event.console}; for a sign-in link, ecdsa-mpc console --self ${event.party}`]),
      ];
    case 'request':
      return [`Request ${shortId(event.id)} of ${requesterOf(event)}: ${event.summary}`];
    case 'decision':
      return [
        `Request ${shortId(event.id)} ${event.decision} by ${event.peer ?? (event.client && `the client ${event.client}`) ?? deciders[event.by ?? 'rule']}${because(event.rules?.join('; ') ?? event.rule ?? event.reason)}`,
      ];
    case 'approval':
      return [
        `Request ${shortId(event.id)} ${event.decision} by ${event.person}, at the console of ${event.console}`,
      ];
    case 'approval-policy':
      return [
        `Approval policy ${shortId(event.hash)} in force${event.request === undefined ? ', installed by hand' : `, by the request ${shortId(event.request)}`}`,
      ];
    case 'approval-policy-warning':
      return [`! Warning: the approval policy in force needs a change: ${event.reason}`];
    case 'approval-policy-differs':
      return [
        `! ${event.peer} has ${event.hash === undefined ? 'no approval policy' : `another approval policy: ${shortId(event.hash)}`}`,
      ];
    case 'lasting':
      // Print the full id, because scripts read it from this line. "lasts" means that the request is durable.
      return [`Request ${event.id} lasts`];
    case 'request-ended':
      return [
        event.done
          ? `✓ Request ${shortId(event.id)} done`
          : `✗ Request ${shortId(event.id)} ended without result${because(event.reason)}`,
      ];
    case 'key-erased':
      return [`✓ Key ${event.name ?? event.keyId} deleted: this party has erased its share`];
    case 'freeze':
      return [
        event.frozen
          ? `! Key ${event.keyId} frozen by ${event.person ?? 'the operator'}: this party does not sign with it`
          : `✓ Key ${event.keyId}: the freeze by ${event.person ?? 'the operator'} is lifted`,
      ];
    case 'setup-void':
      return [
        `✗ ${event.peer} has failed a check with the key ${event.keyId}: the pairwise setup is invalidated`,
        ...(event.erased
          ? []
          : ['  The pairwise setup could not be erased: repair the disk, and refresh the key']),
      ];
    case 'reloaded':
      return [
        event.reason === undefined
          ? `✓ Settings and cluster file read again; approval mode: ${event.approval}`
          : `✗ Reload failed, settings unchanged: ${event.reason}`,
      ];
    case 'renewed':
      return [`✓ Renewed certificate in use, until ${event.expires}`];
    case 'stopping':
      return [`Stopping; operations still running: ${event.operations}`];
  }
}

const deciders = {
  user: 'the operator of this party',
  rule: 'the rule of this party',
  command: 'the approval hook of this party',
  policy: 'the approval policy',
};

const because = (reason: string | undefined): string => (reason === undefined ? '' : `: ${reason}`);

const parties = (count: number): string => `${count} ${count === 1 ? 'party' : 'parties'}`;

/**
 * The operations that need no share of a key: changing the approval policy, and lifting a freeze. The
 * `command` event of such an operation still has a curve and a signing policy. Those values are only
 * placeholders, and must not be printed.
 */
export const OPERATIONS_WITHOUT_SHARES = ['approvals', 'unfreeze'];

const commandLines = (
  { summary, contents = [], warnings = [] }: CommandEvent,
  fold: (line: string) => string[],
): string[] => [
  `${summary.charAt(0).toUpperCase()}${summary.slice(1)}`,
  ...warnings.flatMap((words) => fold(`  ! ${words}`)),
  ...contents.flatMap((content) => fold(`  Content: ${content}`)),
];

/** Appends a peer's connection problem to its name, if there is one: `bob (connection refused)`. */
function withProblem(peer: PartyName, problems: Readonly<Record<PartyName, string>>): string {
  return Object.hasOwn(problems, peer) ? `${peer} (${problems[peer]})` : peer;
}

const timings = ({ millis }: DoneEvent): string =>
  Object.entries(millis)
    .map(([step, value]) => `${step} ${formatDuration(value)}`)
    .join(', ');
