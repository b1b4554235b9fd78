// Tests an SSH certificate authority and logins under approval rules, with real tools: OpenSSH, Dropbear's
// client, paramiko and asyncssh.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { freePort } from '../../signer/network/node.js';
import { policyWith } from '../../support/approvals/people.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { lacks } from '../../support/input/content.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { either } from '../../support/torture.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const [SSHD, PYTHON] = ['/usr/sbin/sshd', '/usr/bin/python3'];
const { username: USER } = userInfo();
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let port: number;
const servers: { readonly kill: () => unknown }[] = [];
after(() => {
  for (const server of servers) server.kill();
});

const lacksModule = (name: string): string | false =>
  spawnSync(PYTHON, ['-c', `from importlib.util import find_spec; assert find_spec('${name}')`]).status !==
    0 && `there is no ${name} here`;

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

const newKey = (name: string, type = 'ed25519') => run('ssh-keygen', '-q', '-t', type, '-N', '', '-f', name);
const issue = (name: string, args: string) =>
  run('ssh-keygen', '-s', 'ssh-ca.pub', '-U', '-I', name, ...args.split(' '), `${name}.pub`);

/** Runs OpenSSH's client, which accepts the server only if `known_hosts` lists it under the name `alias`. */
const ssh = (to: number, alias: string, user: string, ...options: readonly string[]) =>
  run(
    'ssh',
    ...['-F', 'none', `-p${to}`, '-oBatchMode=yes', '-oStrictHostKeyChecking=yes', '-oUpdateHostKeys=no'],
    ...[`-oUserKnownHostsFile=${at('known_hosts')}`, `-oHostKeyAlias=${alias}`, ...options],
    ...[`${user}@127.0.0.1`, 'echo in'],
  );
const toWeb = (...options: readonly string[]) => ssh(port, 'web.example.com', USER, ...options);

/** Asserts that a tool fails, and that the reason `why` then appears in the daemon's log or history. */
async function refused(attempt: () => Promise<string>, why: RegExp): Promise<void> {
  const told = async (): Promise<string> =>
    daemons.at('alice').stderr() + JSON.stringify(await daemons.call('alice', 'history', {}));
  assert.doesNotMatch(await told(), why);
  await assert.rejects(attempt());
  await daemons.atRest();
  assert.match(await told(), why);
}

const CERTIFICATES = { operation: 'sign', kind: 'ssh-certificate', key: 'ssh-ca', approvals: 0 };
const LOGINS = { operation: 'sign', kind: 'ssh', approvals: 0 };
const RULES = [
  { name: 'keys', operation: 'keygen', approvals: 0 },
  {
    ...CERTIFICATES,
    name: 'users',
    names: USER,
    days: 1,
    sourceAddress: '127.0.0.0/8',
    extensions: 'permit-pty',
  },
  { ...CERTIFICATES, name: 'backups', names: [USER, 'backup'], minutes: 10, forceCommand: 'whoami' },
  { ...CERTIFICATES, name: 'servers', type: 'host', names: '*.example.com', days: 90 },
  { ...CERTIFICATES, name: 'on Ed25519', key: 'edwards', names: USER, days: 1 },
  { ...LOGINS, name: 'web', key: 'certified', user: USER, host: 'web.example.com' },
  { ...LOGINS, name: 'forge', key: 'plain', allow: 'unbound-logins', user: 'git', claimedHost: 'forge' },
  { ...LOGINS, name: 'libraries', allow: 'unbound-logins', user: USER },
];
const FOR_USER = `-n ${USER} -V +1d -O clear -O permit-pty -O source-address=127.0.0.1`;

/**
 * A Python script that starts two SSH servers and prints their ports. Each server responds with the name of
 * the logged-in user.
 */
const ASYNCSSH_SERVERS = `
import asyncio, asyncssh
def answer(process):
    process.stdout.write(process.get_extra_info('username') + '\\n')
    process.exit(0)
async def main():
    servers = [await asyncssh.listen('127.0.0.1', 0, server_host_keys=[key], authorized_client_keys='plain.pub',
                                     process_factory=answer) for key in ['forge', 'web']]
    print([server.sockets[0].getsockname()[1] for server in servers], flush=True)
    await asyncio.Future()
asyncio.run(main())`;

const ASYNCSSH_CLIENT = `
import asyncio, asyncssh, sys
async def main(port, user):
    async with asyncssh.connect('127.0.0.1', int(port), username=user, known_hosts=None) as connection:
        print((await connection.run('echo in')).stdout, end='')
asyncio.run(main(*sys.argv[1:]))`;

const PARAMIKO_CLIENT = `
import paramiko, sys
client = paramiko.SSHClient()
client.set_missing_host_key_policy(paramiko.AutoAddPolicy())
client.connect('127.0.0.1', int(sys.argv[1]), sys.argv[2], look_for_keys=False)
print(client.exec_command('echo in')[1].read().decode(), end='')
client.close()`;

describe('with real SSH tools', { skip: !existsSync(SSHD) && 'there is no sshd here' }, () => {
  before(async () => {
    const { cwd } = await makeFolder('authority', PARTIES, { multiplication: 'ot' });
    daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
      approval: 'policy',
      presignatures: either(0, undefined),
      audit: { facts: true },
      sshAgent: self === 'alice' ? { socket: 'agent.sock', certificates: [join(cwd, 'offered')] } : undefined,
    }));
    await daemons.startAll();
    for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text: policyWith(...RULES) });
    for (const name of ['ssh-ca', 'certified', 'plain']) {
      await daemons.request('alice', 'keygen', {
        name,
        kinds: [name === 'ssh-ca' ? 'ssh-certificate' : 'ssh'],
      });
      const lines = (await run('ssh-add', '-L')).split('\n');
      writeFileSync(at(`${name}.pub`), `${lines.find((line) => line.endsWith(` ${name}`))}\n`);
    }
    assert.match(await run('ssh-add', '-L'), / ssh-ca\n$/);
    for (const name of ['web', 'forge', 'ann']) await newKey(name);
    writeFileSync(
      at('known_hosts'),
      `@cert-authority *.example.com ${textOf('ssh-ca.pub')}forge ${textOf('forge.pub')}`,
    );
    await daemons.stopAll();
    const cluster = { ...JSON.parse(textOf('cluster.json')), known_hosts: 'known_hosts' };
    writeFileSync(at('cluster.json'), JSON.stringify(cluster));
    await daemons.startAll();

    await issue('web', '-h -n web.example.com -V +90d');
    port = await freePort();
    const config = {
      ListenAddress: `127.0.0.1:${port}`,
      HostKey: at('web'),
      HostCertificate: at('web-cert.pub'),
      TrustedUserCAKeys: at('ssh-ca.pub'),
      AuthorizedKeysFile: at('authorized_keys'),
      StrictModes: 'no',
      PermitRootLogin: 'yes',
      PasswordAuthentication: 'no',
      PidFile: 'none',
    };
    if (USER === 'root') mkdirSync('/run/sshd', { recursive: true });
    const settings = Object.entries(config).map(([name, value]) => `-o${name}=${value}`);
    const server = spawn(SSHD, ['-D', '-e', '-f', '/dev/null', ...settings]);
    servers.push(server);
    let log = '';
    server.stderr.on('data', (part) => {
      log += part;
    });
    await until(() => log.includes('Server listening'), 'sshd listens');
  });

  test('a user logs in with an issued certificate, to a server that ssh trusts by its issued certificate', async () => {
    await newKey('bea', 'ecdsa');
    await newKey('cleo', 'rsa');
    const own = (name: string) => ['-oIdentityAgent=none', `-i${name}`];
    await assert.rejects(toWeb(...own('ann')), /Permission denied/);
    for (const name of ['ann', 'bea', 'cleo']) {
      await issue(name, FOR_USER);
      assert.equal(await toWeb(...own(name)), 'in\n');
    }
    await assert.rejects(ssh(port, 'db.example.com', USER, ...own('ann')), /Host key verification failed/);
    await issue('ann', `-n ${USER} -V +10m -O clear -O force-command=whoami`);
    assert.equal(await toWeb(...own('ann')), `${USER}\n`);
  });

  test('refuses certificates that narrowly miss a rule', async () => {
    await newKey('dora');
    const asUser = ['-s', 'plain.pub', '-U', '-I', 'dora', '-n', USER, 'dora.pub'];
    await refused(() => run('ssh-keygen', ...asUser), /does not sign ssh-certificate/);
    for (const [args, why] of [
      [FOR_USER.replace(USER, `${USER},admin`), /the name admin is not/],
      [FOR_USER.replace('+1d', '+25h'), /valid for 2 days/],
      [FOR_USER.replace('-V +1d ', ''), /lifetime is not known/],
      [FOR_USER.replace('127.0.0.1', '126.0.0.0/7'), /126.0.0.0\/7 is not in/],
      [`${FOR_USER} -O permit-port-forwarding`, /not allow the extension permit-port-forwarding/],
      [FOR_USER.replace(`-n ${USER} `, ''), /has no principal/],
      ['-n backup -V +10m -O force-command=sh', /forced command sh is not whoami/],
      ['-h -n *.example.com -V +90d', /is a wildcard/],
      ['-h -n web.example.org -V +90d', /web.example.org is not/],
    ] as const)
      await refused(() => issue('dora', args), why);
    assert.ok(!existsSync(at('dora-cert.pub')));
  });

  test('a key of the cluster logs in with its certificate, from a file or from the agent', async () => {
    await assert.rejects(toWeb(), /Permission denied/);
    await issue('certified', FOR_USER);
    assert.equal(await toWeb('-oCertificateFile=certified-cert.pub'), 'in\n');
    assert.equal(
      await toWeb('-oIdentitiesOnly=yes', '-icertified.pub', '-oCertificateFile=certified-cert.pub'),
      'in\n',
    );
    copyFileSync(at('certified-cert.pub'), at('offered'));
    assert.match(await run('ssh-add', '-L'), /^ecdsa-sha2-nistp256-cert-v01@openssh.com \S+ certified$/m);
    assert.equal(await toWeb(), 'in\n');
    copyFileSync(at('ann-cert.pub'), at('offered'));
    assert.doesNotMatch(await run('ssh-add', '-L'), /-cert-v01/);
    rmSync(at('offered'));
    assert.equal(daemons.at('alice').stderr().split('offered does not exist').length, 2);
  });

  test('ssh logs in to a server of asyncssh that a rule names, and to no other', {
    skip: lacksModule('asyncssh'),
  }, async () => {
    const server = spawn(PYTHON, ['-c', ASYNCSSH_SERVERS], { cwd: daemons.cwd });
    servers.push(server);
    const [forge = 0, other = 0] = JSON.parse(String(await once(server.stdout, 'data')));
    assert.equal(await ssh(forge, 'forge', 'git'), 'git\n');
    await refused(() => ssh(forge, 'forge', 'admin'), /the user admin is not git/);
    await refused(() => ssh(other, 'web.example.com', 'git'), /claimed server web.example.com is not forge/);
    const unbound = () => run(PYTHON, '-c', ASYNCSSH_CLIENT, String(forge), 'git');
    await refused(unbound, /the claimed server is not known/);
  });

  const clients = [
    [
      'Dropbear',
      lacks('dbclient'),
      () => run('dbclient', '-y', '-y', `-p${port}`, `${USER}@127.0.0.1`, 'echo in'),
    ],
    ['paramiko', lacksModule('paramiko'), () => run(PYTHON, '-c', PARAMIKO_CLIENT, String(port), USER)],
    ['asyncssh', lacksModule('asyncssh'), () => run(PYTHON, '-c', ASYNCSSH_CLIENT, String(port), USER)],
  ] as const;
  for (const [name, skip, login] of clients.slice(0, either(1, clients.length)))
    test(`the client of ${name} logs in where a rule allows it`, { skip }, async () => {
      copyFileSync(at('plain.pub'), at('authorized_keys'));
      assert.equal(await login(), 'in\n');
    });

  test('an Ed25519 key logs in, also with a certificate that it has issued itself', async () => {
    const kinds = ['ssh', 'ssh-certificate'] as const;
    await daemons.request('alice', 'keygen', { name: 'edwards', curve: 'Ed25519', kinds: [...kinds] });
    const [line = ''] = /^ssh-ed25519 \S+ edwards\n/m.exec(await run('ssh-add', '-L')) ?? [];
    for (const file of ['edwards.pub', 'authorized_keys']) writeFileSync(at(file), line);
    const own = ['-oIdentitiesOnly=yes', '-iedwards.pub'];
    assert.equal(await toWeb(...own), 'in\n');
    writeFileSync(at('authorized_keys'), `cert-authority ${line}`);
    await assert.rejects(toWeb(...own), /Permission denied/);
    await run('ssh-keygen', '-s', 'edwards.pub', '-U', '-I', 'own', '-n', USER, '-V', '+1h', 'edwards.pub');
    assert.equal(await toWeb(...own, '-oCertificateFile=edwards-cert.pub'), 'in\n');
  });

  test('the history contains the decoded fields, and the audit logs verify', async () => {
    await daemons.atRest();
    const { stdout } = await daemons.run('bob', 'history', '--csv');
    assert.match(stdout, /web\.example\.com/);
    assert.match(stdout, /forceCommand\W+whoami/);
    const logs = PARTIES.map((self) => join(daemons.stateOf(self), 'audit.log'));
    const verified = await daemons.run('bob', 'audit', 'verify', ...logs);
    assert.equal(verified.status, 0, verified.stdout + verified.stderr);
  });
});
