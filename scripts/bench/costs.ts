/**
 * The child process that against.ts starts in each of the two versions. It measures one step of a four-party
 * key for each message that it receives, so that against.ts can let the versions take turns.
 */
import { availableParallelism } from 'node:os';
import { WorkerPool } from '#src/mpc/protocol/compute/pool.js';
import { type MultiplicationName, testMultiplication } from '#test/support/protocol/protocols.js';
import { type Cost, CURVE, MemoryKey, NAMES } from './memory-key.js';

const PARTIES = 4;

export type Step = 'keygen' | 'setUp' | 'presign' | 'sign' | 'refresh';

/** Asks for one step with the current key. The step `keygen` starts a new key. */
export interface Question {
  readonly multiplication: MultiplicationName;
  readonly step: Step;
}

export type Answer = Cost;

const pool = new WorkerPool(availableParallelism());
let key: MemoryKey | undefined;

async function answer({ multiplication, step }: Question): Promise<Answer> {
  if (step === 'keygen' || key === undefined) {
    key?.[Symbol.dispose]();
    key = new MemoryKey(
      NAMES.slice(0, PARTIES),
      (index) => testMultiplication(CURVE, index, multiplication),
      { compute: pool.compute },
    );
  }
  return await key[step]();
}

process.on('message', (question: Question) => {
  void answer(question).then((cost) => process.send?.(cost));
});
process.on('disconnect', () => void pool.close());
