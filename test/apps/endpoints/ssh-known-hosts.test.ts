// Tests rules on host names with OpenSSH: logins to servers that ssh-keyscan has listed, and host
// certificates from ssh-keygen.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { freePort } from '../../signer/network/node.js';
import { policyWith } from '../../support/approvals/people.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob'];
const SSHD = '/usr/sbin/sshd';
const { username: USER } = userInfo();
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
const ports = new Map<string, number>();
const servers: { readonly kill: () => unknown }[] = [];
after(() => {
  for (const server of servers) server.kill();
});

const at = (name: string): string => join(daemons.cwd, name);
const textOf = (name: string): string => readFileSync(at(name), 'utf8');

/** Runs a tool with `SSH_AUTH_SOCK` set to alice's agent, and returns its standard output. */
async function run(program: string, ...args: readonly string[]): Promise<string> {
  const { cwd } = daemons;
  const env = { ...process.env, SSH_AUTH_SOCK: join(daemons.stateOf('alice'), 'agent.sock'), HOME: cwd };
  const running = promisify(execFile)(program, [...args], { cwd, env, timeout: 120_000 });
  running.child.stdin?.end();
  return (await running).stdout;
}

/** Starts a server with the host key in the file `key`. Returns the lines that ssh-keyscan writes for it. */
async function serve(name: string, key: string, ...scan: readonly string[]): Promise<string> {
  if (!existsSync(at(key))) await run('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key);
  const port = await freePort();
  ports.set(name, port);
  const config = {
    ListenAddress: `127.0.0.1:${port}`,
    HostKey: at(key),
    AuthorizedKeysFile: at('authorized_keys'),
    StrictModes: 'no',
    PermitRootLogin: 'yes',
    PasswordAuthentication: 'no',
    PidFile: 'none',
  };
  const settings = Object.entries(config).map(([name, value]) => `-o${name}=${value}`);
  const server = spawn(SSHD, ['-D', '-e', '-f', '/dev/null', ...settings]);
  servers.push(server);
  let log = '';
  server.stderr.on('data', (part) => {
    log += part;
  });
  await until(() => log.includes('Server listening'), 'sshd listens');
  return run('ssh-keyscan', '-T60', '-ted25519', `-p${port}`, ...scan, '127.0.0.1');
}

const addressOf = (server: string): string => `[127.0.0.1]:${ports.get(server)}`;

const logIn = (server: string, key: string) =>
  run(
    'ssh',
    ...['-F', 'none', `-p${ports.get(server)}`, '-oBatchMode=yes', '-oStrictHostKeyChecking=yes'],
    ...['-oUpdateHostKeys=no', `-oUserKnownHostsFile=${at('known_hosts')}`, '-oIdentitiesOnly=yes'],
    ...[`-i${key}.pub`, `${USER}@127.0.0.1`, 'echo in'],
  );

/** Asserts that a tool fails, and that the reason `why` then appears in the daemon's log or history. */
async function refused(attempt: () => Promise<string>, why: RegExp): Promise<void> {
  const told = async (): Promise<string> =>
    daemons.at('alice').stderr() + JSON.stringify(await daemons.call('alice', 'history', {}));
  assert.doesNotMatch(await told(), why);
  await assert.rejects(attempt());
  await daemons.atRest();
  assert.match(await told(), why);
}

const skip = existsSync(SSHD) ? !TORTURE && 'only in the long form' : 'there is no sshd here';

describe('with OpenSSH', { skip }, () => {
  before(async () => {
    const { cwd } = await makeFolder('known-hosts', PARTIES, { multiplication: 'ot' });
    daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
      approval: 'policy',
      audit: { facts: true },
      sshAgent: self === 'alice' ? { socket: 'agent.sock' } : undefined,
    }));
    if (USER === 'root') mkdirSync('/run/sshd', { recursive: true });
    const lines = [
      `web,web.example.com,${await serve('web', 'web-key')}`,
      await serve('hashed', 'hashed-key', '-H'),
      `staging,${await serve('staging', 'cloned-key')}`,
      `production,${await serve('production', 'cloned-key')}`,
    ];
    writeFileSync(at('known_hosts'), lines.join(''));
    const cluster = { ...JSON.parse(textOf('cluster.json')), known_hosts: 'known_hosts' };
    writeFileSync(at('cluster.json'), JSON.stringify(cluster));
    await daemons.startAll();
    const signing = { operation: 'sign', approvals: 0 };
    const login = { ...signing, user: USER };
    const text = policyWith(
      { name: 'keys', operation: 'keygen', approvals: 0 },
      { ...login, name: 'some', key: 'narrow', host: ['web.example.com', addressOf('hashed'), 'staging'] },
      { ...login, name: 'clones', key: 'wide', host: ['staging', 'production'] },
      { ...signing, name: 'hosts', kind: 'ssh-certificate', type: 'host', names: '*.*.example.com', days: 1 },
    );
    for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
    for (const name of ['narrow', 'wide', 'ssh-ca']) {
      const kind = name === 'ssh-ca' ? 'ssh-certificate' : 'ssh';
      await daemons.request('alice', 'keygen', { name, curve: 'Ed25519', kinds: [kind] });
      const keys = (await run('ssh-add', '-L')).split('\n');
      writeFileSync(at(`${name}.pub`), `${keys.find((line) => line.endsWith(` ${name}`))}\n`);
    }
    writeFileSync(at('authorized_keys'), textOf('narrow.pub') + textOf('wide.pub'));
  });

  test('a rule names a server by an alias, or by a name that ssh-keyscan has hashed', async () => {
    assert.equal(await logIn('web', 'narrow'), 'in\n');
    assert.equal(await logIn('hashed', 'narrow'), 'in\n');
    await refused(() => logIn('web', 'wide'), /the server web is not staging, production/);
  });

  test('when two servers share a host key, a rule for one allows neither, and a rule for both allows both', async () => {
    await refused(() => logIn('production', 'narrow'), /staging and production share the host key/);
    await assert.rejects(logIn('staging', 'narrow'), /Permission denied/);
    for (const server of ['staging', 'production']) assert.equal(await logIn(server, 'wide'), 'in\n');
  });

  test('a pattern with two asterisks allows host certificates, but not for a wildcard name', async () => {
    const issue = (name: string, validity = '+1d') =>
      run('ssh-keygen', '-s', 'ssh-ca.pub', '-U', '-I', 'x', '-h', '-n', name, '-V', validity, 'web-key.pub');
    await issue('web.eu.example.com');
    await issue('db.eu.example.com', '+4m:+1d4m');
    assert.match(await run('ssh-keygen', '-L', '-f', 'web-key-cert.pub'), /db\.eu\.example\.com/);
    await refused(() => issue('db.*.example.com'), /db\.\*\.example\.com is a wildcard/);
    await refused(() => issue('db.example.com'), /db\.example\.com is not/);
  });

  test('the audit logs verify', async () => {
    await daemons.atRest();
    const logs = PARTIES.map((self) => join(daemons.stateOf(self), 'audit.log'));
    const verified = await daemons.run('bob', 'audit', 'verify', ...logs);
    assert.equal(verified.status, 0, verified.stdout + verified.stderr);
  });
});
