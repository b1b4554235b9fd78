/**
 * A stand-in for the `docker` command, for machines without a container engine. It runs on a copy of this
 * machine (see machine.ts).
 *
 * - `docker build` executes a Dockerfile, and uses this machine as the base image.
 * - `docker compose` runs the services of compose.yaml. Each process gets a read-only copy of the image, its
 *   volumes and secrets, and host names for the other services. It runs as the image's user, without any
 *   capabilities.
 *
 * Any command or setting that this stand-in does not support is an error.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parse } from 'yaml';
import { z } from 'zod';

/** This folder is on a tmpfs, because the upper layer of an overlay cannot itself be on an overlay. */
const STATE = '/run/docker';
const LAYER = join(STATE, 'image');
const IMAGE = join(STATE, 'image.json');
const HOSTS = join(STATE, 'hosts');

interface Image {
  readonly tag: string;
  user: string;
  folder: string;
  entrypoint: readonly string[];
}

const serviceSchema = z.strictObject({
  image: z.string(),
  command: z.string(),
  environment: z.record(z.string(), z.string()),
  volumes: z.tuple([z.string()]),
  secrets: z.array(z.strictObject({ source: z.string(), target: z.string() })),
  healthcheck: z.strictObject({ test: z.string() }),
  // The stand-in always applies these restrictions, so the file must ask for them.
  read_only: z.literal(true),
  cap_drop: z.tuple([z.literal('ALL')]),
  security_opt: z.tuple([z.literal('no-new-privileges:true')]),
  ulimits: z.strictObject({ core: z.literal(0) }),
  // The stand-in accepts these settings but ignores them, because they need a real engine.
  init: z.literal(true),
  mem_limit: z.string(),
  memswap_limit: z.string(),
  pull_policy: z.literal('never'),
  restart: z.string(),
  stop_grace_period: z.string(),
});
const composeSchema = z.object({
  services: z.record(z.string(), serviceSchema),
  secrets: z.record(z.string(), z.strictObject({ file: z.string() })),
});

/** A bind mount of `source` at `target`. */
type Mount = readonly [source: string, target: string];

/**
 * A shell script that mounts an overlay with the options $1 at /mnt. It then bind-mounts each `source target`
 * pair up to `--` inside the overlay, and runs the remaining arguments there with chroot.
 */
const ENTER = `
set -eu
mount -t overlay image -o "$1" /mnt; shift
mount -t proc proc /mnt/proc
mount --rbind /dev /mnt/dev
mount -t tmpfs run /mnt/run
while [ "$1" != -- ]; do
  if [ -d "$1" ]; then mkdir -p "/mnt$2"; else mkdir -p "$(dirname "/mnt$2")"; [ -e "/mnt$2" ] || touch "/mnt$2"; fi
  mount --bind "$1" "/mnt$2"
  shift 2
done
mount -o remount,ro /mnt/run
shift
exec chroot /mnt "$@"`;

interface Process {
  readonly layers: string;
  readonly mounts: readonly Mount[];
  readonly argv: readonly string[];
  /** The file that receives the output. By default, it goes to the output of this process. */
  readonly log?: string;
}

function enter({ layers, mounts, argv, log }: Process): ChildProcess {
  const own = ['--mount', '--pid', '--fork', '--kill-child'];
  const output = log === undefined ? ('inherit' as const) : openSync(log, 'a');
  return spawn('unshare', [...own, 'sh', '-c', ENTER, 'sh', layers, ...mounts.flat(), '--', ...argv], {
    stdio: [log === undefined ? 'inherit' : 'ignore', output, output],
    detached: log !== undefined,
  });
}

const statusOf = (child: ChildProcess): Promise<number> =>
  new Promise((done, reject) => {
    child.once('error', reject);
    child.once('close', (status) => done(status ?? 1));
  });

async function build(tag: string, context: string): Promise<number> {
  const work = join(STATE, 'work');
  const sent = join(STATE, 'context');
  for (const folder of [LAYER, work, sent]) mkdirSync(folder, { recursive: true });
  // .dockerignore excludes everything with `*`, and then lists exceptions. Only those files are in the build
  // context.
  const [all, ...names] = readFileSync(join(context, '.dockerignore'), 'utf8').trimEnd().split('\n!');
  if (all !== '*') throw new Error('.dockerignore does not begin with *');
  execFileSync('sh', ['-c', `cp ${names.join(' ')} ${sent}`], { cwd: context });
  const run = async (command: string, mounts: readonly Mount[] = []): Promise<void> => {
    const layers = `lowerdir=/,upperdir=${LAYER},workdir=${work}`;
    const status = await statusOf(enter({ layers, mounts, argv: ['sh', '-c', command] }));
    if (status !== 0) throw new Error(`${command}: exit status ${status}`);
  };
  const image: Image = { tag, user: 'root', folder: '/', entrypoint: [] };
  const lines = readFileSync(join(context, 'Dockerfile'), 'utf8').replaceAll('\\\n', ' ').split('\n');
  for (const line of lines.filter((each) => each !== '' && !each.startsWith('#'))) {
    const [, instruction, rest = ''] = /^([A-Z]+) (.+)$/.exec(line) ?? [];
    if (instruction === 'FROM' && /^node:\d+-slim$/.test(rest)) continue;
    if (instruction === 'RUN') {
      const [, target, command = rest] = /^--mount=type=bind,target=(\S+) (.+)$/.exec(rest) ?? [];
      await run(command, target === undefined ? [] : [[sent, target]]);
    } else if (instruction === 'USER') image.user = rest;
    else if (instruction === 'WORKDIR') {
      image.folder = rest;
      await run(`mkdir -p ${rest}`);
    } else if (instruction === 'ENTRYPOINT') image.entrypoint = JSON.parse(rest);
    else throw new Error(`not known here: ${line}`);
  }
  writeFileSync(IMAGE, JSON.stringify(image));
  return 0;
}

const readCompose = () => composeSchema.parse(parse(readFileSync('compose.yaml', 'utf8'), { merge: true }));
const readImage = (): Image => JSON.parse(readFileSync(IMAGE, 'utf8'));

/** Runs a program in a container of the service `name`. */
function inContainer(name: string, argv: readonly string[], log?: string): ChildProcess {
  const { services, secrets } = readCompose();
  const service = services[name];
  if (service === undefined) throw new Error(`no service ${name}`);
  const image = readImage();
  if (service.image !== image.tag) throw new Error(`no image ${service.image}`);
  const [folder = '', target = ''] = service.volumes[0].split(':');
  const addresses = Object.keys(services).map((each, index) => `127.0.1.${index + 1} ${each}\n`);
  writeFileSync(HOSTS, `127.0.0.1 localhost\n${addresses.join('')}`);
  return enter({
    layers: `lowerdir=${LAYER}:/`,
    mounts: [
      [resolve(folder), target],
      [HOSTS, '/etc/hosts'],
      ...service.secrets.map(
        ({ source, target }): Mount => [resolve(secrets[source]!.file), `/run/secrets/${target}`],
      ),
    ],
    argv: [
      ...['setpriv', `--reuid=${image.user}`, `--regid=${image.user}`, '--clear-groups'],
      ...['--inh-caps=-all', '--bounding-set=-all', '--no-new-privs'],
      ...['prlimit', '--core=0', 'env', '--ignore-environment', `--chdir=${image.folder}`],
      'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
      ...Object.entries(service.environment).map(([variable, value]) => `${variable}=${value}`),
      ...argv,
    ],
    ...(log !== undefined && { log }),
  });
}

/** Starts the services, and waits until all are healthy. */
async function up(): Promise<number> {
  const { entrypoint } = readImage();
  const services = Object.entries(readCompose().services);
  const logOf = (name: string) => join(STATE, `${name}.log`);
  for (const [name, { command }] of services)
    inContainer(name, [...entrypoint, ...command.split(' ')], logOf(name)).unref();
  for (const [name, { healthcheck }] of services) {
    const isHealthy = async () =>
      (await statusOf(inContainer(name, ['sh', '-c', healthcheck.test], '/dev/null'))) === 0;
    for (let tries = 0; !(await isHealthy()); tries++) {
      if (tries === 60) throw new Error(`${name} is not healthy:\n${readFileSync(logOf(name), 'utf8')}`);
      await pause(1_000);
    }
  }
  return 0;
}

const args = process.argv.slice(2);
const known: Readonly<Record<string, () => Promise<number>>> = {
  'build --tag': () => build(args[2]!, resolve(args[3]!)),
  'compose run --rm': () => statusOf(inContainer(args[3]!, [...readImage().entrypoint, ...args.slice(4)])),
  'compose exec': () => statusOf(inContainer(args[2]!, args.slice(3))),
  'compose up --detach --wait': up,
};
const [, action] =
  Object.entries(known).find(([words]) => `${args.join(' ')} `.startsWith(`${words} `)) ?? [];
if (action === undefined) throw new Error(`not known here: docker ${args.join(' ')}`);
process.exitCode = await action();
