// OpenSSH and git use a threshold key through the agent socket of one daemon. Two parties take part in each
// signature.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'];
const SSHD = '/usr/sbin/sshd';
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let publicKey: string;

/** Runs a tool with `SSH_AUTH_SOCK` set to alice's agent. */
const run = async (program: string, args: readonly string[], cwd = daemons.cwd): Promise<string> => {
  const env = {
    ...process.env,
    SSH_AUTH_SOCK: join(daemons.stateOf('alice'), 'agent.sock'),
    HOME: daemons.cwd,
  };
  const { stdout, stderr } = await promisify(execFile)(program, [...args], { cwd, env, timeout: 60_000 });
  return stdout + stderr;
};

before(async () => {
  const { cwd } = await makeFolder('ssh', PARTIES, { multiplication: 'ot' });
  await promisify(execFile)('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(cwd, 'host')]);
  writeFileSync(join(cwd, 'known_hosts'), `build.example ${readFileSync(join(cwd, 'host.pub'), 'utf8')}`);
  const cluster = join(cwd, 'cluster.json');
  const known = { ...JSON.parse(readFileSync(cluster, 'utf8')), known_hosts: 'known_hosts' };
  writeFileSync(cluster, JSON.stringify(known));
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    presignatures: 0,
    approval: { command: ['/bin/sh', '-c', 'cat >> asked'], input: 'messages' },
    sshAgent: self === 'alice' ? { socket: 'agent.sock' } : undefined,
  }));
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { name: 'deploy', kinds: ['ssh'] });
  publicKey = (await run('ssh-add', ['-L'])).trim();
});

const lastAsked = () => {
  const text = readFileSync(join(daemons.stateOf('bob'), 'asked'), 'utf8');
  return JSON.parse(text.slice(text.lastIndexOf('{"id"')));
};

test('ssh-keygen signs a file, and others verify it', async () => {
  assert.match(publicKey, /^ecdsa-sha2-nistp256 \S+ deploy$/);
  writeFileSync(join(daemons.cwd, 'deploy.pub'), publicKey);
  writeFileSync(join(daemons.cwd, 'signers'), `us ${publicKey}`);
  writeFileSync(join(daemons.cwd, 'release'), 'version 1');
  await run('ssh-keygen', ['-Y', 'sign', '-n', 'file', '-f', 'deploy.pub', 'release']);
  const verified = ['-Y', 'check-novalidate', '-n', 'file', '-s', 'release.sig'];
  assert.match(
    await run('/bin/sh', ['-c', `ssh-keygen ${verified.join(' ')} < release`]),
    /Good "file" signature/,
  );
});

test('git signs a commit', async () => {
  const folder = join(daemons.cwd, 'repository');
  mkdirSync(folder);
  const settings = [
    'user.name=Us',
    'user.email=us',
    'gpg.format=ssh',
    `user.signingkey=key::${publicKey}`,
    `gpg.ssh.allowedSignersFile=${join(daemons.cwd, 'signers')}`,
  ].flatMap((setting) => ['-c', setting]);
  await run('git', ['init', '-q'], folder);
  await run('git', [...settings, 'commit', '-q', '-S', '--allow-empty', '-m', 'signed'], folder);
  assert.match(
    await run('git', [...settings, 'verify-commit', 'HEAD'], folder),
    /Good "git" signature for us/,
  );
  assert.equal(lastAsked().client, 'ssh-agent');
});

test('a disabled key is not offered', async () => {
  resultIn(await daemons.run('alice', 'keys', 'disable', 'deploy', '--json'));
  await assert.rejects(run('ssh-add', ['-L']), { stdout: 'The agent has no identities.\n' });
  resultIn(await daemons.run('alice', 'keys', 'enable', 'deploy', '--json'));
  assert.match(await run('ssh-add', ['-L']), / deploy$/m);
});

/** Opens a raw connection to the agent and sends `bytes`, which need not follow the protocol. */
const connectRaw = async (bytes = new Uint8Array()): Promise<Socket> => {
  const socket = connect({ path: join(daemons.stateOf('alice'), 'agent.sock') });
  socket.on('error', () => {});
  await once(socket, 'connect');
  socket.write(bytes);
  return socket;
};

test('a message may arrive in parts', async () => {
  const socket = await connectRaw(Buffer.of(0, 0));
  for (const part of [[0, 1, 11, 0, 0], [0], [1], [11]]) {
    // A round trip on another connection ensures that the agent has read the previous part before the next
    // one is sent.
    assert.match(await run('ssh-add', ['-L']), / deploy$/m);
    socket.write(Buffer.from(part));
  }
  const answer = await until(() => socket.read(9), 'the answer');
  assert.deepEqual([...answer.subarray(4)], [12, 0, 0, 0, 1]);
  socket.destroy();
});

test('a truncated, empty or oversized message closes the connection', async () => {
  for (const [name, length, body] of [
    ['empty', 0, ''],
    ['too long', 256 * 1024 + 1, 'x'],
    ['without its fields', 1, '\x0d'],
    ['with a field that is longer than it', 5, '\x0d\xff\xff\xff\xff'],
  ] as const) {
    const head = Buffer.alloc(4);
    head.writeUInt32BE(length);
    const socket = await connectRaw(Buffer.concat([head, Buffer.from(body, 'latin1')]));
    await once(socket.resume(), 'close');
    assert.equal(socket.bytesRead, 0, name);
  }
  const cut = await connectRaw(Buffer.of(0, 0, 0, 9, 11));
  await once(cut.resume().end(), 'close');
  assert.equal(cut.bytesRead, 0);
});

test('clients that are idle or never read do not lock out other clients', async () => {
  const listing = Buffer.from('\0\0\0\x01\x0b'.repeat(200_000), 'latin1');
  const greedy = await connectRaw(listing);
  await until(() => greedy.readableLength > 0, 'the first answers');
  assert.match(await run('ssh-add', ['-L']), / deploy$/m);
  // The agent waits for the client to read before it answers the next message, so it has not read or buffered
  // the remaining input.
  assert.ok(greedy.writableLength > 0);
  const idle: Socket[] = [];
  while (idle.length < 1100) idle.push((await connectRaw()).resume());
  assert.match(await run('ssh-add', ['-L']), / deploy$/m);
  await until(() => idle[0]!.destroyed, 'the oldest connection without a message is closed');
  for (const socket of [greedy, ...idle]) socket.destroy();
});

test('ssh logs in to servers with all types of host keys, and the approver sees the user and the host', {
  skip: !existsSync(SSHD) && 'no sshd',
}, async () => {
  const { cwd } = daemons;
  const port = await freePort();
  const { username } = userInfo();
  writeFileSync(join(cwd, 'authorized_keys'), publicKey);
  const others = [
    ['rsa', '2048'],
    ['ecdsa', '256'],
    ['ecdsa', '384'],
    ['ecdsa', '521'],
  ] as const;
  for (const [type, bits] of others)
    await run('ssh-keygen', ['-q', '-t', type, '-b', bits, '-N', '', '-f', bits]);
  await run('ssh-keygen', ['-q', '-s', '256', '-h', '-I', 'host', 'host.pub', '2048.pub', '384.pub']);
  const hostKeys = [
    ...others.map(([, bits]) => `-oHostKey=${join(cwd, bits)}`),
    ...['host', '2048', '384'].map((name) => `-oHostCertificate=${join(cwd, name)}-cert.pub`),
  ];
  const config = {
    HostKeyAlgorithms: '+ssh-rsa',
    Port: port,
    ListenAddress: '127.0.0.1',
    HostKey: join(cwd, 'host'),
    AuthorizedKeysFile: join(cwd, 'authorized_keys'),
    StrictModes: 'no',
    PermitRootLogin: 'yes',
    PidFile: 'none',
    UsePAM: 'no',
  };
  writeFileSync(
    join(cwd, 'sshd_config'),
    Object.entries(config)
      .map((entry) => `${entry.join(' ')}\n`)
      .join(''),
  );
  if (username === 'root') mkdirSync('/run/sshd', { recursive: true });
  const server = spawn(SSHD, ['-D', '-e', ...hostKeys, '-f', join(cwd, 'sshd_config')], { stdio: 'ignore' });
  after(() => server.kill());
  const options = [
    '-oHostKeyAlgorithms=ssh-ed25519',
    '-p',
    String(port),
    '-o',
    'HostKeyAlias=build.example',
    '-o',
    `UserKnownHostsFile=${join(cwd, 'known_hosts')}`,
  ];
  const login = () => run('ssh', ['-F', 'none', ...options, `${username}@127.0.0.1`, 'echo in']);
  await until(async () => (await login().catch(String)).trim() === 'in', 'a login');
  const [message] = lastAsked().messages;
  assert.equal(message.summary, `a login as "${username}" on build.example`);

  // The agent signs a login only after it has verified the server's signature.
  const anyServer = [
    '-F',
    'none',
    `-p${port}`,
    '-oStrictHostKeyChecking=no',
    '-oUserKnownHostsFile=/dev/null',
  ];
  const ssh = (option: string, command: string) =>
    run('ssh', [...anyServer, '-oBatchMode=yes', option, `${username}@127.0.0.1`, command]);
  const certified = ['ssh-ed25519', 'rsa-sha2-512', 'ecdsa-sha2-nistp384'];
  const algorithms = [
    ...['ssh-rsa', 'rsa-sha2-256', 'rsa-sha2-512'],
    ...[256, 384, 521].map((bits) => `ecdsa-sha2-nistp${bits}`),
    ...certified.map((name) => `${name}-cert-v01@openssh.com`),
  ];
  await Promise.all(
    algorithms.map(async (name) =>
      assert.match(await ssh(`-oHostKeyAlgorithms=${name}`, 'echo in'), /^in$/m),
    ),
  );
  const remote = `ssh-add -L && cd ${cwd} && ssh-keygen -Y sign -n file -f authorized_keys sshd_config`;
  await assert.rejects(ssh('-A', remote), { stdout: / deploy$/m, stderr: /agent refused operation/ });
});
