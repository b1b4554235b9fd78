// Runs the commands of docs/integrations/acme.md with step-ca and lego. The CA is called localhost, all ports
// are free ones on loopback, and step-ca asks the test's own DNS server. The first Go build takes minutes.
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { freePort } from '../signer/network/node.js';
import { lacks } from '../support/input/content.js';
import { assertShows } from '../support/programs/guide.js';
import { commandsIn, follow, outputIn, startRecipe } from '../support/programs/recipe.js';
import { REPOSITORY } from '../support/repository.js';
import { TORTURE } from '../support/torture.js';
import { until } from '../support/until.js';

const PROGRAMS = ['go', 'lego', 'openssl', 'curl'];
const SHOP = '.lego/certificates/shop.apps.example.com.crt';
const WITH_APPROVERS = {
  name: 'bank',
  operation: 'sign',
  kind: 'certificate',
  names: 'bank.example.com',
  approvals: 2,
};

/** Starts a DNS server that gives every name the address 127.0.0.1, and returns its port. */
async function startResolver(context: TestContext): Promise<number> {
  const socket = createSocket('udp4', (query, { port, address }) => {
    // The question follows a header of 12 bytes: a name that ends with a zero, a type and a class.
    const question = query.subarray(12, query.indexOf(0, 12) + 5);
    const isForIpv4 = question.readUInt16BE(question.length - 4) === 1;
    const flagsAndCounts = Buffer.of(0x85, 0x80, 0, 1, 0, Number(isForIpv4), 0, 0, 0, 0);
    const answer = isForIpv4 ? Buffer.of(0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1) : Buffer.of();
    socket.send(Buffer.concat([query.subarray(0, 2), flagsAndCounts, question, answer]), port, address);
  });
  context.after(() => void socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return socket.address().port;
}

test('the guide docs/integrations/acme.md works', {
  skip: TORTURE ? (PROGRAMS.map(lacks).find(Boolean) ?? false) : 'only in the long form',
}, async (context) => {
  const [acmePort, crlPort, challengePort] = [await freePort(), await freePort(), await freePort()];
  const flags = `-resolver 127.0.0.1:${await startResolver(context)} -insecure-http-port ${challengePort}`;
  const adapt = (text: string): string =>
    text
      .replace(/:\d+\/acme/, `:${acmePort}/acme`)
      .replace('--http', `--http --http.port 127.0.0.1:${challengePort}`)
      .replace('step-ca-mpc ca.json', `step-ca-mpc ${flags} ca.json`)
      .replaceAll('ca.example.com', 'localhost');
  const { daemons, shell, blocks, next, approve } = await startRecipe(context, 'acme', adapt, [
    WITH_APPROVERS,
  ]);
  const { cwd } = daemons;
  const read = (name: string): string => readFileSync(join(cwd, name), 'utf8');
  const isIssued = (name: string): boolean => existsSync(join(cwd, `.lego/certificates/${name}.crt`));
  const verify = (file: string): Promise<string> =>
    shell.type(`curl -sSf http://127.0.0.1:${crlPort}/crl | openssl crl -inform DER -out acme.crl
      openssl verify -purpose sslserver -crl_check -CRLfile acme.crl -CAfile root.pem -untrusted acme.pem ${file}`);

  cpSync(join(REPOSITORY, 'examples/step-ca'), cwd, { recursive: true });
  const config = adapt(read('ca.json'))
    .replaceAll('":900', '"127.0.0.1:900')
    .replace(/:9001\b/g, `:${acmePort}`)
    .replace(/:9002\b/g, `:${crlPort}`);
  writeFileSync(join(cwd, 'ca.json'), config);
  await shell.run(`export NO_PROXY='*' no_proxy='*' STEPPATH=$PWD/.step
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=Root -keyout root.key -out root.pem`);

  // The build may take longer than the shell waits for a command.
  const [build = '', ...csr] = next('go build').split('\n');
  await promisify(exec)(commandsIn(build), { cwd, env: { ...process.env, CGO_ENABLED: '0' } });
  // Approve only after the daemon has answered with status 202.
  await Promise.all([follow(shell, csr.join('\n')), shell.prints(/Waiting for request/).then(approve)]);
  await follow(shell, next('openssl x509'));
  const server = next('Serving');

  /** Starts step-ca in the background. */
  const serve = async (): Promise<void> => {
    await shell.run(`: >ca.log; ${commandsIn(server)} >>ca.log 2>&1 &`);
    await until(async () => {
      assert.equal(await shell.type('kill -0 $!'), '', read('ca.log'));
      return read('ca.log').includes('Serving HTTPS');
    }, 'step-ca serves');
    assertShows(read('ca.log'), outputIn(server));
  };

  await context.test('step-ca does not start with wrong settings', async () => {
    writeFileSync(join(cwd, 'root.json'), config.replace('acme.pem', 'root.pem'));
    writeFileSync(join(cwd, 'name.json'), config.replaceAll('"localhost"', '"other.example.com"'));
    for (const [command, refusal] of [
      ['ECDSA_MPC_CA_FILE=root.pem ./step-ca-mpc ca.json', /unknown authority/],
      ['ECDSA_MPC_SECRET=a.b ./step-ca-mpc ca.json', /FORBIDDEN/],
      [`ECDSA_MPC_URL=http://127.0.0.1:${crlPort} ./step-ca-mpc ca.json`, /HTTPS address/],
      ['./step-ca-mpc root.json', /root.pem is not a certificate of the key acme/],
      ['./step-ca-mpc name.json', /REJECTED/],
    ] as const)
      assert.match(await shell.type(command), refusal);
  });

  await serve();
  await follow(shell, next('shop.apps'));

  await context.test('lego renews and revokes its certificate', async () => {
    const serialOf = (file: string): string => new X509Certificate(read(file)).serialNumber;
    const lego = 'lego $ACME --domains shop.apps.example.com';
    await shell.run(`cp ${SHOP} first.pem; ${lego} renew --days 10; cmp ${SHOP} first.pem`);
    await shell.run(`${lego} renew --days 31 --no-random-sleep; cp ${SHOP} second.pem`);
    assert.notEqual(serialOf('second.pem'), serialOf('first.pem'));
    assert.equal(await verify('second.pem'), 'second.pem: OK');
    await shell.run(`${lego} revoke`);
    assert.match(await verify('second.pem'), /certificate revoked/);
    assert.equal(await verify('first.pem'), 'first.pem: OK');
  });

  await context.test('a name outside the rules gets no certificate, even beside an allowed one', async () => {
    const denied = next('mail.example.com');
    assertShows(await shell.type(commandsIn(denied)), outputIn(denied));
    await follow(shell, next('history'));
    await shell.type('lego $ACME --domains web.apps.example.com --domains vpn.example.com run');
    assert.match(read('ca.log'), /REJECTED.*vpn\.example\.com/);
    assert.deepEqual(['mail.example.com', 'web.apps.example.com'].filter(isIssued), []);
    assert.deepEqual(blocks, []);
  });

  await context.test('a certificate that needs approvers fails, and leaves no open request', async () => {
    await daemons.atRest();
    await shell.type('lego $ACME --domains bank.example.com run');
    assert.match(read('ca.log'), /TIMEOUT|expired|deadline exceeded/);
    await daemons.atRest();
    assert.ok(!isIssued('bank.example.com'));
  });

  await context.test('a longer lifetime in the settings of step-ca is denied', async () => {
    await shell.run('kill $!; wait $!');
    writeFileSync(join(cwd, 'ca.json'), config.replaceAll('720h', '2160h'));
    await serve();
    await shell.type('lego $ACME --domains long.apps.example.com run');
    assert.match(read('ca.log'), /REJECTED.*is valid for \d+ days/);
    assert.ok(!isIssued('long.apps.example.com'));
  });
});
