/**
 * Compares the CPU time of `refresh --all` and of the restore drill with that of an earlier version, for many
 * 2-of-3 keys on secp256k1, and both types of recovery key. `KEYS` sets the number of keys.
 *
 * Each of the three daemons has its own recovery key. One refresh is measured, with the command and all daemons, until
 * they are idle again. The drill then reads all three folders, which have two epochs of each key.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import {
  generateRecipientKey,
  RECIPIENT_KEY_TYPES,
  type RecipientKeyType,
} from '#src/mpc/backup/recipient.js';
import { Daemons } from './daemons.js';
import { cpuOfExitedChildren, QUICK } from './measure.js';
import { type Both, inTurns, Samples } from './samples.js';
import { WALLET } from './service.js';

const KEYS = Number(process.env.KEYS ?? (QUICK ? 2 : 200));
const DRILLS = QUICK ? 1 : 3;
const PARTIES = ['alice', 'bob', 'charlie'];

/** The daemons are idle if they use less CPU than this in a second. */
const IDLE_MILLIS = 100;

async function run(daemons: Daemons, party: string, args: readonly string[]): Promise<void> {
  const { status, stderr } = await daemons.run(party, args).ended;
  if (status !== 0) throw new Error(`ecdsa-mpc ${args.join(' ')} failed: ${stderr}`);
}

async function idle(daemons: Daemons): Promise<void> {
  let before: number;
  do {
    before = daemons.cpu;
    await pause(1000);
  } while (daemons.cpu - before >= IDLE_MILLIS);
}

async function prepare(daemons: Daemons, type: RecipientKeyType): Promise<void> {
  for (const party of PARTIES) {
    const { publicPem, privatePem } = await generateRecipientKey(type);
    privatePem.dispose();
    const file = join(daemons.stateFolderOf(party), '..', `${party}.pub.pem`);
    writeFileSync(file, publicPem);
    await run(daemons, party, ['backup', 'setup', file]);
  }
  for (let key = 0; key < KEYS; key += 1) await daemons.keygen(WALLET.curve);
  await idle(daemons);
}

async function cpuOfCommand(daemons: Daemons, args: readonly string[]): Promise<number> {
  const before = cpuOfExitedChildren();
  await run(daemons, 'alice', args);
  return cpuOfExitedChildren() - before;
}

async function cpuOfRefresh(daemons: Daemons): Promise<number> {
  const before = daemons.cpu;
  const command = await cpuOfCommand(daemons, ['refresh', '--all']);
  await idle(daemons);
  return command + daemons.cpu - before;
}

const cpuOfDrill = (daemons: Daemons): Promise<number> =>
  cpuOfCommand(daemons, ['backup', 'verify', ...PARTIES.map((party) => join('backups', party))]);

export async function compareRefresh(roots: Both<string>): Promise<void> {
  const samples = new Samples();
  for (const type of RECIPIENT_KEY_TYPES) {
    await using earlier = await Daemons.start(WALLET, roots[0]);
    await using present = await Daemons.start(WALLET, roots[1]);
    const both = [earlier, present] as const;
    await Promise.all(both.map((daemons) => prepare(daemons, type)));
    samples.add(`\`refresh --all\`, ${type}`, await inTurns(0, (which) => cpuOfRefresh(both[which])));
    for (let turn = 0; turn < DRILLS; turn += 1)
      samples.add(`\`backup verify\`, ${type}`, await inTurns(turn, (which) => cpuOfDrill(both[which])));
  }
  samples.print(`CPU for ${KEYS} keys: a ratio below 1 is a gain`);
}
