/** Draws a list of tasks on a terminal, and updates it in place. */
import type { WriteStream } from 'node:tty';
import { type Clock, systemClock } from '../../../core/clock.js';
import { folded, terminalSafe, WIDTH } from '../../../core/untrusted.js';

export interface Task {
  readonly title: string;
  readonly state: 'running' | 'done' | 'failed';
}

interface Terminal extends Partial<Pick<WriteStream, 'columns' | 'rows' | 'hasColors'>> {
  write(text: string): unknown;
}

const FRAME_MILLIS = 100;

/** Starts a control sequence (ECMA-48 §5.4). */
const CSI = '\u001b[';
const ERASE_LINE = `\r${CSI}K`;
const UP = `${CSI}A`;
const WRAP_OFF = `${CSI}?7l`;
const WRAP_ON = `${CSI}?7h`;
const COLOURS = { red: `${CSI}31m`, green: `${CSI}32m`, yellow: `${CSI}33m`, normal: `${CSI}39m` };

const ICONS: Readonly<Record<Task['state'], { frames: string; colour: string }>> = {
  running: { frames: '⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏', colour: COLOURS.yellow },
  done: { frames: '✔', colour: COLOURS.green },
  failed: { frames: '✖', colour: COLOURS.red },
};

/** Reads the tasks anew for each frame. Nothing else may write to the terminal before {@link end}. */
export class TaskList {
  #frame = 0;
  #drawnLines = 0;
  #timer: Disposable | undefined;

  constructor(
    private readonly tasks: readonly Task[],
    private readonly terminal: Terminal = process.stdout,
    private readonly clock: Clock = systemClock,
  ) {
    this.#animate();
  }

  end(): void {
    this.#timer?.[Symbol.dispose]();
    this.terminal.write(this.#erasure() + this.#lines().join(''));
  }

  #animate(): void {
    // The next frame could not erase a line that has scrolled away, or that the terminal has wrapped.
    const { rows } = this.terminal;
    const lines = this.#lines().slice(0, rows ? rows - 1 : undefined);
    this.terminal.write(this.#erasure() + WRAP_OFF + lines.join('') + WRAP_ON);
    this.#drawnLines = lines.length;
    this.#frame += 1;
    this.#timer = this.clock.after(FRAME_MILLIS, () => this.#animate());
  }

  #erasure(): string {
    // Erase line by line, because tmux copies a screen that is erased at once into its history.
    return ERASE_LINE + (UP + ERASE_LINE).repeat(this.#drawnLines);
  }

  #lines(): string[] {
    const width = (this.terminal.columns || WIDTH) - 2;
    return this.tasks.flatMap(({ title, state }) =>
      folded(terminalSafe(title), '', '', width).map(
        (part, at) => `${at === 0 ? this.#icon(state) : ' '} ${part.trimStart()}\n`,
      ),
    );
  }

  #icon(state: Task['state']): string {
    const { frames, colour } = ICONS[state];
    const icon = frames.charAt(this.#frame % frames.length);
    return this.terminal.hasColors?.() ? colour + icon + COLOURS.normal : icon;
  }
}
