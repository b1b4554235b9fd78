/**
 * Reads typed lines and pasted text from the terminal. Each call takes the terminal and gives it back, so
 * that the commands that `setup` calls can ask their own questions.
 */
import { whenAborted } from '../../../core/abort-signal.js';
import { MpcError } from '../../../core/errors.js';
import { MAX_FILE_BYTES } from '../../../signer/storage/files/files.js';
import { isUnfinished } from '../pasted-text.js';
import { LineReader } from './line-reader.js';

/** The lines of a paste arrive together, so a pause of this length ends it. */
const PAUSE_MILLIS = 120;
const MAX_CHARACTERS = 2 * MAX_FILE_BYTES;
const CTRL_C = 3;

const interrupted = (): MpcError => new MpcError('INTERRUPTED', 'interrupted');

export interface ReadOptions {
  readonly signal: AbortSignal;
  /** Whether the input is a secret, which is not shown. */
  readonly isHidden?: boolean | undefined;
}

export function readLine(prompt: string, options: ReadOptions): Promise<string> {
  return withReader(prompt, options, (reader, resolve) => reader.once('line', resolve));
}

/** Reads one typed line, or all lines of a paste. */
export function readPaste(prompt: string, options: ReadOptions): Promise<string> {
  return withReader(prompt, options, (reader, resolve, reject) => {
    let text = '';
    let latest = '';
    let timer: NodeJS.Timeout | undefined;
    const onPause = (): void => {
      const all = text + reader.line;
      // A slow connection can pause in the middle of a paste, so only Enter gives up an unfinished one.
      if (isUnfinished(all) && latest.trim() !== '')
        process.stdout.write('(no END line yet: paste the rest, or press Enter)\n');
      else resolve(all);
      latest = '';
    };
    reader.once('close', () => clearTimeout(timer));
    reader.on('line', (line) => {
      text += `${line}\n`;
      latest += line;
      clearTimeout(timer);
      timer = setTimeout(onPause, PAUSE_MILLIS);
      if (text.length > MAX_CHARACTERS) reject(new MpcError('USAGE', 'the pasted text has more than 2 MiB'));
    });
  });
}

async function withReader(
  prompt: string,
  { signal, isHidden = false }: ReadOptions,
  listen: (reader: LineReader, resolve: (text: string) => void, reject: (error: MpcError) => void) => void,
): Promise<string> {
  await discardEarlierInput(signal);
  const reader = new LineReader(prompt, isHidden);
  let release = (): void => {};
  let isLineOpen = true;
  try {
    return await new Promise<string>((resolve, reject) => {
      release = whenAborted(signal, reject);
      reader.once('close', () => reject(interrupted()));
      reader.on('line', () => {
        isLineOpen = false;
      });
      listen(reader, resolve, reject);
    }).then((text) => text.trim());
  } finally {
    if (isHidden || reader.line !== '' || (isLineOpen && prompt !== '')) process.stdout.write('\n');
    release();
    reader.close();
  }
}

/**
 * Drops what was typed or pasted before a question is shown. Otherwise Enter during a wait would skip the
 * next step, and the late end of a forged paste could say "yes" to its own fingerprint.
 */
async function discardEarlierInput(signal: AbortSignal): Promise<void> {
  const { stdin } = process;
  let release = (): void => {};
  let onData = (_bytes: Buffer): void => {};
  let timer: NodeJS.Timeout | undefined;
  try {
    await new Promise<void>((resolve, reject) => {
      timer = setTimeout(resolve, PAUSE_MILLIS);
      release = whenAborted(signal, reject);
      onData = (bytes) => (bytes.includes(CTRL_C) ? reject(interrupted()) : void timer?.refresh());
      stdin.setRawMode(true).on('data', onData).resume();
    });
  } catch (error) {
    stdin.setRawMode(false).pause();
    throw error;
  } finally {
    clearTimeout(timer);
    release();
    stdin.off('data', onData);
  }
}
