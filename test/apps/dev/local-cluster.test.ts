// Tests `ecdsa-mpc dev` and `startCluster()`. The cluster must work with real clients, and must leave no
// processes or files behind.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes, verify } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { schnorr, secp256k1 } from '@noble/curves/secp256k1.js';
import { address, networks, Psbt, Transaction } from 'bitcoinjs-lib';
import { JsonRpcProvider } from 'ethers';
import { createWalletClient, http, publicActions } from 'viem';
import { foundry } from 'viem/chains';
import { withChains } from '#src/apps/dev/chains.js';
import { PARTIES, socketIn } from '#src/apps/dev/folder.js';
import { startCluster } from '#src/apps/dev/testing.js';
import { runCommand } from '#src/apps/endpoints/control/client.js';
import { signPsbt } from '#src/apps/sdk/bitcoinjs.js';
import { connect, type Service } from '#src/apps/sdk/connect.js';
import { KeySigner } from '#src/apps/sdk/ethers.js';
import { accountOf } from '#src/apps/sdk/viem.js';
import { TestNode } from '../../support/network/chain-node.js';
import { LAUNCHER, type Running, start, withoutMachineCas } from '../../support/processes/command.js';
import { type Anvil, startAnvil } from '../../support/programs/anvil.js';
import { builderFor, HASH, keyOf, PAYEE, web3 } from '../../support/programs/solana.js';
import { assertPrinted, Transcript } from '../../support/programs/transcript.js';
import { REPOSITORY } from '../../support/repository.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const root = fs.mkdtempSync('/tmp/ecdsa-mpc-test-');
const started: Running[] = [];
after(async () => {
  for (const { child } of started) child.kill();
  await Promise.all(started.map(({ ended }) => ended));
  fs.rmSync(root, { recursive: true });
});

/**
 * Runs Node.js with its own process group and TMPDIR. The environment has variables meant for a real cluster,
 * which the local cluster must ignore.
 */
function run(args: readonly string[], cwd = REPOSITORY, name = 't'): Running & { readonly TMPDIR: string } {
  const TMPDIR = fs.mkdtempSync(join(root, name));
  const env = {
    ...withoutMachineCas(),
    TMPDIR,
    ECDSA_MPC_SELF: 'zoe',
    ECDSA_MPC_PASSPHRASE_FILE: join(root, 'none'),
  };
  started.push(start(process.execPath, args, { cwd, env, detached: true }));
  return { ...started.at(-1)!, TMPDIR };
}

const program = (code: string): string[] => [
  '--eval',
  `const { startCluster } = require('ecdsa-mpc/testing'); (async () => { ${code} })()`,
];

const processes = (): { pid: number; parent: number }[] =>
  [
    ...execFileSync('ps', ['-Ao', 'pid,ppid,stat'], { encoding: 'utf8' }).matchAll(/(\d+) +(\d+) +[^Z ]/g),
  ].map(([, pid, parent]) => ({ pid: Number(pid), parent: Number(parent) }));

/** Waits until the supervisor is running, and returns its process id. */
const supervisorOf = ({ child }: Running): Promise<number> =>
  until(async () => processes().find(({ parent }) => parent === child.pid)?.pid, 'the supervisor');

const isGone = (id: number): boolean => !processes().some(({ pid }) => pid === id);

/** Waits until the cluster below `TMPDIR` has the file `name`, and returns its path. */
const fileOf = ({ TMPDIR }: { readonly TMPDIR: string }, name: string): Promise<string> =>
  until(
    () =>
      fs
        .readdirSync(TMPDIR)
        .map((folder) => join(TMPDIR, folder, name))
        .find(fs.existsSync),
    name,
  );

describe('dev, in a folder with another cluster.json', () => {
  const cwd = fs.mkdtempSync(join(root, 'cwd'));
  let dev: ReturnType<typeof run>;
  let service: Service;
  let anvil: Anvil;
  const pasted = (): string[] => dev.stdout().match(/^ {2}(export |curl \$).*/gm)!;

  before(async () => {
    fs.writeFileSync(join(cwd, 'cluster.json'), 'not for dev');
    anvil = await startAnvil();
    dev = run([LAUNCHER, 'dev', '--node', anvil.url], cwd);
    await dev.prints(/^Ready/m);
    const [url = '', secret = ''] = pasted().map((line) => line.split('=')[1]);
    service = await connect({ url, secret });
  });
  after(() => anvil.stop());

  test('prints what the manual shows', () => {
    const page = new Transcript('docs/develop/local-cluster.md');
    for (const words of ['dev', 'dev --node']) assertPrinted(dev.stdout(), page.next(words).output);
  });

  test('prints a warning, and the printed curl command signs only with the correct secret', async () => {
    assert.match(dev.stderr(), /keys are thrown away/);
    const answer = async (script: string) => JSON.parse((await start('sh', ['-c', script]).ended).stdout);
    const { signatures } = await answer(pasted().join('\n'));
    const { publicKey } = await service.key('p256');
    assert.ok(verify('sha256', Buffer.from('hello'), publicKey, Buffer.from(signatures[0].der, 'hex')));
    assert.equal(
      (
        await answer(
          pasted()
            .join('\n')
            .replace(/SECRET=.*/, '$&x'),
        )
      ).code,
      'FORBIDDEN',
    );
  });

  test('the keys on all curves sign texts', async () => {
    for (const [name, hash] of [
      ['p256', 'sha256'],
      ['secp256k1', 'sha256'],
      ['eddsa', null],
    ] as const) {
      const key = await service.key(name);
      const { bytes } = await key.sign({ kind: 'text', message: 'hello' });
      assert.ok(verify(hash, Buffer.from('hello'), key.publicKey, bytes), name);
    }
  });

  test('the printed command pays test coins, and another party does not pay again', async () => {
    const [pay] = /^ {2}node .* pay .*/m.exec(dev.stdout())!;
    const payee = /--to (\S+)/.exec(pay)![1];
    const balance = async () => BigInt(await anvil.call<string>('eth_getBalance', payee, 'latest'));
    const earlier = await balance();
    const script = `${pay} && ${pay.replace(/alice$/, 'bob')}`;
    const { status, stderr } = await start('sh', ['-c', script], { cwd }).ended;
    assert.equal(status, 0, stderr);
    await until(async () => (await balance()) > earlier, 'the payment');
    assert.equal((await balance()) - earlier, 10n ** 18n);
  });

  test('viem pays and ethers deploys a contract on anvil', async (context) => {
    const provider = new JsonRpcProvider(anvil.url, undefined, { pollingInterval: 50 });
    context.after(() => provider.destroy());
    const key = await service.key('secp256k1');
    await anvil.fund(key.ethereumAddress!);
    const wallet = createWalletClient({
      account: accountOf(key),
      chain: foundry,
      transport: http(anvil.url),
    }).extend(publicActions);
    const to = `0x${'36'.repeat(20)}` as const;
    await wallet.sendTransaction({ to, value: 5n });
    await until(async () => (await wallet.getBalance({ address: to })) === 5n, 'the payment');
    const { hash } = await new KeySigner(key, provider).sendTransaction({ data: '0x60006000f3' });
    assert.equal((await until(() => provider.getTransactionReceipt(hash), 'the contract')).status, 1);
  });

  test('the example pays an invoice once, however often it runs', async () => {
    const payee = `0x${'47'.repeat(20)}`;
    await anvil.fund((await service.key('secp256k1')).ethereumAddress!);
    const pay = `"$0" examples/pay.mjs secp256k1 ${payee} 0.05 ETH invoice-2041`;
    const script = [...pasted().slice(0, 2), pay, pay].join('\n');
    const { stdout, stderr } = await start('sh', ['-c', script, process.execPath], { cwd: REPOSITORY }).ended;
    assert.match(stdout, /^(0x[0-9a-f]{64}\n)\1$/, stderr);
    assert.equal(BigInt(await anvil.call<string>('eth_getBalance', payee, 'latest')), 5n * 10n ** 16n);
  });

  test('SegWit and Taproot coins are spent on regtest', async () => {
    for (const name of ['secp256k1', 'taproot']) {
      const key = await service.key(name);
      const { prefix, version, data } = address.fromBech32(key.bitcoinAddress!);
      assert.equal(prefix, networks.regtest.bech32);
      const coin = { script: Uint8Array.of(version && 0x51, data.length, ...data), value: 50_000n };
      const previous = new Transaction();
      previous.addInput(randomBytes(32), 0);
      previous.addOutput(coin.script, coin.value);
      const psbt = new Psbt()
        .addInput({ hash: previous.getId(), index: 0, nonWitnessUtxo: previous.toBuffer() })
        .addOutput({ script: Uint8Array.of(0, 20, ...randomBytes(20)), value: 49_000n });
      await signPsbt(psbt, key);
      const unsigned = Transaction.fromBuffer(psbt.data.getTransaction());
      assert.ok(
        version === 0
          ? psbt.validateSignaturesOfAllInputs((point, hash, signature) =>
              secp256k1.verify(signature, hash, point, { prehash: false }),
            )
          : schnorr.verify(
              psbt.data.inputs[0]!.tapKeySig!,
              unsigned.hashForWitnessV1(0, [coin.script], [coin.value], 0),
              data,
            ),
      );
    }
  });

  test('a Solana transfer is signed', async () => {
    const key = await service.key('solana');
    const feePayer = keyOf(key.solanaAddress!);
    const transfer = new web3.Transaction({ feePayer, recentBlockhash: HASH }).add(
      builderFor(key.solanaAddress!).sol(PAYEE, 10),
    );
    transfer.addSignature(
      feePayer,
      Buffer.from((await key.sign({ message: transfer.serializeMessage() })).bytes),
    );
    assert.ok(transfer.verifySignatures());
  });

  test('a second cluster starts under a long TMPDIR, and is removed when an application exits without stopping it', async () => {
    const code = `const cluster = await startCluster({ keys: ['eddsa'] });
      for (const address of [{ url: cluster.url, secret: cluster.secret }, cluster])
        await (await (await require('ecdsa-mpc').connect(address)).key()).sign({ kind: 'text', message: 'hi' });
      console.log(JSON.stringify(cluster));`;
    const forgetful = run(program(code), REPOSITORY, 'long'.repeat(30));
    const supervisor = await supervisorOf(forgetful);
    const { status, stdout, stderr } = await forgetful.ended;
    assert.equal(status, 0, stderr);
    assert.ok(!fs.existsSync(JSON.parse(stdout).folder.toString()));
    await until(() => isGone(supervisor), 'the end of the supervisor');
  });

  test('one process runs the daemons, and each has its own log and reloads by itself', async () => {
    const supervisor = await supervisorOf(dev);
    assert.ok(!processes().some(({ parent }) => parent === supervisor));
    const folder = dirname(await fileOf(dev, 'cluster.json'));
    const log = (party: string): string => fs.readFileSync(join(folder, `${party}.log`), 'utf8');
    await runCommand({ socket: socketIn(folder, 'bob') }, 'reload', {});
    await until(() => /read again/.test(log('bob')), 'the line about the reload');
    for (const party of PARTIES) {
      assert.deepEqual(new Set(log(party).match(/^\[\w+\]/gm)), new Set([`[${party}]`]));
      assert.equal(/read again/.test(log(party)), party === 'bob');
    }
    // A caller without a certificate causes a warning, which comes from the logger and not from an event.
    const { parties } = JSON.parse(fs.readFileSync(join(folder, 'cluster.json'), 'utf8'));
    await assert.rejects(fetch(`http://${parties[2].address}`));
    await until(() => /^\{"level":"warn".*"party":"charlie"/m.test(log('charlie')), 'the warning');
  });

  test('Ctrl-C leaves no process and no file', async () => {
    const supervisor = await supervisorOf(dev);
    process.kill(-dev.child.pid!, 'SIGINT');
    assert.equal((await dev.ended).status, 0);
    assert.deepEqual(
      [isGone(supervisor), fs.readdirSync(dev.TMPDIR), fs.readdirSync(cwd)],
      [true, [], ['cluster.json']],
    );
  });
});

const ENDINGS: Record<string, (command: number, supervisor: number) => unknown> = {
  'SIGKILL of its process group': (command) => process.kill(-command, 'SIGKILL'),
  'SIGKILL of the supervisor': (_command, supervisor) => process.kill(supervisor, 'SIGKILL'),
  SIGTERM: (command) => process.kill(command, 'SIGTERM'),
  SIGHUP: (command) => process.kill(command, 'SIGHUP'),
};
for (const [name, end] of Object.entries(ENDINGS).slice(0, TORTURE ? undefined : 2))
  test(`leaves no process or file behind after ${name} during startup`, async () => {
    const dev = run([LAUNCHER, 'dev']);
    const supervisor = await supervisorOf(dev);
    await fileOf(dev, 'alice.log');
    end(dev.child.pid!, supervisor);
    assert.notEqual((await dev.ended).status, 0);
    await until(() => isGone(supervisor), 'the end of the supervisor');
    assert.deepEqual(fs.readdirSync(dev.TMPDIR), []);
  });

test('dev exits when its standard output is closed', async () => {
  const dev = run([LAUNCHER, 'dev']);
  dev.child.stdout!.destroy();
  assert.match((await dev.ended).stderr, /standard output/);
  assert.deepEqual(fs.readdirSync(dev.TMPDIR), []);
});

test('a failed start reports its cause, and leaves no files behind', async () => {
  const failing = run(
    program('await startCluster({ tokens: [{}] }).catch((error) => console.log(error.code, error.message))'),
  );
  assert.match((await failing.ended).stdout, /^CONFIG .*tokens/);
  assert.deepEqual(fs.readdirSync(failing.TMPDIR), []);
  await assert.rejects(startCluster({ keys: ['rsa' as never] }), { code: 'USAGE', hint: /p256/ });
  await assert.rejects(startCluster({ parties: 5 } as never), { code: 'USAGE' });
  await assert.rejects(startCluster({ signal: AbortSignal.timeout(0) }), { name: 'TimeoutError' });
});

test('--json prints one line, also if a port was taken during the start, and a dead cluster ends the command', async (context) => {
  const dev = run([LAUNCHER, 'dev', '--json']);
  // The certificates are written after the cluster file, and long before a daemon listens.
  const first = dirname(await fileOf(dev, 'certs'));
  const { parties } = JSON.parse(fs.readFileSync(join(first, 'cluster.json'), 'utf8'));
  const [host, port] = parties[1].address.split(':');
  const occupant = createServer((socket) => socket.destroy()).listen(Number(port), host);
  context.after(() => occupant.close());
  await once(occupant, 'listening');
  await dev.prints(/\n/);
  const { url, secret, socket, folder, keys } = JSON.parse(dev.stdout());
  assert.notEqual(folder, first);
  for (const address of [{ url, secret }, { socket }]) {
    const key = await (await connect(address)).key('eddsa');
    const { bytes } = await key.sign({ kind: 'text', message: 'hi' });
    assert.ok(verify(null, Buffer.from('hi'), keys[2].pem, bytes));
  }
  process.kill(await supervisorOf(dev), 'SIGKILL');
  const { status, stdout, stderr } = await dev.ended;
  assert.match(stderr, /the local cluster has exited \(SIGKILL\)/);
  assert.deepEqual([status, stdout.split('\n').length, fs.readdirSync(dev.TMPDIR)], [3, 2, []]);
});

if (TORTURE) {
  test('a listed token is paid through JSON-RPC, and stop can be called twice', async (context) => {
    const anvil = await startAnvil();
    context.after(() => anvil.stop());
    const [chain, token] = [anvil.chainId, `0x${'11'.repeat(20)}`] as const;
    await using cluster = await startCluster({
      keys: ['secp256k1'],
      tokens: [{ chain, address: token, symbol: 'TEST', decimals: 6 }],
      nodes: [{ chain, url: anvil.url }],
    });
    const account = cluster.keys[0]!.ethereum as `0x${string}`;
    await anvil.fund(account);
    const fetchOptions = { headers: { authorization: `Bearer ${cluster.secret}` } };
    const transport = http(`${cluster.url}/v1/ethereum/${chain}`, { fetchOptions, timeout: 120_000 });
    const data = `0xa9059cbb${'35'.repeat(20).padStart(64, '0')}${'1'.padStart(64, '0')}` as const;
    const hash = await createWalletClient({ account, chain: foundry, transport }).sendTransaction({
      to: token,
      data,
    });
    assert.ok(await anvil.call('eth_getTransactionByHash', hash));
    await cluster.stop();
    assert.ok(!fs.existsSync(cluster.folder));
    await assert.rejects(fetch(cluster.url));
  });
}

test('a node that is given by its URL gets its chain, which is listed if it is unknown', async (context) => {
  const [main, local] = [await TestNode.start(1), await TestNode.start(777)];
  context.after(() => {
    for (const node of [main, local]) node.stop();
  });
  const given = { chain: 5, url: main.url };
  assert.deepEqual(await withChains({ nodes: [main.url, local.url, local.url, given] }), {
    nodes: [{ chain: 1, url: main.url }, { chain: 777, url: local.url }, given],
    chains: [{ chain: 777, name: 'Development chain', coin: 'ETH' }],
  });
  const chains = [{ chain: 777, name: 'Mine', coin: 'MINE' }];
  assert.deepEqual((await withChains({ nodes: [local.url], chains })).chains, chains);
  local.instead = (_, response) => response.writeHead(502).end();
  await assert.rejects(startCluster({ nodes: [local.url] }), { code: 'UNREACHABLE', message: /status 502/ });
});
