/** A reporter for node:test that writes one line of JSON for each test that ends. */
import type { TestEvent } from 'node:test/reporters';
import { inspect } from 'node:util';

export interface Ended {
  readonly name: string;
  readonly passed: boolean;
  /** The error, with its causes. */
  readonly error: string;
}

/** Sets the reporter's lines apart from what tests print. */
export const MARK = 'test ended: ';

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    if (data.skip || data.todo || (type === 'test:pass' && data.details.type === 'suite')) continue;
    const error = type === 'test:fail' ? inspect(data.details.error, { depth: 4 }) : '';
    const ended: Ended = { name: data.name, passed: type === 'test:pass', error };
    yield `\n${MARK}${JSON.stringify(ended)}\n`;
  }
}
