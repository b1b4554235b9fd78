// cast, forge, Hardhat, ethers and viem sign through JSON-RPC as `docs/integrations/json-rpc.md` describes.
// Bob's operator approves the requests, and anvil mines the transactions.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { getCreateAddress, hexlify, randomBytes, Transaction, Wallet } from 'ethers';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { type Anvil, startAnvil } from '../../support/programs/anvil.js';
import { foundryProgram, installed } from '../../support/programs/installed.js';
import { REPOSITORY } from '../../support/repository.js';
import { either, TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

/** In the short form, cast and ethers stand for the other tools. */
const LONG_ONLY = !TORTURE && 'only in the long form';
const PARTIES = ['alice', 'bob'];
const CHAIN = 31337;
const DELEGATE = `0x${'de'.repeat(20)}`;
/** Creation code that deploys a contract of one byte. */
const BYTECODE = '0x60016000f3';

const makeFolder = clusterFolders();
let node: Anvil;
let daemons: DaemonProcesses;
let [port, secret] = [0, ''];

before(async () => {
  [node, port] = await Promise.all([startAnvil(CHAIN), freePort()]);
  const contracts = [{ chain: CHAIN, address: DELEGATE, name: 'Delegate', delegate: true }];
  const { cwd } = await makeFolder('json-rpc', PARTIES, { multiplication: 'ot', contracts });
  const atAlice = { api: { address: `127.0.0.1:${port}` }, nodes: [{ chain: CHAIN, url: node.url }] };
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    presignatures: either(0, undefined),
    ...(self === 'alice' && atAlice),
  }));
  await daemons.startAll();
  const kinds = ['ethereum', 'ethereum-message', 'ethereum-typed-data'] as const;
  await Promise.all([
    daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: [...kinds] }),
    daemons.approve(['bob']),
  ]);
  await daemons.atRest();
  secret = (await daemons.call('alice', 'add-client', { name: 'tools', keys: ['treasury'], may: ['sign'] }))
    .secretAccessKey;
});
after(() => node?.stop());

let accounts = 0;
/** Returns a funded derived account, its JSON-RPC URL, and an empty recipient address. */
async function newScene(): Promise<{ readonly from: string; readonly url: string; readonly to: string }> {
  accounts += 1;
  const path = `0/${accounts}`;
  const from = (await daemons.call('alice', 'public-key', { key: 'treasury', path })).ethereum!;
  await node.fund(from);
  return {
    from,
    url: `https://tools:${secret}@localhost:${port}/v1/ethereum/${CHAIN}?path=${path}`,
    to: hexlify(randomBytes(20)),
  };
}

const numberOf = async (method: string, address: string) =>
  Number(await node.call(method, address, 'latest'));
const balanceOf = (address: string) => numberOf('eth_getBalance', address);
const requestsMade = () => daemons.records('alice').filter(({ event }) => event === 'requested').length;

interface Ended {
  readonly ok: boolean;
  readonly output: string;
}

/** Runs a tool in a subfolder of the cluster's folder, without inheriting this process's environment. */
function run(folder: string, [program, ...args]: readonly string[], env: object = {}): Promise<Ended> {
  const ca = join(daemons.cwd, 'certs/rootCA.pem');
  const cwd = write(folder, {});
  const all = {
    HOME: cwd,
    PATH: dirname(process.execPath),
    SSL_CERT_FILE: ca,
    NODE_EXTRA_CA_CERTS: ca,
    ...env,
  };
  return new Promise((resolve) => {
    const child = execFile(program!, args, { cwd, env: all, timeout: 240_000 }, (error, stdout, stderr) =>
      resolve({ ok: error === null, output: stdout + stderr }),
    );
    child.stdin?.end();
  });
}

function write(folder: string, files: Readonly<Record<string, string>>): string {
  const path = join(daemons.cwd, folder);
  mkdirSync(path, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(path, name), text, { mode: 0o700 });
  return path;
}

/**
 * Has bob approve every request until the tool exits. Returns the tool's output and the summaries of the
 * approved requests.
 */
async function approving(
  tool: Promise<Ended>,
): Promise<{ readonly output: string; readonly read: string[] }> {
  let ended: Ended | undefined;
  void tool.then((each) => (ended = each));
  const read = new Map<string, string>();
  const { ok, output } = await until(
    async () => {
      for (const { id, waitingFor, summary } of await daemons.requests('bob'))
        if (waitingFor.includes('bob') && !read.has(id)) {
          // This can fail and is then retried, because bob lists a request while it is still decoding it, but
          // accepts a decision only afterwards.
          const approved = await daemons.call('bob', 'approve', { id }).catch(() => undefined);
          if (approved !== undefined) read.set(id, summary);
        }
      await sleep(100);
      return ended;
    },
    'the tool ends',
    250,
  );
  assert.ok(ok, output);
  return { output, read: [...read.values()] };
}

const cast = (url: string, ...args: string[]) =>
  run('cast', [foundryProgram('cast'), ...args], { ETH_RPC_URL: url });

/** A delay before approval that is longer than the timeouts that these tests give the tools. */
const THINKING_MILLIS = 5_000;

test('cast pays, deploys, delegates and signs, with each type of transaction', async () => {
  const { from, url, to } = await newScene();
  const send = async (...args: string[]) => {
    const { output, read } = await approving(
      cast(url, 'send', '--unlocked', '--from', from, '--json', ...args),
    );
    const { status, type } = JSON.parse(output);
    assert.deepEqual([status, read.length], ['0x1', 1]);
    return type;
  };
  assert.equal(await send(to, '--value', '5'), '0x2');
  assert.equal(await send(to, '--value', '5', '--legacy'), '0x0');
  assert.equal(await balanceOf(to), 10);
  await send('--create', BYTECODE);
  assert.equal(await node.call('eth_getCode', getCreateAddress({ from, nonce: 2 }), 'latest'), '0x00');
  const other = Wallet.createRandom();
  const auth = await cast(url, 'wallet', 'sign-auth', DELEGATE, '--private-key', other.privateKey);
  assert.equal(await send(to, '--auth', auth.output.trim()), '0x4');
  assert.equal(await node.call('eth_getCode', other.address, 'latest'), `0xef0100${DELEGATE.slice(2)}`);
  const { output } = await approving(
    cast(url.replace('tools:', ':'), 'mktx', '--ethsign', '--from', from, to, '--value', '1'),
  );
  assert.equal(Transaction.from(output.trim()).from, from);
});

test('cast retries when it is told to, and prints a rejection', async () => {
  const { from, url, to } = await newScene();
  const made = requestsMade();
  const args = ['send', '--unlocked', '--from', from, to, '--value', '5'];
  const patient = cast(`${url}&wait=1s`, ...args, '--rpc-timeout', '4');
  await daemons.waiting('bob');
  await sleep(THINKING_MILLIS);
  await approving(patient);
  assert.deepEqual([await balanceOf(to), requestsMade() - made], [5, 1]);
  const rejected = cast(url, ...args);
  await daemons.call('bob', 'reject', { id: (await daemons.waiting('bob')).id, reason: 'not this month' });
  assert.match((await rejected).output, /error code 4001: .*not this month/);
});

test('forge script deploys and pays once, although the approvals come after its timeout', {
  skip: LONG_ONLY,
}, async () => {
  const { from, url, to } = await newScene();
  const solc = fileURLToPath(new URL('../../support/programs/solc.js', import.meta.url));
  write('forge', {
    solc: `#!/bin/sh\nexec node '${solc}' "$@"\n`,
    'foundry.toml': `[profile.default]\nsrc = "."\nsolc = "./solc"\noffline = true\neth_rpc_timeout = 3\n`,
    'Pay.sol': `// SPDX-License-Identifier: MIT
      pragma solidity ^0.8.0;
      interface Vm { function startBroadcast() external; }
      contract Till { uint256 public opened = 1; }
      contract Pay {
        function run(address payable to) external {
          Vm(0x7109709ECfa91a80626fF3989D68f67F5b1DD12D).startBroadcast();
          new Till();
          to.transfer(5);
          to.transfer(5);
        }
      }`,
  });
  const made = requestsMade();
  const script = ['script', 'Pay.sol:Pay', '--sig', 'run(address)', to, '--rpc-url', url];
  const forge = run(
    'forge',
    [foundryProgram('forge'), ...script, '--unlocked', '--sender', from, '--broadcast'],
    {
      PROGRAMS: installed('.'),
    },
  );
  await Promise.race([daemons.waiting('bob'), forge.then(({ output }) => assert.fail(output))]);
  await sleep(THINKING_MILLIS);
  assert.match((await approving(forge)).output, /ONCHAIN EXECUTION COMPLETE & SUCCESSFUL/);
  assert.deepEqual(
    [await balanceOf(to), await numberOf('eth_getTransactionCount', from), requestsMade() - made],
    [10, 3, 3],
  );
});

/** The part of the test script that uses Hardhat's provider, and is the same for both versions. */
const HARDHAT_SCRIPT = `
  const [from] = await provider.request({ method: 'eth_accounts' });
  for (const fields of [{ to: process.env.TO, value: '0x5' }, { to: process.env.TO, value: '0x5' }, { data: '${BYTECODE}' }])
    await provider.request({ method: 'eth_sendTransaction', params: [fields] });
  console.log(from);`;

for (const [version, files] of Object.entries({
  hardhat: {
    'package.json': '{"type": "module"}',
    'hardhat.config.js': `export default { networks: { mpc: { type: 'http', url: process.env.URL, chainId: ${CHAIN} } } };`,
    'pay.mjs': `import { network } from 'hardhat'; const { provider } = await network.create('mpc'); ${HARDHAT_SCRIPT}`,
  },
  hardhat2: {
    'package.json': '{}',
    'hardhat.config.js': `module.exports = { networks: { mpc: { url: process.env.URL, chainId: ${CHAIN} } } };`,
    'pay.mjs': `import hre from 'hardhat'; const { provider } = hre.network; ${HARDHAT_SCRIPT}`,
  },
}))
  test(`${version} pays twice and deploys`, { skip: LONG_ONLY }, async () => {
    const { from, url, to } = await newScene();
    write(version, files);
    symlinkSync(
      join(installed('hardhat'), 'node_modules', version),
      join(write(`${version}/node_modules`, {}), 'hardhat'),
    );
    const env = {
      URL: url,
      TO: to,
      HARDHAT_NETWORK: 'mpc',
      CI: '1',
    };
    const { output, read } = await approving(run(version, [process.execPath, 'pay.mjs'], env));
    assert.match(output, new RegExp(from));
    assert.deepEqual(
      [await balanceOf(to), await numberOf('eth_getTransactionCount', from), read.length],
      [10, 3, 3],
    );
  });

const VOTE = `const typed = { domain: { name: 'Club', chainId: ${CHAIN} }, types: { Vote: [{ name: 'weight', type: 'uint256' }] } };`;

for (const [library, script] of Object.entries({
  ethers: `
    import { JsonRpcProvider, verifyMessage, verifyTypedData } from 'ethers';
    const provider = new JsonRpcProvider(process.env.URL);
    const signer = await provider.getSigner();
    await Promise.all([4, 6].map(async (value) => (await signer.sendTransaction({ to: process.env.TO, value })).wait()));
    console.log(verifyMessage('hello', await signer.signMessage('hello')));
    const vote = [typed.domain, typed.types, { weight: 7 }];
    console.log(verifyTypedData(...vote, await signer.signTypedData(...vote)));
    provider.destroy();`,
  viem: `
    import { createWalletClient, http, recoverMessageAddress, recoverTypedDataAddress } from 'viem';
    import { foundry } from 'viem/chains';
    const wallet = createWalletClient({ chain: foundry, transport: http(process.env.URL, { timeout: 0 }) });
    const [account] = await wallet.getAddresses();
    await Promise.all([4n, 6n].map((value) => wallet.sendTransaction({ account, to: process.env.TO, value })));
    console.log(await recoverMessageAddress({ message: 'hello', signature: await wallet.signMessage({ account, message: 'hello' }) }));
    const vote = { ...typed, primaryType: 'Vote', message: { weight: 7n } };
    console.log(await recoverTypedDataAddress({ ...vote, signature: await wallet.signTypedData({ account, ...vote }) }));`,
}))
  test(`${library} makes two concurrent payments, and signs a message and typed data`, {
    skip: library === 'viem' && LONG_ONLY,
  }, async () => {
    const { from, url, to } = await newScene();
    symlinkSync(
      join(REPOSITORY, 'node_modules'),
      join(write(library, { 'pay.mjs': VOTE + script }), 'node_modules'),
    );
    const { output } = await approving(run(library, [process.execPath, 'pay.mjs'], { URL: url, TO: to }));
    assert.equal(output, `${from}\n${from}\n`);
    await until(async () => (await balanceOf(to)) === 10, 'both payments are mined');
  });
