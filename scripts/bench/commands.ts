/**
 * Measures whole commands from start to exit: the help, and the complete ceremony with four processes over
 * TLS, including the search for primes.
 */
import { rmSync } from 'node:fs';
import { start } from '#test/support/processes/command.js';
import { launcherOf, makeCluster } from './cluster.js';
import { duration, middle, printTable, QUICK, ROOT, type Row } from './measure.js';

export interface Command {
  readonly args: readonly string[];
  /** How often the command is measured. */
  readonly turns: number;
}

export const COMMANDS: readonly Command[] = [
  { args: ['--help'], turns: QUICK ? 1 : 15 },
  { args: ['demo'], turns: QUICK ? 1 : 3 },
  { args: ['demo', '--multiplication', 'ot'], turns: QUICK ? 1 : 3 },
];

export const nameOf = ({ args }: Command): string => `\`ecdsa-mpc ${args.join(' ')}\``;

/** Times in milliseconds. `cpu` covers the command and all processes that it starts. */
export interface CommandCost {
  readonly time: number;
  readonly cpu: number;
}

/** Runs a command of the version in the folder `root`, with the example cluster. */
export async function costOf({ args }: Pick<Command, 'args'>, root = ROOT): Promise<CommandCost> {
  const cwd = await makeCluster({});
  try {
    const began = performance.now();
    // The second line of the shell's `times` output has the CPU time of its child processes.
    const shell = ['-c', '"$@" >&2 && times', 'sh', process.execPath, launcherOf(root), ...args];
    const { status, stdout, stderr } = await start('sh', shell, { cwd }).ended;
    const time = performance.now() - began;
    if (status !== 0) throw new Error(`ecdsa-mpc ${args.join(' ')} failed: ${stderr}`);
    const used = [...(stdout.split('\n')[1] ?? '').matchAll(/(\d+)m([\d.]+)s/g)];
    const cpu = used.reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0);
    return { time, cpu: 1000 * cpu };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

export async function benchCommands(): Promise<void> {
  const rows: Row[] = [];
  for (const command of COMMANDS) {
    const costs: CommandCost[] = [];
    for (let turn = 0; turn < command.turns; turn += 1) costs.push(await costOf(command));
    const [time, cpu] = [middle(costs.map(({ time }) => time)), middle(costs.map(({ cpu }) => cpu))];
    rows.push([nameOf(command), duration(time), duration(cpu)]);
  }
  printTable('Commands', ['command', 'time', 'CPU of all processes'], rows);
}
