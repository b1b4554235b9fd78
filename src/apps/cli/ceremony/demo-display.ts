/**
 * Displays the progress of the parties in `demo`. On a terminal, each party has one line that is updated in
 * place. Otherwise the output is plain lines, or JSON with `--json`.
 */
import { formatDuration } from '../../../core/duration.js';
import type { PartyName } from '../../../core/errors.js';
import type { PartyEvent, StepMillis } from '../../../signer/party/events.js';
import { type DoneEvent, Narrator, NEXT_STEP_LINE, STEP_TITLES } from '../narrator.js';
import type { CeremonyOptions } from '../options.js';
import { PLAIN_MILLIS, progressText, StepTimer, stillWorkingLine, TERMINAL_MILLIS } from '../step-timer.js';
import { printLine } from '../ui.js';
import { type Task, TaskList } from './task-list.js';

export interface DemoDisplay {
  /** Shows an event of a party. `json` is the line from which the event was parsed. */
  show(party: PartyName, event: PartyEvent | DoneEvent, json: string): void;
  /** Shows a failure that the party did not report itself. */
  fail(party: PartyName, message: string): void;
  log(line: string): void;
  /** Finishes the display after all parties have exited. */
  end(): void;
}

export function createDisplay(parties: readonly PartyName[], { json }: CeremonyOptions): DemoDisplay {
  if (json) return jsonDisplay;
  return process.stdout.isTTY === true ? terminalDisplay(parties) : plainDisplay(parties);
}

const printLog = (line: string): void => {
  process.stderr.write(`${line}\n`);
};

const failureLine = (party: PartyName, message: string): string => `[${party}] ✗ ${message}`;

const jsonDisplay: DemoDisplay = {
  show: (_party, _event, json) => printLine(json),
  fail: () => {},
  log: printLog,
  end: () => {},
};

/** Creates a display that prints the lines of all parties as they arrive. */
function plainDisplay(parties: readonly PartyName[]): DemoDisplay {
  const narrators = new Map(parties.map((party) => [party, new Narrator(party)]));
  const timerOf = (party: PartyName): StepTimer =>
    new StepTimer(PLAIN_MILLIS, (status) => printLine(stillWorkingLine(party, status)));
  const timers = new Map(parties.map((party) => [party, timerOf(party)]));
  const fail = (party: PartyName, message: string): void => {
    timers.get(party)?.stop();
    printLine(failureLine(party, message));
  };
  return {
    show(party, event) {
      timers.get(party)?.follow(event);
      if (event.event === 'error') fail(party, event.message);
      for (const line of narrators.get(party)?.lines(event) ?? []) printLine(line);
    },
    fail,
    log: printLog,
    end: () => {},
  };
}

/**
 * The maximum number of log lines that the terminal display keeps. The log is printed only after the demo has
 * ended. Printing it earlier would corrupt the parties' progress lines, which are updated in place.
 */
const MAX_LOG_LINES = 1_000;

function terminalDisplay(parties: readonly PartyName[]): DemoDisplay {
  const width = Math.max(...parties.map((party) => party.length));
  const logs: string[] = [];
  const rows = new Map(parties.map((party) => [party, new PartyRow(party.padEnd(width))]));
  const list = new TaskList([...rows.values()]);
  return {
    show(party, event) {
      const row = rows.get(party);
      if (row === undefined) return;
      if (event.event === 'error') row.end('failed', event.message);
      else if (event.event === 'done')
        row.end('done', `finished in ${formatDuration(event.millis.total ?? 0)}`);
      else showInRow(row, event);
    },
    fail: (party, message) => rows.get(party)?.end('failed', message),
    log(line) {
      if (logs.length < MAX_LOG_LINES) logs.push(line);
    },
    end() {
      list.end();
      for (const line of logs) printLog(line);
    },
  };
}

class PartyRow implements Task {
  state: Task['state'] = 'running';
  title: string;
  /** The text for the current step, such as `[2/10]` and the step's title. */
  step = '';
  readonly timer = new StepTimer(TERMINAL_MILLIS, (status) => this.draw(`${this.step}: ${status}`));

  constructor(private readonly label: string) {
    this.title = label;
  }

  draw(text: string): void {
    this.title = `${this.label}  ${text}`;
  }

  end(state: 'done' | 'failed', text: string): void {
    this.timer.stop();
    this.state = state;
    this.draw(text);
  }
}

function showInRow(row: PartyRow, event: PartyEvent): void {
  row.timer.follow(event);
  if (event.event === 'listening') row.draw('waiting for the others');
  if (event.event === 'waiting') row.draw(`waiting for ${event.missing.join(', ')}`);
  if (event.event === 'connected') row.draw('connected');
  if (event.event === 'step') {
    row.step = `[${event.number}/${event.total}] ${STEP_TITLES[event.step]}`;
    row.draw(row.step);
  }
  if (event.event === 'progress') row.draw([row.step, progressText(event)].filter(Boolean).join(': '));
}

/** The last lines of a successful demo. */
export function summary(done: readonly DoneEvent[]): string[] {
  const [first] = done;
  if (first === undefined) return [];
  const signatures = done.flatMap(({ party, signatures }) =>
    signatures.map(({ epoch, der }) => `  Signature:   ${der} (${party}, epoch ${epoch})`),
  );
  return [
    '',
    `All ${done.length} parties have finished`,
    `  Policy:      ${first.policy}`,
    `  Public key:  ${first.publicKey} (${first.curve}, epoch ${first.epoch})`,
    `  Message:     ${JSON.stringify(first.message)}`,
    ...signatures,
    ...done.map(
      ({ party, backup }) => `  Backup:      ${party}, ${backup.bytes} bytes, ${backupState(backup)}`,
    ),
    `  Timings:     ${slowestTimingsText(done)}`,
    '',
    NEXT_STEP_LINE,
  ];
}

const backupState = ({ verified, recovered }: DoneEvent['backup']): string =>
  [verified ? 'verified' : '', recovered ? 'recovered' : ''].filter(Boolean).join(', ');

/** Formats the duration of each step, as measured at the party that was slowest in that step. */
function slowestTimingsText(done: readonly DoneEvent[]): string {
  const slowest = new Map<string, number>();
  for (const { millis } of done)
    for (const [step, value] of Object.entries(millis satisfies StepMillis))
      slowest.set(step, Math.max(value, slowest.get(step) ?? 0));
  return [...slowest].map(([step, value]) => `${step} ${formatDuration(value)}`).join(', ');
}
