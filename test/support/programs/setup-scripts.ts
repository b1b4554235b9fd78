/** Answers for `ecdsa-mpc setup` in clusters whose operators approve on the command line. */
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../signer/network/node.js';
import type { Operator, Script } from './operators.js';

/** Writes `NAME.key.pem` into the folder `offline` of `root`, and `NAME.pub.pem` into `public`. */
export function createRecoveryKeys(root: string, names: readonly string[]): void {
  for (const folder of ['offline', 'public']) mkdirSync(join(root, folder), { recursive: true });
  for (const name of names) {
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const secret = privateKey.export({ type: 'pkcs8', format: 'pem' });
    writeFileSync(join(root, 'offline', `${name}.key.pem`), secret, { mode: 0o600 });
    writeFileSync(join(root, 'public', `${name}.pub.pem`), publicKey.export({ type: 'spki', format: 'pem' }));
  }
}

export async function newMachine({ name }: Operator, choice: string): Promise<Script> {
  const port = await freePort();
  return {
    'Your choice:': choice,
    'Your choice [1]': '1',
    'URL of the console': `http://localhost:${port}`,
    'The console listens on': '',
    'Paste the public recovery key': `../public/${name}.pub.pem`,
    'Has `backup keygen` printed': 'yes',
    'URL of the node': '',
    'URL of the webhook': '',
    'Names of the approvers': 'none',
  };
}

/** Approves every request at every daemon until `work` has ended. Then clears the screens. */
export async function approvingAt(team: readonly Operator[], ...work: Promise<void>[]): Promise<string> {
  let isOver = false;
  const approve = async (operator: Operator): Promise<void> => {
    for (const { id } of (await operator.call('requests', {})).requests)
      await operator.call('approve', { id });
  };
  const all = Promise.all(work).finally(() => (isOver = true));
  // A daemon may not run yet, or may have approved the request already.
  for (all.catch(() => {}); !isOver; await sleep(500)) await Promise.allSettled(team.map(approve));
  await all;
  const shown = team.map(({ text }) => text).join('\n');
  for (const operator of team) operator.clearScreen();
  return shown;
}

/** A new machine refuses every request until its operator has chosen how it approves. */
export const onceReady =
  (operator: Operator, answer = 'yes') =>
  (): string | undefined =>
    operator.text.includes('Requests now wait') ? answer : undefined;

export function interrupt(): never {
  throw new Error('interrupted');
}

/** Gives the answers in turn, and then repeats the last one. */
export const inTurn =
  (...answers: string[]) =>
  (): string =>
    answers.length > 1 ? answers.shift()! : answers[0]!;
