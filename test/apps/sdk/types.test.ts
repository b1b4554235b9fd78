// Tests that a TypeScript application compiles against all entry points of the SDK, and can load them, with
// each module system.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { start } from '../../support/processes/command.js';
import { application, assertCompiles } from '../../support/programs/typescript.js';
import { either } from '../../support/torture.js';

const PROGRAM = `
import 'reflect-metadata';
// @ts-ignore This library has no types for CommonJS under node16.
import * as x509 from '@peculiar/x509';
// @ts-ignore This library has no types for CommonJS under node16.
import { Psbt } from 'bitcoinjs-lib';
import { connect, type LastingRequest, MpcError, type Payment, PaymentError, type Signature, type SignOptions } from 'ecdsa-mpc';
import { signPsbt } from 'ecdsa-mpc/bitcoinjs';
import { KeySigner } from 'ecdsa-mpc/ethers';
import { createParty, memoryTransports } from 'ecdsa-mpc/protocol';
import { signerOf } from 'ecdsa-mpc/solana';
import { startCluster } from 'ecdsa-mpc/testing';
import { accountOf } from 'ecdsa-mpc/viem';
import { certificateKeysOf } from 'ecdsa-mpc/x509';
import { Contract, JsonRpcProvider, NonceManager, type Signer } from 'ethers';
// @ts-ignore This library has no types for CommonJS under node16.
import { createWalletClient, http, nonceManager } from 'viem';
// @ts-ignore This library has no types for CommonJS under node16.
import { mainnet } from 'viem/chains';

const entries = [connect, signPsbt, KeySigner, signerOf, startCluster, accountOf, certificateKeysOf, createParty];
console.log(entries.every((each) => typeof each === 'function'));

export async function neverCalled() {
const { url, secret } = await startCluster();
const service = await connect({ url, secret });
const key = await service.key('treasury');
await key.sign({ message: 'hello' }).catch((error) => error instanceof MpcError && error.code === 'REJECTED');

const options: SignOptions = { note: 'rent', idempotencyKey: 'invoice-17' };
const signature: Signature = await key.sign({ message: 'hello' }, options);
const { id } = await key.sign({ message: 'hello' }, { ...options, detach: true });
const signatures: Signature[] = await service.wait(id, { signal: AbortSignal.timeout(1000) });
const waiting: LastingRequest[] = await service.requests({ state: 'waiting' });
if ((await service.request(id)).state === 'waiting') await service.cancel(id, { reason: 'too late' });

const order = { id: 'invoice-17', amount: '250', asset: 'USDC', to: 'Acme Ltd' };
const paid: { state: 'paid'; hash: string } = await key.pay(order, { onChange: ({ reason }) => reason?.length });
// @ts-expect-error A detached payment may be open.
const open: { state: 'paid' } = await key.pay(order, { detach: true });
const all: Payment[] = await key.payAll([order]).catch((error) => (error instanceof PaymentError ? [...error.payments] : []));
const { retry, replace, earlier } = await key.dryRunPayment({ ...order, invoice: '17' }, { retry: true, replace: true });
await key.payAll([order], { retry, replace });
await key.pay(order, { retry: earlier[0]?.batch, detach: true });
// @ts-expect-error Only a dry run looks a batch up.
await key.pay(order, { retry: true });
await connect([{ url, secret }, { socket: 'control.sock' }]);

const signer: Signer = new KeySigner(key, new JsonRpcProvider(), { blind: true });
new Contract('0x', [], new NonceManager(signer));

const account = accountOf(key, { nonceManager });
await createWalletClient({ account, chain: mainnet, transport: http() }).sendTransaction({ to: account.address });

// @ts-expect-error The types are not lost on the way.
new KeySigner(key, null, { blind: key.id });

await signPsbt(new Psbt(), key);

const party = createParty({ self: 'alice', transport: memoryTransports(['alice', 'bob']).alice });
const { share } = await party.keygen({ session: '1', curve: 'P-256', parties: ['alice', 'bob'], save: () => {} });
const r: bigint = (await party.sign({ session: '2', share, digest: Buffer.alloc(32) })).r;

const { keys, crypto } = await certificateKeysOf(key);
await x509.X509CertificateGenerator.createSelfSigned({ name: 'CN=Root', keys }, crypto);
}
`;

/** Checks that the two declarations of `KeySigner`, one for each module system, match. */
const SAME_SIGNER = `
type Imported = typeof import('ecdsa-mpc/ethers', { with: { 'resolution-mode': 'import' } });
type Required = typeof import('ecdsa-mpc/ethers', { with: { 'resolution-mode': 'require' } });
type Shape<M extends Imported | Required> = [keyof M, keyof InstanceType<M['KeySigner']>, ConstructorParameters<M['KeySigner']>[0 | 2 | 'length']];
export const same = (a: Shape<Imported>, b: Shape<Required>): [typeof b, typeof a] => [a, b];
`;

const SETTINGS = [
  ['current', '--module node16 program.cts program.mts same.mts', 'program.cjs'],
  ['5', '--module commonjs --moduleResolution node10 program.ts', 'program.js'],
  ['5', '--module node16 program.cts', 'program.cjs'],
  ['5', '--module nodenext program.cts program.mts', 'program.mjs'],
  ['5', '--module esnext --moduleResolution bundler program.mts', 'program.mjs'],
  ['current', '--module nodenext program.cts program.mts', 'program.cjs'],
  ['current', '--module commonjs --moduleResolution bundler program.ts', 'program.js'],
  ['current', '--module esnext --moduleResolution bundler program.mts', 'program.mjs'],
] as const;

for (const [compiler, args, output] of SETTINGS.slice(0, either(1, SETTINGS.length)))
  test(`a strict program compiles and loads all entry points: TypeScript ${compiler}, ${args}`, async (context) => {
    const cwd = application(context);
    for (const ending of ['ts', 'cts', 'mts']) writeFileSync(join(cwd, `program.${ending}`), PROGRAM);
    writeFileSync(join(cwd, 'same.mts'), SAME_SIGNER);
    await assertCompiles(cwd, compiler, args);
    const { stdout, stderr } = await start(process.execPath, [output], { cwd }).ended;
    assert.equal(stdout, 'true\n', stderr);
  });

const IN_A_PAGE = `
import { backupOf, createParty, createRecoveryKey, MpcError, recoveryPublicKey, type Transport } from 'ecdsa-mpc/protocol';
declare const socket: WebSocket;
const transport: Transport = {
  send: (_to, message) => socket.send(message),
  subscribe: (receive) => () => receive('server', new ArrayBuffer(0)),
};
const party = createParty({ self: 'browser', transport });
const { compact } = await party.sign({ session: '1', share: new Uint8Array(), digest: new Uint8Array(32) });
const { share } = await party.keygen({
  session: '2',
  curve: 'secp256k1',
  parties: ['browser', 'server'],
  recoveryPublicKey: recoveryPublicKey(createRecoveryKey()),
  confirm: (code, signal) => !signal.aborted && window.confirm(code),
  load: async () => null,
  save: (bytes) => fetch('/share', { method: 'PUT', body: bytes }),
});
const backup = backupOf(share, 'browser');
export const used = [new Blob([compact, backup]), MpcError];
`;

test("a page's program compiles against the library, without the types of Node.js", async (context) => {
  const cwd = application(context);
  writeFileSync(join(cwd, 'page.mts'), IN_A_PAGE);
  const compilerOptions = {
    strict: true,
    noEmit: true,
    types: [],
    lib: ['es2022', 'dom'],
    module: 'preserve',
  };
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['page.mts'] }));
  const { status, stdout } = await start(join(cwd, 'node_modules/.bin/tsc'), [], { cwd }).ended;
  assert.equal(status, 0, stdout);
});
