// A user's program in TypeScript compiles against the package's declarations.
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { REPOSITORY, start } from '../support/processes/command.js';

const PROGRAM = `
import * as x509 from '@peculiar/x509';
import { Psbt } from 'bitcoinjs-lib';
import { connect, type LastingRequest, MpcError, type Signature, type SignOptions } from 'ecdsa-mpc';
import { signPsbt } from 'ecdsa-mpc/bitcoinjs';
import { KeySigner } from 'ecdsa-mpc/ethers';
import { accountOf } from 'ecdsa-mpc/viem';
import { certificateKeysOf } from 'ecdsa-mpc/x509';
import { Contract, JsonRpcProvider, NonceManager, type Signer } from 'ethers';
import { createWalletClient, http, nonceManager } from 'viem';
import { mainnet } from 'viem/chains';

const service = await connect({ socket: 'control.sock' });
const key = await service.key('treasury');
await key.sign({ message: 'hello' }).catch((error) => error instanceof MpcError && error.code === 'REJECTED');

const options: SignOptions = { note: 'rent', idempotencyKey: 'invoice-17' };
const signature: Signature = await key.sign({ message: 'hello' }, options);
const { id } = await key.sign({ message: 'hello' }, { ...options, detach: true });
const signatures: Signature[] = await service.wait(id, { signal: AbortSignal.timeout(1000) });
const waiting: LastingRequest[] = await service.requests({ state: 'waiting' });
if ((await service.request(id)).state === 'waiting') await service.cancel(id, { reason: 'too late' });

const signer: Signer = new KeySigner(key, new JsonRpcProvider(), { blind: true });
new Contract('0x', [], new NonceManager(signer));

const account = accountOf(key, { nonceManager });
await createWalletClient({ account, chain: mainnet, transport: http() }).sendTransaction({ to: account.address });

await signPsbt(new Psbt(), key);

const { keys, crypto } = await certificateKeysOf(key);
await x509.X509CertificateGenerator.createSelfSigned({ name: 'CN=Root', keys }, crypto);
`;

test('a strict program compiles with all adapters', async (context) => {
  const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-test-'));
  context.after(() => rmSync(cwd, { recursive: true }));
  const [ours, theirs] = [join(REPOSITORY, 'node_modules'), join(cwd, 'node_modules')];
  mkdirSync(theirs);
  for (const name of readdirSync(ours)) symlinkSync(join(ours, name), join(theirs, name));
  symlinkSync(REPOSITORY, join(theirs, 'ecdsa-mpc'));
  writeFileSync(join(cwd, 'program.mts'), PROGRAM);
  const options = '--strict --noEmit --skipLibCheck --module nodenext --target es2022 --types node'.split(
    ' ',
  );
  const { status, stdout } = await start(join(ours, '.bin', 'tsc'), [...options, 'program.mts'], { cwd })
    .ended;
  assert.equal(status, 0, stdout);
});
