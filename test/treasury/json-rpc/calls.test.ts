// Tests the Ethereum JSON-RPC endpoint: authentication, the JSON-RPC envelope, accounts, signing methods, and
// calls to the node.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import {
  getBytes,
  hexlify,
  Transaction,
  toQuantity,
  toUtf8Bytes,
  verifyMessage,
  verifyTypedData,
  Wallet,
} from 'ethers';
import { FORWARDED_METHODS, OWN_METHODS } from '#src/apps/endpoints/http/ethereum/methods.js';
import { parseTransactionParams } from '#src/apps/endpoints/http/ethereum/parameters.js';
import type { MpcError } from '#src/core/errors.js';
import { unsignedTransaction } from '#src/policy/content/ethereum/unsigned.js';
import { loadSettings } from '#src/signer/config/settings.js';
import { secretText } from '#src/signer/service/clients/clients.js';
import { feesOf } from '#src/treasury/ethereum/fill.js';
import { HttpNode, MAX_ANSWER_BYTES, NODE_TIMEOUT_MILLIS } from '#src/treasury/nodes/node.js';
import { TestClock } from '../../support/daemons/clock.js';
import { nobody } from '../../support/daemons/daemons.js';
import { APPROVED } from '../../support/daemons/durable.js';
import { BARE_CHAIN, CHAIN, JsonRpcEndpoint, PAYEE, REJECTED } from '../../support/daemons/json-rpc.js';
import { API_KEY } from '../../support/network/chain-node.js';
import { REPOSITORY } from '../../support/repository.js';
import { until } from '../../support/until.js';

const endpoint = await JsonRpcEndpoint.open();
const { node, pair } = endpoint;
const addressAt = async (path?: string) =>
  (await pair.run('public-key', { key: 'treasury', path }, nobody())).ethereum!;
const from = await addressAt();
const add = (name: string, more: object) =>
  pair.alice.clients.add({ name, keys: ['treasury'], may: ['sign'], ...more });
const CHAIN_ID = '{"jsonrpc":"2.0","id":1,"method":"eth_chainId"}';

beforeEach(() => {
  endpoint.decision = APPROVED;
  node.instead = undefined;
  node.calls.length = 0;
});

test('a client authenticates with Bearer or Basic, and only over TLS', async () => {
  const [id, secret] = [endpoint.client.accessKeyId, secretText(endpoint.client.secret!)];
  const other = add('other', {});
  const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`;
  const statusOf = async (authorization: string) =>
    (await endpoint.post(CHAIN_ID, { headers: { authorization } })).status;
  for (const good of [`Bearer ${secret}`, `bearer ${id}.${secret}`])
    assert.equal(await statusOf(good), 200, good);
  for (const good of [`tools:${secret}`, `:${secret}`, `${id}:${secret}`, `x:${id}.${secret}`, `${secret}:`])
    assert.equal(await statusOf(basic(good)), 200, good);
  const wrong = secret.replace(/^./, (first) => (first === 'A' ? 'B' : 'A'));
  for (const bad of [
    '',
    'Bearer ',
    `Bearer ${id}`,
    `Bearer ${wrong}`,
    `Bearer ${secret}!`,
    basic(':'),
    basic('tools:'),
  ])
    assert.equal(await statusOf(bad), 401, bad);
  assert.equal(await statusOf(`Bearer ${other.accessKeyId}.${secret}`), 401);
  pair.alice.clients.remove('other');
  assert.equal(await statusOf(`Bearer ${secretText(other.secret!)}`), 401);
  await endpoint.serve(false);
  const headers = { authorization: `Bearer ${secret}` };
  const plain = await fetch(`http://127.0.0.1:${endpoint.port}/v1/ethereum/1`, {
    method: 'POST',
    headers,
    body: CHAIN_ID,
  });
  await endpoint.serve();
  assert.equal(plain.status, 401);
  assert.ok(!endpoint.logged.join().includes(secret));
});

test("a response echoes the call's id verbatim, and a batch gets one response for each call with an id", async () => {
  for (const id of ['0', '"a,\\"}"', 'null', '18446744073709551615', '1.50', '{"a":[1]}', 'true'])
    assert.equal(
      (await endpoint.post(CHAIN_ID.replace('1', id))).text,
      `{"jsonrpc":"2.0","id":${id},"result":"0x1"}`,
    );
  const notification = JSON.stringify({
    jsonrpc: '2.0',
    method: 'eth_sendTransaction',
    params: [{ from, to: PAYEE }],
  });
  const { text } = await endpoint.post(
    `\ufeff[${CHAIN_ID}, 7, ${notification},\r\n{"jsonrpc":"2.0","id":"b","method":"x"}]`,
  );
  assert.deepEqual(
    JSON.parse(text).map(({ id, result, error }: never) => [id, result ?? (error as { code: number }).code]),
    [
      [1, '0x1'],
      [null, -32600],
      ['b', -32601],
    ],
  );
  assert.deepEqual(await endpoint.post(notification), { status: 204, text: '' });
  assert.deepEqual(node.calls, []);
  const batchOf = (count: number) => `[${Array(count).fill(CHAIN_ID)}]`;
  assert.equal(JSON.parse((await endpoint.post(batchOf(100))).text).length, 100);
  for (const [body, code] of [
    ['', -32700],
    ['{', -32700],
    ['[]', -32600],
    [batchOf(101), -32600],
    [CHAIN_ID.replace('2.0', '1.0'), -32600],
    [CHAIN_ID.replace('}', ',"method":"eth_sign"}'), -32600],
    [CHAIN_ID.replace('}', ',"param":[]}'), -32600],
    [CHAIN_ID.replace('}', ',"params":{}}'), -32602],
  ] as const)
    assert.equal(JSON.parse((await endpoint.post(body)).text).error.code, code, body);
  assert.equal((await endpoint.post(' '.repeat(1_500_001))).status, 413);
});

test('wallet_switchEthereumChain accepts only the chain of the URL, and its error names that chain', async () => {
  const method = 'wallet_switchEthereumChain';
  assert.equal(await endpoint.result(method, [{ chainId: '0xa' }], { at: '10' }), null);
  const errorOf = async (...params: readonly unknown[]) =>
    JSON.parse((await endpoint.post(JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }))).text).error;
  assert.match((await errorOf({ chainId: '0xa' })).message, /this URL is for chain \d+, not for chain 10/);
  assert.equal((await errorOf()).code, -32602);
});

test('rejects a URL without a valid chain id, and parameters that would have no effect', async () => {
  for (const at of ['10', '0xa', '10/', '10?wait=5'])
    assert.equal(await endpoint.result('eth_chainId', [], { at }), '0xa');
  assert.equal(await endpoint.result('net_version', [], { at: '10' }), '10');
  for (const at of [
    '0',
    'mainnet',
    '1e3',
    '9007199254740993',
    '1?paths=0',
    '1?wait=soon',
    '1?wait=1s&wait=2s',
  ])
    assert.equal((await endpoint.post(CHAIN_ID, { at })).status, 400, at);
  assert.equal((await endpoint.post(CHAIN_ID, { headers: { 'idempotency-key': 'a' } })).status, 400);
});

test("lists the client's Ethereum keys as accounts, at the paths from the URL or from its permissions", async () => {
  const accounts = (at: string, client = endpoint.client) =>
    endpoint.call('eth_accounts', [], { at, client });
  assert.deepEqual((await accounts('1')).result, [from]);
  assert.deepEqual((await accounts('1?key=treasury&path=0/5,m')).result, [await addressAt('0/5'), from]);
  for (const at of ['1?key=unknown', '1?path=0h', `1?path=${Array.from({ length: 51 }, (_, n) => `${n}/*`)}`])
    assert.equal((await accounts(at)).error?.code, -32602, at);
  const shop = add('shop', { path: ['7/*'] });
  const listed = (await accounts('1', shop)).result!;
  assert.deepEqual([listed.length, listed[19]], [20, await addressAt('7/19')]);
  assert.deepEqual((await accounts('1?path=7/500', shop)).result, [await addressAt('7/500')]);
  assert.equal((await accounts('1?path=0/5', shop)).error?.code, 4100);
  assert.equal((await endpoint.call('personal_sign', ['hello', from], { client: shop })).error?.code, 4100);
  assert.equal(
    verifyMessage('hello', await endpoint.result('personal_sign', ['hello', listed[3]], { client: shop })),
    listed[3],
  );
});

test('a client can sign only its own message types, and can use the node only if it signs for Ethereum', async () => {
  const texts = add('texts', { kinds: ['ethereum-message'] });
  const { error } = await endpoint.call('eth_sendTransaction', [{ from, to: PAYEE }], { client: texts });
  assert.match(
    `${error?.code} ${error?.message}`,
    /^4100 the client texts may not sign the message type ethereum with 0x/,
  );
  for (const client of [add('watcher', { may: ['status'] }), add('files', { keys: [pair.key] })])
    for (const method of ['eth_accounts', 'eth_blockNumber'])
      assert.equal((await endpoint.call(method, [], { client })).error?.code, 4100);
  assert.deepEqual(node.calls, []);
});

test('signs messages as wallets do, and never as raw digests', async () => {
  const hex = hexlify(toUtf8Bytes('good morning'));
  for (const [method, ...params] of [
    ['personal_sign', hex, from],
    ['personal_sign', 'good morning', from.toLowerCase(), ''],
    ['personal_sign', from, hex],
    ['eth_sign', from, hex],
  ])
    assert.equal(verifyMessage('good morning', await endpoint.result(method!, params)), from);
  const { error } = await endpoint.call('eth_sign', [from, `0x${'ab'.repeat(32)}`]);
  assert.deepEqual([error?.code, error?.data?.code], [-32003, 'CONTENT']);
  for (const params of [['0x123', from], [hex], [hex, from, 'password'], ['\ud800', from]])
    assert.equal((await endpoint.call('personal_sign', params)).error?.code, -32602);
});

test('a rejection has the code 4001, and includes its reason and request id', async () => {
  endpoint.decision = REJECTED;
  const { error } = await endpoint.call('personal_sign', ['good night', from]);
  assert.deepEqual([error?.code, error?.data?.code], [4001, 'REJECTED']);
  assert.match(error!.message, /not this month/);
  assert.equal((await pair.stateOf(error!.data!.request!)).client, 'tools');
});

test('typed data may be an object or a string, loses no digits, and must be for the chain of the URL', async () => {
  const types = { Vote: [{ name: 'weight', type: 'uint256' }] };
  const data = (chainId: unknown) => ({
    types,
    primaryType: 'Vote',
    domain: { name: 'Club', chainId },
    message: { weight: 7 },
  });
  for (const given of [data(1), JSON.stringify(data('1')), data(undefined)]) {
    const { domain } = typeof given === 'string' ? data(1) : given;
    const signature = await endpoint.result('eth_signTypedData_v4', [from, given]);
    assert.equal(verifyTypedData(JSON.parse(JSON.stringify(domain)), types, { weight: 7 }, signature), from);
  }
  for (const chainId of [10, '10', '0xa', 0])
    assert.match(
      (await endpoint.call('eth_signTypedData_v4', [from, data(chainId)])).error!.message,
      /this URL is for chain 1/,
    );
  const marked = await endpoint.call('eth_signTypedData_v4', [from, `\ufeff${JSON.stringify(data(10))}`]);
  assert.equal(marked.error?.code, -32602);
  const call = JSON.stringify({
    jsonrpc: '2.0',
    id: 1,
    method: 'eth_signTypedData_v4',
    params: [from, data(1)],
  });
  const { text } = await endpoint.post(call.replace('"weight":7', '"weight":9007199254740993'));
  assert.match(JSON.parse(text).error.message, /9007199254740993/);
});

test('eth_signTypedData keeps every digit of the unquoted long integers that web3.py sends', async () => {
  const types = {
    Vote: [
      { name: 'text', type: 'string' },
      { name: 'weight', type: 'int256' },
    ],
  };
  const [domain, text] = [{ name: 'Club', chainId: 1 }, 'a " 90071992547409930 \\'];
  const data = { types, primaryType: 'Vote', domain, message: { text, weight: 7 } };
  const call = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'eth_signTypedData', params: [from, data] });
  const sign = async (weight: bigint | string) =>
    JSON.parse((await endpoint.post(call.replace('"weight":7', `"weight": ${weight}`))).text);
  for (const weight of [7n, 2n ** 255n - 1n, -(2n ** 53n) - 1n])
    assert.equal(verifyTypedData(domain, types, { text, weight }, (await sign(weight)).result), from);
  assert.equal((await sign('0.12345678901234567')).error.code, -32003);
  // MetaMask uses this method name for an older format, which is not supported.
  assert.match((await endpoint.call('eth_signTypedData', [types.Vote, from])).error!.message, /EIP-712/);
});

test('with signed=object, eth_signTransaction returns raw and tx', async () => {
  const accessList = [{ address: PAYEE, storageKeys: [`0x${'01'.repeat(32)}`] }];
  const shared = { from, chainId: '0xa', to: PAYEE, input: '0x', value: '0x0', nonce: '0x0', gas: '0xc350' };
  for (const fields of [
    { type: '0x0', gasPrice: '0x9' },
    { type: '0x1', gasPrice: '0x9', accessList },
    {
      type: '0x2',
      maxFeePerGas: '0x9',
      maxPriorityFeePerGas: '0x0',
      accessList: [],
      to: null,
      input: '0x60016000f3',
    },
  ]) {
    const given = { ...shared, ...fields };
    const { raw, tx } = Object(
      await endpoint.result('eth_signTransaction', [given], { at: `${BARE_CHAIN}?signed=object` }),
    );
    const { hash, signature } = Transaction.from(raw);
    const { r, s, networkV, yParity } = signature!;
    const v = toQuantity(networkV ?? yParity);
    const parity = networkV === null ? { v, yParity: v } : { v };
    assert.deepEqual(tx, { ...given, ...parity, r: toQuantity(r), s: toQuantity(s), hash });
  }
  for (const query of ['signed=geth', 'signed=hex&signed=object'])
    assert.match((await endpoint.post(CHAIN_ID, { at: `1?${query}` })).text, /signed cannot be/);
});

test('without a node, signs a complete transaction, and other calls get an error that says how to add one', async () => {
  const way = { at: String(BARE_CHAIN) };
  const whole = { from, to: PAYEE, value: '0x5', nonce: '0x3', gas: '0x5208', gasPrice: '0x9' };
  const signed = Transaction.from(await endpoint.result('eth_signTransaction', [whole], way));
  assert.deepEqual(
    [signed.from, signed.chainId, signed.type, signed.nonce, signed.value],
    [from, 10n, 0, 3, 5n],
  );
  for (const field of ['nonce', 'gas', 'gasPrice'])
    assert.match(
      (await endpoint.call('eth_signTransaction', [{ ...whole, [field]: null }], way)).error!.message,
      /has no node.*nodes/,
    );
  for (const method of ['eth_sendTransaction', 'eth_blockNumber'])
    assert.match((await endpoint.call(method, [whole], way)).error!.message, /needs a node.*nodes add/);
});

test('each transaction type is serialised to the same bytes as by ethers', async () => {
  const accessList = [{ address: PAYEE, storageKeys: [`0x${'01'.repeat(32)}`] }];
  const delegation = await Wallet.createRandom().authorize({ address: PAYEE, chainId: 1, nonce: 4 });
  const { r, s, yParity } = delegation.signature;
  const authorizationList = [{ chainId: '0x1', address: PAYEE, nonce: '0x4', yParity: `0x${yParity}`, r, s }];
  const [one, two] = [{ gasPrice: 9 }, { maxFeePerGas: 9, maxPriorityFeePerGas: 0 }];
  for (const [sent, meant] of [
    [
      { ...one, accessList: [] },
      { ...one, type: 0 },
    ],
    [
      { ...one, type: '0x01' },
      { ...one, type: 1 },
    ],
    [
      { ...one, accessList },
      { ...one, type: 1, accessList },
    ],
    [
      { ...two, accessList, data: '0xAB', gasLimit: 30_000 },
      { ...two, type: 2, accessList },
    ],
    [
      { ...two, to: null, blobVersionedHashes: null },
      { ...two, type: 2, to: null },
    ],
    [
      { ...two, authorizationList },
      { ...two, type: 4, authorizationList: [delegation] },
    ],
  ] as [object, object][]) {
    const { order } = parseTransactionParams(
      [JSON.stringify({ from, to: PAYEE, input: '0xab', gas: '0x7530', ...sent })],
      1,
    );
    const bytes = await unsignedTransaction({
      ...order,
      nonce: 2n,
      gas: order.gas!,
      fees: await feesOf(order, undefined),
    });
    const expected = Transaction.from({
      to: PAYEE,
      data: '0xab',
      gasLimit: 30_000,
      nonce: 2,
      chainId: 1,
      ...meant,
    });
    assert.deepEqual(bytes, getBytes(expected.unsignedSerialized));
  }
});

test('rejects an unknown or contradictory field without creating a request', async () => {
  const made = pair.made;
  const delegation = { chainId: '0xa', address: PAYEE, nonce: 0, yParity: 0, r: 1, s: 1 };
  for (const [fields, reason] of [
    [{ chainId: '0xa' }, /is for chain 10, and this URL is for chain 1/],
    [{ authorizationList: [delegation] }, /a delegation is for chain 10/],
    [{ authorizationList: [{ ...delegation, v: 28 }] }, /yParity and v, and they differ/],
    [{ data: '0x01', input: '0x02' }, /data and input, and they differ/],
    [{ gas: 21_000, gasLimit: 1 }, /gas and gasLimit/],
    [{ vaule: '0x1' }, /has the field "vaule"/],
    [{ accessList: [{ address: PAYEE, storageKeys: [], keys: [] }] }, /has the field "keys"/],
    [{ maxFeePerBlobGas: '0x1' }, /has the field "maxFeePerBlobGas"/],
    [{ type: '0x3' }, /blobs are not signed/],
    [{ type: '0x4' }, /needs an authorizationList/],
    [{ gasPrice: '0x1', maxFeePerGas: '0x1' }, /has gasPrice/],
    [{ type: '0x0', accessList: [{ address: PAYEE, storageKeys: [] }] }, /has accessList/],
    [{ maxFeePerGas: '0x1', maxPriorityFeePerGas: '0x2' }, /no transaction can have these fields/],
    [{ value: '10' }, /value is not a number/],
    [{ value: 1e18 }, /value is not a number/],
    [{ to: '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eb48' }, /wrong checksum/],
    [{ to: undefined }, /neither to nor data/],
    [{ from: undefined }, /lacks from/],
  ] as const) {
    const { error } = await endpoint.call('eth_sendTransaction', [{ from, to: PAYEE, ...fields }]);
    assert.equal(error?.code, -32602, String(reason));
    assert.match(error.message, reason);
  }
  assert.equal((await endpoint.call('eth_sendTransaction', [{ from: PAYEE, to: from }])).error?.code, 4100);
  assert.equal(pair.made, made);
});

test('docs/integrations/json-rpc.md lists exactly the supported methods', () => {
  const page = readFileSync(join(REPOSITORY, 'docs/integrations/json-rpc.md'), 'utf8');
  const section = page.slice(page.indexOf('## Methods'), page.indexOf('No other method does'));
  const named = section.match(/(?<=`)(eth|wallet|net|web3|personal|hardhat)_\w+/g);
  assert.deepEqual(named?.toSorted(), [...OWN_METHODS, ...FORWARDED_METHODS].toSorted());
});

test('forwards only read-only methods to the node, with their parameters unchanged', async () => {
  for (const method of FORWARDED_METHODS) {
    assert.equal((await endpoint.call(method, [PAYEE])).error, undefined);
    assert.equal(node.calls.at(-1)?.method, method);
  }
  await endpoint.post(
    '{"jsonrpc":"2.0","id":1,"method":"eth_call","params":[{"value":18446744073709551617}]}',
  );
  assert.match(node.calls.at(-1)!.text, /"params":\[\{"value":18446744073709551617\}\]/);
  node.calls.length = 0;
  const others =
    'eth_sendRawTransaction personal_unlockAccount anvil_setBalance admin_peers debug_setHead eth_newFilter constructor';
  for (const method of others.split(' ')) assert.equal((await endpoint.call(method)).error?.code, -32601);
  assert.deepEqual(node.calls, []);
});

test("passes a node's error to the client with its data, but without the API key from the node's URL", async () => {
  const answer = (error: object) => {
    node.instead = (method, response) => method !== 'eth_chainId' && response.end(JSON.stringify({ error }));
    return endpoint.call('eth_call');
  };
  const reverted = { code: 3, message: 'execution reverted', data: '0x08c379a0' };
  assert.deepEqual((await answer(reverted)).error, reverted);
  const { error } = await answer({
    code: -32000,
    message: `no key ${API_KEY}\x1b[2J`,
    data: { url: node.url },
  });
  assert.deepEqual(error, { code: -32000, message: 'no key ...\\u{1b}[2J' });
});

test("checks a node's chain id, limits response size and time, and follows no redirects", async () => {
  const clock = new TestClock();
  const { signal } = new AbortController();
  const refused = (call: Promise<unknown>, reason: RegExp) =>
    assert.rejects(call, ({ message, hint }: MpcError) => {
      assert.doesNotMatch(`${message} ${hint}`, new RegExp(`${API_KEY}|127\\.0`));
      assert.match(message, reason);
      return true;
    });
  await refused(
    new HttpNode({ chain: 5, url: node.url }, { clock, signal }).call('eth_gasPrice'),
    /of chain 5 serves chain 1/,
  );
  assert.deepEqual(
    node.calls.map(({ method }) => method),
    ['eth_chainId'],
  );
  const own = new HttpNode({ chain: CHAIN, url: node.url }, { clock, signal });
  assert.equal(await own.call('eth_gasPrice'), '0x6b');
  const answers: [NonNullable<typeof node.instead>, RegExp][] = [
    [(_, response) => response.writeHead(307, { location: node.url }).end(), /status 307/],
    [(_, response) => response.writeHead(401).end(API_KEY), /status 401/],
    [(_, response) => response.end('<html>'), /does not answer in JSON-RPC/],
    [(_, response) => response.end('{"result":1,"result":2}'), /does not answer in JSON-RPC/],
    [
      (_, response) => response.end(`{"result":"${'a'.repeat(MAX_ANSWER_BYTES)}"}`),
      /more than 16777216 bytes/,
    ],
    [(_, response) => response.destroy(), /cannot be reached \(ECONNRESET\)/],
  ];
  for (const [instead, reason] of answers) {
    node.instead = instead;
    await refused(own.call('eth_gasPrice'), reason);
  }
  node.calls.length = 0;
  node.instead = (_, response) => response.write('{');
  const slow = refused(own.call('eth_gasPrice'), /no answer within 30 seconds/);
  await until(() => node.calls.length, 'the node is called');
  clock.pass(NODE_TIMEOUT_MILLIS);
  await slow;
  clock.pass(NODE_TIMEOUT_MILLIS);
  node.instead = (_, response) => response.end('{"result":"0x5"}');
  await refused(own.call('eth_gasPrice'), /of chain 1 serves chain 5/);
});

test("errors about the settings never contain a node's URL", (t) => {
  const stateFolder = mkdtempSync(join(tmpdir(), 'nodes-'));
  t.after(() => rmSync(stateFolder, { recursive: true }));
  const load = (nodes: unknown) => {
    writeFileSync(join(stateFolder, 'settings.json'), JSON.stringify({ nodes }), { mode: 0o600 });
    return loadSettings({ stateFolder }).nodes;
  };
  const url = 'https://n/SECRET';
  const good = { chain: 1, url };
  assert.deepEqual(load([good]), [good]);
  const faulty = [
    url,
    [url],
    { 1: url },
    [null],
    [good, good],
    [{ url }],
    [{ ...good, name: 'a' }],
    [{ ...good, chain: 0 }],
  ];
  for (const nodes of [
    ...faulty,
    ...['wss://n/SECRET', 'https://%:SECRET@n', [url]].map((url) => [{ chain: 1, url }]),
  ])
    assert.throws(
      () => load(nodes),
      ({ code, message, hint }: MpcError) =>
        code === 'CONFIG' && /nodes/.test(message) && !/SECRET/.test(`${message}${hint}`),
      JSON.stringify(nodes),
    );
});
