/**
 * What a signature takes through each door of a daemon. The doors take turns; before each signature the daemons have made
 * presignatures and are idle. Four daemons over TLS on loopback, two of which sign. Times and CPU include those of the client.
 * Linux only, as it reads the CPU of the daemon from /proc.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { KMSClient, SignCommand } from '@aws-sdk/client-kms';
import { randomBytes } from '#src/core/bytes.js';
import { runCommand } from '#src/doors/control/client.js';
import { connect } from '#src/library/connect.js';
import { command, type Running, startCommand } from '#test/support/processes/command.js';
import { keyBlob, string, toBeSigned } from '#test/support/programs/ssh.js';
import { freePort, makeCluster } from './ceremony.js';
import { millis, printTable } from './measure.js';

const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const ROUNDS = 25;

export async function benchDoors(): Promise<void> {
  const cwd = await makeCluster({ multiplication: 'ot', policy: { threshold: 2, of: PARTIES } });
  const daemons: Running[] = [];
  try {
    const port = await freePort();
    writeFileSync(join(cwd, 'passphrase'), 'a passphrase for a bench', { mode: 0o600 });
    const options = { cwd, env: { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: 'passphrase' } };
    const alice = async (...args: string[]) => {
      const { status, stdout, stderr } = await command(['--self=alice', '--json', ...args], options);
      if (status !== 0) throw new Error(`${args.join(' ')}: ${stdout}${stderr}`);
      return JSON.parse(stdout.trim().split('\n').at(-1)!);
    };
    for (const party of PARTIES) {
      await command([`--self=${party}`, 'init'], options);
      const doors = { api: { address: `127.0.0.1:${port}` }, sshAgent: { socket: 'agent.sock' } };
      const settings = { approval: 'auto', ...(party === 'alice' && doors) };
      writeFileSync(join(cwd, 'state', party, 'settings.json'), JSON.stringify(settings), { mode: 0o600 });
      daemons.push(startCommand([`--self=${party}`, '--json', 'serve'], options));
    }
    await Promise.all(daemons.map(({ prints }) => prints(/"event":"serving"/)));
    await alice('keygen', '--name=deploy', '--kinds=ssh');
    const secrets = await alice('clients', 'add', 'bench', '--keys=deploy');
    await measure(join(cwd, 'state', 'alice'), daemons[0]!.child.pid!, {
      url: `https://localhost:${port}`,
      ca: readFileSync(join(cwd, 'certs', 'rootCA.pem'), 'utf8'),
      accessKeyId: secrets.accessKeyId,
      secretAccessKey: secrets.secretAccessKey,
    });
  } finally {
    for (const { child } of daemons) child.kill();
    await Promise.all(daemons.map(({ ended }) => ended));
    rmSync(cwd, { recursive: true });
  }
}

interface Address {
  readonly url: string;
  readonly ca: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

async function measure(state: string, daemon: number, address: Address): Promise<void> {
  const socket = join(state, 'control.sock');
  const own = await (await connect({ socket })).key('deploy');
  const remote = await (await connect(address)).key('deploy');
  const kms = new KMSClient({
    region: 'local',
    endpoint: address.url,
    credentials: address,
    requestHandler: { httpsAgent: new Agent({ ca: address.ca, keepAlive: true }) },
  });
  const doors: Readonly<Record<string, (message: Uint8Array) => Promise<unknown>>> = {
    'control socket': (message) => own.sign({ message }),
    HTTPS: (message) => remote.sign({ message }),
    KMS: (Message) =>
      kms.send(new SignCommand({ KeyId: 'alias/deploy', Message, SigningAlgorithm: 'ECDSA_SHA_256' })),
    'ssh-agent': (message) => signByAgent(join(state, 'agent.sock'), keyBlob(own.point), message),
  };
  const names = Object.keys(doors);
  const samples = new Map(names.map((name) => [name, { time: [] as number[], cpu: [] as number[] }]));
  // The first round warms up.
  for (let round = 0; round <= ROUNDS; round += 1)
    for (let turn = 0; turn < names.length; turn += 1) {
      const name = names[(round + turn) % names.length]!;
      const message = toBeSigned('file', 'sha256', randomBytes(32));
      const [time, cpu] = [performance.now(), cpuOf(daemon)];
      await doors[name]!(message);
      if (round > 0) {
        samples.get(name)!.time.push(performance.now() - time);
        samples.get(name)!.cpu.push(cpuOf(daemon) - cpu);
      }
      while (!(await isIdle(socket))) await pause(20);
    }
  kms.destroy();
  for (const what of ['time', 'cpu'] as const) {
    const statistics = names.map((name) => leastAndMedian(samples.get(name)![what]));
    const [first] = statistics;
    const rows = names.map((name, i) => {
      const values = statistics[i]!;
      return [name, ...values.map(millis), ...values.map((value, k) => millis(value - first![k]!))];
    });
    const heading = `${what === 'time' ? 'time' : 'CPU'} of a signature, ${ROUNDS} times through each door`;
    printTable(heading, [['', 'least', 'median', 'more: least', 'more: median'], ...rows]);
  }
}

function leastAndMedian(values: readonly number[]): readonly [number, number] {
  const sorted = values.toSorted((a, b) => a - b);
  return [sorted[0]!, sorted[Math.floor(sorted.length / 2)]!];
}

/** What the main thread of a daemon and this process have used so far, milliseconds. */
function cpuOf(daemon: number): number {
  const [nanos] = readFileSync(`/proc/${daemon}/schedstat`, 'utf8').split(' ');
  const { user, system } = process.cpuUsage();
  return Number(nanos) / 1e6 + (user + system) / 1e3;
}

/** Whether all presignatures that are kept ready have been made. */
async function isIdle(socket: string): Promise<boolean> {
  const { presignatures, operations } = await runCommand({ socket }, 'status', {});
  return operations.length === 0 && presignatures.every(({ ready, wanted }) => ready >= wanted);
}

/** As `ssh` does: a connection for each signature. */
function signByAgent(path: string, key: Uint8Array, message: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connectSocket(path).on('error', reject);
    socket.write(string(Buffer.concat([Buffer.of(13), string(key), string(message), Buffer.alloc(4)])));
    socket.once('data', (answer) => {
      socket.destroy();
      if (answer[4] === 14) resolve();
      else reject(new Error('the ssh-agent refuses'));
    });
  });
}
