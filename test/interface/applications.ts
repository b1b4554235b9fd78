/**
 * The part of the interface script that covers applications: the HTTPS API, the AWS KMS commands, and the
 * SDK.
 */
import 'reflect-metadata';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { recoverMessageAddress, recoverTransactionAddress, recoverTypedDataAddress } from 'viem';
import type { Daemons } from './daemons.js';
import type { Answer, Product } from './product.js';
import { askAlice, base64 } from './with-daemons.js';

interface Secrets {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export async function applications(daemons: Daemons): Promise<void> {
  const may = 'sign,refresh,status,requests,approve,reject';
  const shop = await daemons.run(`clients add shop --keys main,wallet --may ${may}`);
  const reader = await daemons.call({ do: 'add-client', name: 'reader', keys: ['main'], may: ['status'] });
  await daemons.run('clients list');
  await daemons.call({ do: 'clients' });
  await routes(daemons, shop, reader);
  await kms(daemons, shop);
  await library(daemons, shop);
  await daemons.run('clients remove shop');
  await daemons.call({ do: 'remove-client', name: 'reader' });
}

/**
 * Returns a function that calls the API as this client. It records each response in the transcript, and
 * returns the body.
 */
const callerOf =
  ({ product, ports }: Daemons, { accessKeyId, secretAccessKey }: Secrets) =>
  async (name: string, path: string, body?: object, more: object = {}): Promise<Answer> => {
    const headers = { authorization: `Bearer ${accessKeyId}.${secretAccessKey}`, ...more };
    const ca = product.read('certs/ca.pem');
    const ask = () => product.fetch(ports.api, path, { headers, body, ca });
    const follow = (id: string) => product.fetch(ports.api, `/v1/requests/${id}?wait=30s`, { headers, ca });
    let reply = await ask();
    // On a busy machine, any request can take long enough to get a 202 or a KMS timeout. After a 202, poll
    // the request instead of repeating the call, because repeating a finished refresh would start a second
    // one.
    while (!name.includes('waits') && (reply.status === 202 || reply.text.includes('DependencyTimeout')))
      reply = await (reply.status === 202 ? follow(JSON.parse(reply.text).request) : ask());
    return product.note(name, [{ type: reply.type, body: JSON.parse(reply.text) }], reply.status).body;
  };

async function routes(daemons: Daemons, shop: Secrets, reader: Secrets): Promise<void> {
  const { product, ports } = daemons;
  const call = (path: string, body?: object, what = '', client = shop) =>
    callerOf(daemons, client)(
      `https: ${body ? 'POST' : 'GET'} ${path.replace(/[0-9a-f]{64}/, 'ID')} ${what}`.trim(),
      path,
      body,
    );
  const signing = (message: string) => ({ key: 'main', items: [{ message: base64(message) }] });

  const { status, text } = await product.fetch(ports.api, '/v1/openapi.json', {
    ca: product.read('certs/ca.pem'),
  });
  const operations = Object.entries<Answer>(JSON.parse(text).paths).flatMap(([path, methods]) =>
    Object.entries<Answer>(methods).map(([method, { operationId }]) => [
      `${method} ${path}`,
      { operationId },
    ]),
  );
  product.note('https: GET /v1/openapi.json', [Object.fromEntries(operations)], status);
  await call('/v1/keys');
  await call('/v1/keys/wallet?path=0/5');
  await call('/v1/keys/authority');
  await call('/v1/public-key', { key: 'main' });
  await daemons.settled(call('/v1/sign', signing('hello')));
  daemons.noteHookInput('sign for a client');
  await daemons.settled(call('/v1/sign', signing('no'), 'that bob rejects'));
  await call('/v1/sign', { key: 'main' }, 'without items');
  await call('/v1/sign', signing('hello'), 'without the right', reader);
  await call('/v1/keys', undefined, 'with a wrong secret', { ...shop, secretAccessKey: 'wrong' });
  await call('/v1/clients', {});
  await call('/v1/other');
  await call(`/v1/requests/${'0'.repeat(64)}`, undefined, 'that is unknown');
  const { request } = await call('/v1/sign', signing('slow'), 'that waits');
  await call(`/v1/requests/${request}`, undefined, 'that waits');
  product.write('go', '');
  await daemons.settled(call(`/v1/requests/${request}?wait=30s`));
  await daemons.settled(call('/v1/refresh', { key: 'wallet' }));
  await daemons.deciding(askAlice(daemons, 'approved by a client'), async (id) => {
    await call('/v1/requests', {});
    await call('/v1/approve', { id });
  });
  await daemons.deciding(askAlice(daemons, 'rejected by a client'), (id) => call('/v1/reject', { id }));
  await call('/v1/status', {});
  await call('/v1/messages', { key: 'main', message: base64('announced') });
}

async function kms(daemons: Daemons, shop: Secrets): Promise<void> {
  const call = (command: string, body: object, what = '') =>
    daemons.settled(
      callerOf(daemons, shop)(`kms: ${command} ${what}`.trim(), '/', body, {
        'x-amz-target': `TrentService.${command}`,
      }),
    );
  const KeyId = 'alias/main';
  for (const command of ['ListKeys', 'ListAliases']) await call(command, {});
  for (const command of ['DescribeKey', 'GetPublicKey', 'ListResourceTags']) await call(command, { KeyId });
  const raw = { KeyId, Message: base64('by KMS'), SigningAlgorithm: 'ECDSA_SHA_256' };
  const { Signature } = await call('Sign', raw);
  await call('Verify', { ...raw, Signature });
  await call('Verify', { ...raw, Signature, Message: base64('other') }, 'another message');
  const Message = createHash('sha256').update('announced').digest('base64');
  await call('Sign', { ...raw, Message, MessageType: 'DIGEST' }, 'a digest');
  await call('Sign', { ...raw, DryRun: true }, 'as a dry run');
  await call('Sign', { ...raw, Message: base64('no') }, 'what bob rejects');
  await call('Sign', { ...raw, SigningAlgorithm: 'ECDSA_SHA_384' }, 'by another algorithm');
  await call('Sign', { KeyId }, 'nothing');
  await call('DescribeKey', { KeyId: 'alias/authority' }, 'of another client');
  await call('Encrypt', { KeyId });
}

/**
 * Imports each entry of the package's `exports`, as an application that has installed the SDK would. Records
 * what each entry exports.
 */
async function importAll(product: Product): Promise<Answer> {
  const { checkout, manifest } = product;
  const all = {};
  for (const [path, { types }] of Object.entries<Answer>(manifest.exports)) {
    if (path.endsWith('.json')) continue;
    const name = `ecdsa-mpc${path.slice(1)}`;
    const module = await product.load(name);
    const exported = Object.entries<Answer>(module).map(([each, value]) => {
      const members = Object.getOwnPropertyNames(value.prototype ?? {}).map((member) => [member, true]);
      return [each, { is: typeof value, members: Object.fromEntries(members) }];
    });
    product.note(`package: ${name}`, [
      { hasTypes: existsSync(join(checkout, types)), exports: Object.fromEntries(exported) },
    ]);
    Object.assign(all, module);
  }
  return all;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

async function library(daemons: Daemons, { accessKeyId, secretAccessKey }: Secrets): Promise<void> {
  const { product, ports } = daemons;
  const { connect, MpcError, accountOf, KeySigner, signPsbt, certificateKeysOf } = await importAll(product);
  const note = async (name: string, call: () => Promise<unknown>): Promise<void> => {
    const line = await call().then(
      (returns) => ({ returns }),
      (error) => ({
        isMpcError: error instanceof MpcError,
        name: error.name,
        code: error.code,
        message: error.message,
        culprits: error.culprits,
      }),
    );
    await daemons.settled(Promise.resolve(product.note(`package: ${name}`, [line])));
  };
  const keyFacts = ({ id, path, curve, publicKey, point, ethereumAddress }: Answer) => ({
    id,
    path,
    curve,
    publicKey,
    point: hex(point),
    ethereumAddress,
  });
  const signatureFacts = ({ r, s, recovery, der, compact, ethereum }: Answer) => ({
    r: typeof r,
    s: typeof s,
    recovery,
    der: hex(der),
    compact: hex(compact),
    ethereum: hex(ethereum),
  });

  const socket = { socket: join(product.folder, 'state/alice/control.sock') };
  const https = {
    url: `https://localhost:${ports.api}`,
    accessKeyId,
    secretAccessKey,
    ca: product.read('certs/ca.pem'),
  };
  for (const [endpoint, address] of Object.entries({ socket, https })) {
    const service = await connect(address);
    const [main, wallet] = [await service.key('main'), await service.key('wallet')];
    await note(`key, by ${endpoint}`, async () => keyFacts(main));
    await note(`derive, by ${endpoint}`, async () => keyFacts(await wallet.derive('0/5')));
    await note(`sign, by ${endpoint}`, async () =>
      signatureFacts(await main.sign({ message: `by ${endpoint}` })),
    );
    const messages = [{ kind: 'bytes', message: Uint8Array.of(1) }, { message: 'two' }];
    await note(`signAll, by ${endpoint}`, async () => (await main.signAll(messages)).map(signatureFacts));
    await note(`sign what bob rejects, by ${endpoint}`, () =>
      main.signAll([{ message: 'no' }, { message: endpoint }]),
    );
    await note(`an unknown key, by ${endpoint}`, () => service.key('other'));
  }
  await note('no daemon', async () => (await connect({ socket: join(product.folder, 'none.sock') })).key());

  const service = await connect(socket);
  const wallet = await service.key('wallet');
  const payment = {
    chainId: 1,
    nonce: 0,
    maxFeePerGas: 2n,
    maxPriorityFeePerGas: 1n,
    to: `0x${'35'.repeat(20)}`,
    value: 5n,
  };
  const typed = {
    domain: { name: 'Shop', chainId: 1 },
    types: { Order: [{ name: 'count', type: 'uint256' }] },
    primaryType: 'Order',
    message: { count: 1n },
  } as const;
  const signersOf = async (transaction: Answer, message: Answer, data: Answer) => [
    await recoverTransactionAddress({ serializedTransaction: transaction }),
    await recoverMessageAddress({ message: 'hello', signature: message }),
    await recoverTypedDataAddress({ ...typed, signature: data }),
  ];
  await note('viem', async () => {
    const account = accountOf(wallet);
    const transaction = await account.signTransaction({ ...payment, type: 'eip1559', gas: 21_000n });
    const signers = await signersOf(
      transaction,
      await account.signMessage({ message: 'hello' }),
      await account.signTypedData(typed),
    );
    return { address: account.address, type: account.type, signers };
  });
  daemons.noteHookInput('sign typed data');
  await note('ethers', async () => {
    const signer = new KeySigner(wallet).connect(null);
    const transaction = await signer.signTransaction({ ...payment, type: 2, gasLimit: 21_000n });
    const signers = await signersOf(
      transaction,
      await signer.signMessage('hello'),
      await signer.signTypedData(typed.domain, typed.types, typed.message),
    );
    return { address: await signer.getAddress(), signers };
  });
  await note('bitcoinjs', async () => {
    const pubkey = Uint8Array.of(2 + (wallet.point[64] & 1), ...wallet.point.subarray(1, 33));
    const script = payments.p2wpkh({ pubkey }).output!;
    const previous = new Transaction();
    previous.addInput(new Uint8Array(32).fill(1), 0);
    previous.addOutput(script, 100_000n);
    const psbt = new Psbt()
      .addInput({ hash: previous.getId(), index: 0, nonWitnessUtxo: previous.toBuffer() })
      .addOutput({ script, value: 99_000n });
    await signPsbt(psbt, wallet);
    return psbt.finalizeAllInputs().extractTransaction().getId();
  });
  daemons.noteHookInput('sign a PSBT');
  const authority = await service.key('authority');
  await note('x509', async () => {
    const { keys, crypto } = await certificateKeysOf(authority);
    const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' };
    const request = await Pkcs10CertificateRequestGenerator.create(
      { name: 'CN=www.example', keys, signingAlgorithm },
      crypto,
    );
    return { subject: request.subject, isValid: await request.verify(crypto) };
  });
  daemons.noteHookInput('sign a certificate request');
}
