// Tests that daemons sign transactions built by Solana's libraries, and that LiteSVM executes them with
// Solana's own programs.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { connect, type Key } from '#src/apps/sdk/connect.js';
import { signerOf } from '#src/apps/sdk/solana.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { decideAtProcess } from '../../support/approvals/people.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { installed } from '../../support/programs/installed.js';
import {
  accountOf,
  builderFor,
  type Instruction,
  keyOf,
  library,
  limit,
  MINT,
  memo,
  NONCE,
  PAYEE,
  price,
  SPONSOR,
  STRANGER,
  spl,
  USDC,
  walletOf,
  web3,
} from '../../support/programs/solana.js';
import { REPOSITORY } from '../../support/repository.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();
const kit = library('@solana/kit');
const svm = new (library('litesvm').LiteSVM)();
let daemons: DaemonProcesses;
let key: Key;
let own: string;

const PAYMENT = { operation: 'sign', chain: 'solana', to: '@payees', fee: '0.003', approvals: 0 };
const RULES = [
  { name: 'keys', operation: 'keygen', approvals: 0 },
  { ...PAYMENT, name: 'coin', asset: 'SOL', allow: [], perDay: '5' },
  { ...PAYMENT, name: 'token', to: ['@payees', STRANGER], asset: 'USDC', allow: [], perDay: '10' },
  {
    ...PAYMENT,
    name: 'large',
    asset: 'SOL',
    allow: ['durable-nonces'],
    amount: '7',
    path: '0/5',
    approvals: 2,
  },
];

async function run(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await daemons.run('alice', ...args);
  assert.equal(status, 0, stderr);
  return stdout;
}

const balanceOf = (address: string): bigint => svm.getBalance(address) ?? 0n;
const dataOf = (address: string): Buffer => Buffer.from(svm.getAccount(address).data);
const tokensOf = (owner: string): bigint =>
  spl.AccountLayout.decode(dataOf(accountOf(owner).toBase58())).amount;

/** Executes a transaction in LiteSVM, which also verifies its signatures. */
function execute(bytes: Uint8Array): void {
  const result = svm.sendTransaction(kit.getTransactionDecoder().decode(bytes));
  assert.equal(result.err, undefined, String(result));
}

/** Executes set-up instructions, signed by the sponsor and by the wallets with these seeds. */
function prepare(instructions: readonly Instruction[], ...seeds: readonly number[]): void {
  const transaction = new web3.Transaction({ recentBlockhash: svm.latestBlockhash() }).add(...instructions);
  transaction.sign(...[3, ...seeds].map(walletOf));
  execute(transaction.serialize());
}

const signed = async (message: Buffer, ...more: readonly string[]): Promise<Buffer> =>
  Buffer.from(
    await run('sign', `--message=${message.toString('base64')}`, '--format=signed', ...more),
    'base64',
  );

const recent = (...instructions: Instruction[]): Buffer =>
  builderFor(own).message(instructions, { hash: svm.latestBlockhash() });

before(async () => {
  const { cwd } = await makeFolder('solana', PARTIES, {
    multiplication: 'ot',
    policy: { threshold: 2, of: PARTIES },
  });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    approval: 'policy',
    audit: { facts: true },
  }));
  await daemons.startAll();
  const lists = { payees: [{ address: PAYEE, name: 'Acme Ltd' }] };
  const text = JSON.stringify({ ...policyFile(), lists, tokens: [USDC], rules: RULES });
  for (const self of PARTIES) await daemons.call(self, 'install-approvals', { text });
  await run('keygen', '--curve=Ed25519', '--name=treasury', '--kinds=solana');
  key = await (await connect({ socket: daemons.socketOf('alice') })).key('treasury');
  own = key.solanaAddress!;
  for (const address of [own, SPONSOR]) svm.airdrop(address, 20_000_000_000n);
  const [fromPubkey, mint] = [SPONSOR, MINT].map(keyOf);
  const space = spl.MINT_SIZE;
  prepare(
    [
      web3.SystemProgram.createAccount({
        fromPubkey,
        newAccountPubkey: mint,
        lamports: 1e7,
        space,
        programId: spl.TOKEN_PROGRAM_ID,
      }),
      spl.createInitializeMint2Instruction(mint, 6, fromPubkey, null),
      builderFor(SPONSOR).create(own),
      spl.createMintToInstruction(mint, accountOf(own), fromPubkey, 100_000_000),
    ],
    5,
  );
});

after(() => daemons.stopAll());

test('the commands and the SDK show the address of the key', async () => {
  assert.equal(own, keyOf(key.point).toBase58());
  assert.match(await run('keys'), new RegExp(`^Solana: +${own}$`, 'm'));
  assert.equal(await run('keys', 'export-public', '--format=solana'), `${own}\n`);
  const derived = await key.derive('0/5');
  assert.equal(derived.solanaAddress, keyOf(derived.point).toBase58());
  assert.match(await run('keys', '--derive=0/5'), new RegExp(`^Solana: +${derived.solanaAddress}$`, 'm'));
});

test('pays SOL, with the fee that the decoder computed', async () => {
  const before = balanceOf(own);
  execute(await signed(recent(limit(100_000), price(1001), builderFor(own).sol(PAYEE, 1e9), memo('rent'))));
  assert.deepEqual([balanceOf(PAYEE), before - balanceOf(own)], [1_000_000_000n, 1_000_005_101n]);
  assert.match(await run('history', '--csv'), new RegExp(`,${PAYEE},1,SOL,transfer,0.000005101,solana,`));
});

test('pays tokens to a new account and to an existing one, up to the daily limit', async () => {
  const { create, usdc, sol } = builderFor(own);
  const before = balanceOf(own);
  execute(await signed(recent(create(PAYEE), usdc(PAYEE, 4e6))));
  assert.ok(before - balanceOf(own) <= 2_044_280n);
  execute(await signed(recent(usdc(PAYEE, 5e6), sol(PAYEE, 1))));
  prepare([builderFor(SPONSOR).create(STRANGER)]);
  execute(await signed(recent(usdc(STRANGER, 0))));
  assert.equal(tokensOf(PAYEE), 9_000_000n);
  await assert.rejects(
    key.sign({ kind: 'solana', message: recent(usdc(PAYEE, 2e6)) }),
    /Over today's limit: 1 \w+ left/,
  );
});

test('a sponsor pays the fee, and signs after the key', async () => {
  const before = balanceOf(own);
  const message = builderFor(SPONSOR).message([builderFor(own).sol(PAYEE, 3)], {
    hash: svm.latestBlockhash(),
  });
  const transaction = web3.VersionedTransaction.deserialize(await signed(message));
  transaction.sign([walletOf(3)]);
  execute(transaction.serialize());
  assert.equal(before - balanceOf(own), 3n);
});

test("approvers approve a derived key's payment with a durable nonce, which stays valid after the block hash expires", async () => {
  const derived = (await key.derive('0/5')).solanaAddress!;
  svm.airdrop(derived, 8_000_000_000n);
  const [fromPubkey, noncePubkey, authorizedPubkey] = [SPONSOR, NONCE, derived].map(keyOf);
  prepare(
    web3.SystemProgram.createNonceAccount({ fromPubkey, noncePubkey, authorizedPubkey, lamports: 1e7 })
      .instructions,
    4,
  );
  const { advance, sol, message } = builderFor(derived);
  const hash = web3.NonceAccount.fromAccountData(dataOf(NONCE)).nonce;
  const before = balanceOf(PAYEE);
  const signing = signed(message([advance(), sol(PAYEE, 7e9)], { hash, isLegacy: true }), '--derive=0/5');
  await decideAtProcess(daemons, 'alice', 'ann');
  await decideAtProcess(daemons, 'bob', 'bea');
  svm.expireBlockhash();
  execute(await signing);
  assert.equal(balanceOf(PAYEE) - before, 7_000_000_000n);
});

test('web3.js and @solana/kit sign through the SDK', async () => {
  const before = balanceOf(PAYEE);
  const transaction = new web3.Transaction({ recentBlockhash: svm.latestBlockhash(), feePayer: keyOf(own) });
  transaction.add(builderFor(own).sol(PAYEE, 10));
  for (const message of [
    transaction.serialize({ requireAllSignatures: false }),
    transaction.serializeMessage(),
  ]) {
    const { bytes } = await key.sign({ kind: 'solana', message });
    transaction.addSignature(keyOf(own), Buffer.from(bytes));
    assert.ok(transaction.verifySignatures());
  }
  execute(transaction.serialize());

  const signer = signerOf(key);
  const transfer = library('@solana-program/system').getTransferSolInstruction({
    source: signer,
    destination: PAYEE,
    amount: 20n,
  });
  const empty = svm.setTransactionMessageLifetimeUsingLatestBlockhash(
    kit.createTransactionMessage({ version: 0 }),
  );
  const message = kit.setTransactionMessageFeePayerSigner(
    signer,
    kit.appendTransactionMessageInstruction(transfer, empty),
  );
  execute(kit.getTransactionEncoder().encode(await kit.signTransactionMessageWithSigners(message)));
  assert.equal(balanceOf(PAYEE) - before, 30n);
});

test('a signer with an idempotency key gives one transaction id, and signs no second payment', async () => {
  const sign = (lamports: number): Promise<unknown> =>
    signerOf(key, { idempotencyKey: 'invoice-17' }).signTransactions([
      { messageBytes: recent(builderFor(own).sol(PAYEE, lamports)) },
    ]);
  assert.deepEqual(await sign(17), await sign(17));
  await assert.rejects(sign(18), { code: 'DISAGREEMENT' });
});

test('the signer has the type that @solana/kit expects', () => {
  const file = join(installed('solana'), 'node_modules/signer.mts');
  writeFileSync(
    file,
    `declare const signer: import('${join(REPOSITORY, 'dist/apps/sdk/solana.js')}').SolanaSigner;
    export const wanted: import('@solana/kit').TransactionPartialSigner = signer;`,
  );
  const args = ['--noEmit', '--strict', '--skipLibCheck', '--ignoreConfig', '--module', 'nodenext', file];
  execFileSync(join(REPOSITORY, 'node_modules/.bin/tsc'), args, { encoding: 'utf8' });
});
