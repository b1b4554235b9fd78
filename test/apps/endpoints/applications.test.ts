// End-to-end tests in which AWS KMS clients and plain HTTPS clients sign with keys that are shared between
// two daemons.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { Agent, createServer, request } from 'node:https';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  DescribeKeyCommand,
  GetPublicKeyCommand,
  KMSClient,
  ListAliasesCommand,
  ListKeysCommand,
  ListResourceTagsCommand,
  SignCommand,
  type SignCommandInput,
  VerifyCommand,
} from '@aws-sdk/client-kms';
import { AwsKmsSigner } from '@cuonghx.gu-tech/ethers-aws-kms-signer';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import { Transaction } from 'ethers';
import { Webhook } from 'standardwebhooks';
import {
  hexToBytes,
  keccak256,
  parseTransaction,
  recoverTransactionAddress,
  serializeTransaction,
} from 'viem';
import type { CommandResult } from '#src/signer/api/schemas.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses, resultIn } from '../../support/daemons/daemon-processes.js';
import { TestAuthority } from '../../support/network/certs.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const SETTINGS = { presignatures: 0, approval: 'auto', approveAlso: ['digests', 'delete'] };
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let port: number;
let ca: Buffer;

before(async () => {
  const { cwd } = await makeFolder('applications', PARTIES, { multiplication: 'ot' });
  port = await freePort();
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    ...SETTINGS,
    api: self === 'alice' ? { address: `127.0.0.1:${port}` } : undefined,
  }));
  await daemons.startAll();
  ca = readFileSync(join(cwd, 'certs/rootCA.pem'));
  await daemons.request('alice', 'keygen', { name: 'service' });
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
});

async function setApprovalAtBob(approval: 'auto' | 'manual'): Promise<void> {
  daemons.configure('bob', approval === 'auto' ? SETTINGS : { presignatures: 0, approval });
  await daemons.call('bob', 'reload', {});
}

interface Secrets {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

const addClient = (name: string, key: string): Promise<Secrets> =>
  daemons.call('alice', 'add-client', { name, keys: [key], may: ['sign'] });

function kmsOf({ accessKeyId, secretAccessKey }: Secrets): KMSClient {
  return new KMSClient({
    region: 'eu-central-1',
    endpoint: `https://localhost:${port}`,
    credentials: { accessKeyId, secretAccessKey },
    maxAttempts: 1,
    requestHandler: { httpsAgent: new Agent({ ca }) },
  });
}

/** Sends an HTTPS request to alice, and returns the status and the parsed JSON body. */
async function call(
  method: string,
  path: string,
  { headers = {}, body }: { headers?: Record<string, string>; body?: string } = {},
): Promise<{ readonly status: number; readonly body: Record<string, unknown> }> {
  const options = { method, ca, host: 'localhost', port, path, headers, agent: false } as const;
  return await new Promise((resolve, reject) => {
    request(options, async (response) => {
      const text = (await response.toArray()).join('');
      resolve({ status: response.statusCode!, body: JSON.parse(text) });
    })
      .on('error', reject)
      .end(body);
  });
}

const bearer = ({ accessKeyId, secretAccessKey }: Secrets) => ({
  authorization: `Bearer ${accessKeyId}.${secretAccessKey}`,
});

const ECDSA = { SigningAlgorithm: 'ECDSA_SHA_256' } as const;

test('an AWS client can list its keys, sign and verify', async () => {
  const kms = kmsOf(await addClient('shop', 'service'));
  const KeyId = 'alias/service';
  const { PublicKey, KeySpec } = await kms.send(new GetPublicKeyCommand({ KeyId }));
  assert.equal(KeySpec, 'ECC_NIST_P256');
  const key = createPublicKey({ key: Buffer.from(PublicKey!), format: 'der', type: 'spki' });
  const params: SignCommandInput = { KeyId, Message: Buffer.from('pay 5 to bob'), ...ECDSA };
  const { Signature } = await kms.send(new SignCommand(params));
  assert.ok(verify('sha256', params.Message!, key, Signature!));
  assert.ok((await kms.send(new VerifyCommand({ ...params, Signature }))).SignatureValid);
  const other = { ...params, Message: Buffer.from('pay 6 to bob'), Signature };
  await assert.rejects(kms.send(new VerifyCommand(other)), { name: 'KMSInvalidSignatureException' });

  const { Keys: [{ KeyId: uuid, KeyArn } = {}, ...others] = [] } = await kms.send(new ListKeysCommand({}));
  assert.equal(others.length, 0);
  const { Aliases = [] } = await kms.send(new ListAliasesCommand({}));
  assert.deepEqual(
    Aliases.map(({ AliasName, TargetKeyId }) => [AliasName, TargetKeyId]),
    [[KeyId, uuid]],
  );
  for (const name of [uuid, KeyArn, Aliases[0]!.AliasArn]) {
    const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: name }));
    assert.equal(KeyMetadata?.Arn, KeyArn);
  }
  assert.deepEqual((await kms.send(new ListResourceTagsCommand({ KeyId: uuid }))).Tags, []);
});

test('an AWS client sees that a key is disabled or scheduled for deletion', async () => {
  await daemons.request('alice', 'keygen', { name: 'spare' });
  const kms = kmsOf(await addClient('auditor', 'spare'));
  const KeyId = 'alias/spare';
  const look = async () => (await kms.send(new DescribeKeyCommand({ KeyId }))).KeyMetadata!;
  assert.deepEqual([(await look()).Enabled, (await look()).KeyState], [true, 'Enabled']);
  for (const [command, state, name] of [
    ['disable', 'Disabled', 'DisabledException'],
    ['delete', 'PendingDeletion', 'KMSInvalidStateException'],
  ] as const) {
    resultIn(await daemons.run('alice', 'keys', command, 'spare', '--json'));
    const { Enabled, KeyState, DeletionDate } = await look();
    assert.deepEqual([Enabled, KeyState, DeletionDate instanceof Date], [false, state, command === 'delete']);
    const params = { KeyId, Message: Buffer.from('hello'), ...ECDSA };
    await assert.rejects(kms.send(new SignCommand(params)), { name });
  }
  const { stdout } = await daemons.run('alice', 'status');
  assert.match(stdout, /\nKey: +spare, .*; deleted on \d{4}-\d\d-\d\d\n/);
});

test('errors use the exception names that AWS clients expect', async () => {
  const secrets = await addClient('careful', 'service');
  const KeyId = 'alias/service';
  const sign = (fields: Partial<SignCommandInput>, { secretAccessKey } = secrets) =>
    kmsOf({ ...secrets, secretAccessKey }).send(
      new SignCommand({ KeyId, Message: Buffer.from('hello'), ...ECDSA, ...fields }),
    );
  const digest = { MessageType: 'DIGEST', Message: Buffer.alloc(32, 1) } as const;
  for (const [name, attempt] of [
    ['NotFoundException', () => sign({ KeyId: 'alias/treasury' })],
    ['ValidationException', () => sign({ ...digest, Message: Buffer.alloc(31) })],
    ['AccessDeniedException', () => sign(digest)],
    ['InvalidKeyUsageException', () => sign({ SigningAlgorithm: 'ECDSA_SHA_384' })],
    ['DryRunOperationException', () => sign({ DryRun: true })],
    ['InvalidSignatureException', () => sign({}, { ...secrets, secretAccessKey: 'x'.repeat(40) })],
  ] as const)
    await assert.rejects(attempt(), { name }, name);
  await daemons.call('alice', 'remove-client', { name: 'careful' });
  await assert.rejects(sign({}), { name: 'UnrecognizedClientException' });
  const stranger = { ...secrets, accessKeyId: 'MPCKAAAAAAAAAAAAAAAA' };
  const { status } = await call('POST', '/v1/sign', {
    headers: bearer(stranger),
  });
  assert.equal(status, 401);
});

test('rejects a signed request whose body was changed or whose time is off by more than five minutes', async () => {
  const credentials = await addClient('punctual', 'service');
  const signer = new SignatureV4({ credentials, region: 'x', service: 'kms', sha256: Sha256 });
  const body = JSON.stringify({ KeyId: 'alias/service' });
  const sent = async (minutes: number, changed = body) => {
    const signingDate = new Date(Date.now() + 60_000 * minutes);
    const headers = { host: `localhost:${port}`, 'x-amz-target': 'TrentService.DescribeKey' };
    const message = { method: 'POST', protocol: 'https:', hostname: 'localhost', path: '/', headers, body };
    const signed = await signer.sign(message, { signingDate });
    return await call('POST', '/', { headers: signed.headers, body: changed });
  };
  assert.equal((await sent(0)).status, 200);
  assert.equal((await sent(-4)).status, 200);
  for (const answer of [() => sent(-6), () => sent(6), () => sent(0, body.replace('service', 'servicf'))]) {
    const { status, body: error } = await answer();
    assert.deepEqual([status, error.__type], [400, 'InvalidSignatureException']);
  }
});

test('a client can sign the digest of a payment only after it has uploaded the payment for approvers', async () => {
  const secrets = await addClient('wallet', 'treasury');
  const payment = {
    chainId: 1,
    nonce: 0,
    gas: 21_000n,
    maxFeePerGas: 10n ** 10n,
    maxPriorityFeePerGas: 1n,
    value: 1n,
    to: `0x${'12'.repeat(20)}`,
    type: 'eip1559',
  } as const;
  const serialized = serializeTransaction(payment);
  const digest = keccak256(serialized);
  const params = {
    KeyId: 'alias/treasury',
    Message: hexToBytes(digest),
    MessageType: 'DIGEST',
    ...ECDSA,
  } as const;
  await assert.rejects(kmsOf(secrets).send(new SignCommand(params)), { name: 'AccessDeniedException' });
  const message = Buffer.from(hexToBytes(serialized)).toString('base64');
  const announced = await call('POST', '/v1/messages', {
    headers: bearer(secrets),
    body: JSON.stringify({ kind: 'ethereum', message }),
  });
  assert.deepEqual(announced, { status: 200, body: { digests: [digest.slice(2)] } });
  const { Signature } = await kmsOf(secrets).send(new SignCommand(params));
  const { r, s } = secp256k1.Signature.fromBytes(Signature!, 'der');
  const key = await call('GET', '/v1/keys/treasury', { headers: bearer(secrets) });
  const addresses = await Promise.all(
    [0, 1].map((yParity) => {
      const hex = (value: bigint) => `0x${value.toString(16).padStart(64, '0')}` as const;
      const signed = serializeTransaction(payment, { r: hex(r), s: hex(s), yParity });
      assert.equal(parseTransaction(signed).to, payment.to);
      return recoverTransactionAddress({ serializedTransaction: signed as never });
    }),
  );
  assert.ok(addresses.includes((key.body as unknown as CommandResult<'public-key'>).ethereum as never));
});

test('a wallet that only sends digests can sign a payment with a digest key', async () => {
  await daemons.request('alice', 'keygen', { name: 'digests', curve: 'secp256k1', kinds: ['digest'] });
  const secrets = await addClient('kms-wallet', 'digests');
  const signer = new AwsKmsSigner({ credentials: secrets, region: 'local', keyId: 'alias/digests' });
  // The signer creates its own AWS client. Replace it with one that calls the daemon.
  Object.assign(signer, { client: kmsOf(secrets) });
  const payment = {
    to: `0x${'12'.repeat(20)}`,
    chainId: 1,
    nonce: 0,
    gasLimit: 21_000n,
    gasPrice: 1n,
  } as const;
  const signed = Transaction.from(await signer.signTransaction({ ...payment, from: null }));
  assert.equal(signed.from?.toLowerCase(), await signer.getAddress());
});

test('a web service signs over HTTPS, and polls for a request that waits for approval', async () => {
  const secrets = await addClient('web', 'service');
  const headers = bearer(secrets);
  const message = Buffer.from('hello').toString('base64');
  const signed = await call('POST', '/v1/sign', { headers, body: JSON.stringify({ items: [{ message }] }) });
  assert.equal(signed.status, 200);
  const { publicKey } = (await call('GET', '/v1/keys/service', { headers })).body;
  assert.equal(signed.body.publicKey, publicKey);

  await setApprovalAtBob('manual');
  const params = { items: [{ message: btoa('later') }] };
  const waiting = await call('POST', '/v1/sign', { headers, body: JSON.stringify(params) });
  assert.equal(waiting.status, 202);
  const place = `/v1/requests/${waiting.body.request}`;
  assert.deepEqual(await call('GET', place, { headers }), waiting);
  await daemons.approve(['bob']);
  const { status, body } = await call('GET', `${place}?wait=30s`, { headers });
  assert.equal(status, 200);
  assert.deepEqual(await call('POST', '/v1/sign', { headers, body: JSON.stringify(params) }), {
    status,
    body,
  });
  await setApprovalAtBob('auto');
  // No field in the body can select a different command, or reach keys, permissions or message types that the
  // client does not have.
  for (const [path, params, expected] of [
    ['/v1/public-key', { do: 'add-client', name: 'own', keys: ['service'], may: ['sign'] }, 400],
    ['/v1/clients', {}, 403],
    ['/v1/terms', { kinds: ['text'] }, 403],
    ['/v1/sign', { key: 'treasury', items: [{ message }] }, 400],
    ['/v1/sign', { items: [{ message, kind: 'text' }] }, 403],
    ['/v1/sign', { items: 'all' }, 400],
    ['/v1/messages', { message, kind: { a: 1 } }, 400],
  ] as const) {
    const refused = await call('POST', path, { headers, body: JSON.stringify(params) });
    assert.equal(refused.status, expected, JSON.stringify([path, params, refused.body]));
  }
  for (const [path, params] of [
    ['/v1/public-key', {}],
    ['/v1/sign', { items: [{ message }] }],
    ['/v1/messages', { message }],
  ] as const) {
    const disguised = await call('POST', path, {
      headers,
      body: JSON.stringify({ ...params, do: 'refresh' }),
    });
    assert.deepEqual([disguised.status, disguised.body.code], [400, 'USAGE'], path);
    assert.match(String(disguised.body.message), /no field "do"/);
  }
  assert.deepEqual((await call('POST', '/v1/refresh', { headers, body: '{}' })).status, 403);
  assert.deepEqual((await call('GET', '/v1/keys')).status, 401);
  const { keys } = (await call('GET', '/v1/keys', { headers })).body as unknown as CommandResult<'keys'>;
  assert.deepEqual(
    keys.map(({ name }) => name),
    ['service'],
  );
});

test('a webhook receives the result of each durable request, even if the daemon is killed in between', async () => {
  const authority = await TestAuthority.create();
  writeFileSync(join(daemons.cwd, 'shop-ca.pem'), authority.cert);
  const posts: { readonly body: Buffer; readonly headers: Record<string, string> }[] = [];
  let status = 503;
  const receiver = createServer(await authority.issue([], { ips: ['127.0.0.1'] }), async (post, response) => {
    const body = Buffer.concat(await post.toArray());
    posts.push({ body, headers: { ...(post.headers as Record<string, string>), answer: `${status}` } });
    response.writeHead(status).end();
  });
  const receiverPort = await freePort();
  receiver.listen(receiverPort, '127.0.0.1');
  after(() => receiver.close());
  const url = `https://127.0.0.1:${receiverPort}/signed`;
  const flags = ['--keys=service', `--webhook=${url}`, '--webhook-ca=shop-ca.pem'];
  const { stdout } = await daemons.run('alice', 'clients', 'add', 'hooked', ...flags);
  const [accessKeyId = '', secretAccessKey = '', secret = ''] = stdout.match(/\S+$/gm) ?? [];
  const listed = (await daemons.run('alice', 'clients', 'list')).stdout;
  assert.ok(secret.startsWith('whsec_') && listed.includes(`; webhook ${url}`) && !listed.includes('whsec_'));

  const headers = bearer({ accessKeyId, secretAccessKey });
  const ask = async (path: string, params: object) =>
    (await call('POST', path, { headers, body: JSON.stringify(params) })).body;
  const sign = (text: string, more?: object) =>
    ask('/v1/sign', { items: [{ message: Buffer.from(text).toString('base64') }], ...more });
  assert.ok((await sign('does not last')).signatures);
  const signed = await sign('lasts', { detach: true, note: 'for Zoë' });
  await until(() => posts.length > 0, 'a first attempt');
  await setApprovalAtBob('manual');
  const waiting = await sign('waits', { detach: true });
  await daemons.kill('alice');
  status = 204;
  await daemons.start('alice');
  assert.equal((await call('DELETE', `/v1/requests/${waiting.request}`, { headers })).status, 200);

  const taken = () => posts.filter((post) => post.headers.answer === '204');
  await until(() => taken().length === 2, 'both ends');
  for (const [id, state] of [
    [signed.request, 'done'],
    [waiting.request, 'cancelled'],
  ]) {
    const post = taken().find((each) => each.headers['webhook-id'] === id)!;
    const fetched = await ask('/v1/request-state', { id });
    assert.equal(fetched.state, state);
    assert.deepEqual(new Webhook(secret).verify(post.body, post.headers), fetched);
  }
  assert.equal(new Set(posts.map((post) => post.headers['webhook-id'])).size, 2);
});
