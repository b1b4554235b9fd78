/** Compares the output of a demo with what the README and the manual show. */
import { assertPrinted, Transcript } from '../support/programs/transcript.js';

export function assertAsInManual(stdout: string): void {
  const page = new Transcript('docs/start/ceremony.md');
  for (const { output } of [new Transcript('README.md').find('make demo'), page.next(), page.next()])
    assertPrinted(stdout, output);
}
