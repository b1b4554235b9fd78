/**
 * Tests that other implementations accept the signed forms. These tests sign with ordinary private keys.
 * test/apps/cli/content.test.ts covers threshold keys.
 */
import assert from 'node:assert/strict';
import { createHash, createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { Transaction as Draft } from '@scure/btc-signer';
import { Psbt } from 'bitcoinjs-lib';
import { getBytes, Transaction, Wallet } from 'ethers';
import { jwtVerify } from 'jose';
import { Secret, toHex } from '#src/core/bytes.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { Signature } from '#src/mpc/crypto/curve/ecdsa.js';
import { privateKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import { assemblerOf } from '#src/policy/content/signed.js';
import {
  opensslDraft,
  psbtSpending,
  runWith,
  signingInput,
  TYPED_DATA,
} from '../../support/approvals/drafts.js';
import { lacks, utf8 } from '../../support/input/content.js';
import { keyBlob, string, toBeSigned } from '../../support/programs/ssh.js';

const master = HDKey.fromMasterSeed(new Uint8Array(32).fill(7));
const secretAt = (path: readonly number[]): Uint8Array => master.derive(['m', ...path].join('/')).privateKey!;
const wallet = new Wallet(`0x${toHex(secretAt([]))}`);
const privateKey = createPrivateKey(
  Buffer.from(privateKeyPem(curveByName('P-256'), Secret.own(secretAt([]).slice())).bytes),
);

/**
 * Decodes and signs `messages`, and returns their signed forms. Nonces follow RFC 6979, as in the reference
 * libraries, so the results can be compared.
 */
async function finished(
  kind: MessageTypeName,
  curve: CurveName,
  ...messages: Uint8Array[]
): Promise<string[]> {
  const ecdsa = curve === 'P-256' ? p256 : secp256k1;
  const key = { curve, publicKey: (path: readonly number[]) => ecdsa.getPublicKey(secretAt(path)) };
  const decodings = await Promise.all(messages.map((message) => decodeMessage(kind, message, { key })));
  const signatures = decodings
    .flatMap(({ digests }) => digests)
    .map(({ digest, path }) => {
      const signed = ecdsa.sign(digest, secretAt(path), { prehash: false, format: 'recovered' });
      const { r, s, recovery } = ecdsa.Signature.fromBytes(signed, 'recovered');
      return new Signature(r, s, recovery!);
    });
  return await assemblerOf(kind, messages)(signatures, key.publicKey([]));
}

test('signed Ethereum transactions, messages and typed data equal those of ethers', async () => {
  const payments = [0, 1, 2].flatMap((type) =>
    [1, 137, 2 ** 40].map((chainId, nonce) => ({
      type,
      chainId,
      nonce,
      to: wallet.address,
      gasLimit: 21_000,
    })),
  );
  const unsigned = payments.map((payment) => getBytes(Transaction.from(payment).unsignedSerialized));
  assert.deepEqual(
    await finished('ethereum', 'secp256k1', ...unsigned),
    await Promise.all(payments.map((payment) => wallet.signTransaction(payment))),
  );
  assert.deepEqual(await finished('ethereum-message', 'secp256k1', utf8('0x12')), [
    await wallet.signMessage('0x12'),
  ]);
  const { domain, types, message } = TYPED_DATA;
  assert.deepEqual(await finished('ethereum-typed-data', 'secp256k1', utf8(JSON.stringify(TYPED_DATA))), [
    await wallet.signTypedData(domain, { Vote: [...types.Vote] }, message),
  ]);
});

const derived = (path: string) => ({ pubkey: master.derive(path).publicKey!, path });
const isValid = (pubkey: Uint8Array, digest: Uint8Array, signature: Uint8Array): boolean =>
  secp256k1.verify(signature, digest, pubkey, { prehash: false });

test('a signed PSBT has one signature for each input, keeps all other fields, and can be finalised', async () => {
  const own = { pubkey: master.publicKey! };
  const first = psbtSpending([own, derived('m/0/5'), { ...derived('m/0/6'), isWrapped: true }]);
  // The input lists an unrelated key first.
  const foreign = { ...derived('m/9'), masterFingerprint: new Uint8Array(4) };
  first.updateInput(0, { bip32Derivation: [foreign], sighashType: 1 });
  first.updateOutput(0, { bip32Derivation: [foreign] });
  const drafts = [first, psbtSpending([{ ...own, isWrapped: true }])];
  const texts = await finished('bitcoin', 'secp256k1', ...drafts.map((draft) => draft.toBuffer()));
  for (const [index, text] of texts.entries()) {
    const psbt = Psbt.fromBase64(text);
    assert.ok(psbt.validateSignaturesOfAllInputs(isValid));
    psbt.clone().finalizeAllInputs().extractTransaction();
    for (const input of psbt.data.inputs) {
      assert.equal(input.partialSig?.length, 1);
      delete input.partialSig;
      delete input.redeemScript;
    }
    assert.equal(psbt.toBase64(), drafts[index]!.toBase64());
    // Signing a second time must not duplicate any entry.
    assert.deepEqual(await finished('bitcoin', 'secp256k1', Buffer.from(text, 'base64')), [text]);
  }
});

test('signing a version 2 PSBT clears the flags that allow more inputs or outputs', async () => {
  const draft = Draft.fromPSBT(psbtSpending([derived('m/0/5')]).toBuffer());
  const flags = (value: string) => `010601${value}`;
  const plain = toHex(draft.toPSBT(2)).replace(new RegExp(flags('0.')), '');
  const open = Buffer.from(plain.replace('70736274ff', `$&${flags('03')}`), 'hex');
  const signed = Buffer.from((await finished('bitcoin', 'secp256k1', open))[0]!, 'base64');
  assert.ok(toHex(signed).startsWith(`70736274ff${flags('00')}`));
  const transaction = Draft.fromPSBT(signed);
  transaction.finalize();
  assert.equal(transaction.id, draft.id);
});

test('jose accepts a signed JWT', async () => {
  const [token] = await finished('jwt', 'P-256', utf8(signingInput({ sub: 'ann' })));
  assert.deepEqual((await jwtVerify(token!, createPublicKey(privateKey))).payload, { sub: 'ann' });
});

test('OpenSSL accepts a signed certificate and a signed CSR', { skip: lacks('openssl') }, async () => {
  const [pem] = await finished('certificate', 'P-256', opensslDraft(privateKey, '-x509').content);
  assert.ok(new X509Certificate(pem!).verify(createPublicKey(privateKey)));
  const said = runWith({ pem: pem! }, ['openssl', 'verify', '-check_ss_sig', '-CAfile', 'pem', 'pem']);
  assert.equal(said.toString(), 'pem: OK\n');
  const [request] = await finished('certificate-request', 'P-256', opensslDraft(privateKey).content);
  const verify = ['sh', '-c', 'openssl req -verify -noout 2>&1'];
  assert.match(runWith({}, verify, request).toString(), /verify OK/);
});

test('ssh-keygen accepts the signature of a file', { skip: lacks('ssh-keygen') }, async () => {
  const message = toBeSigned('file', 'sha512', createHash('sha512').update('release').digest());
  const [signature] = await finished('ssh', 'P-256', message);
  const signers = `ann ecdsa-sha2-nistp256 ${keyBlob(p256.getPublicKey(secretAt([]), false)).toString('base64')}\n`;
  const verify = 'ssh-keygen -Y verify -f signers -I ann -n file -s signature'.split(' ');
  assert.match(runWith({ signers, signature: signature! }, verify, 'release').toString(), /^Good "file"/);
});

test('messages without a signed form are refused before they are signed', () => {
  const refusal = { code: 'USAGE', message: /has no signed form/ };
  for (const kind of ['bytes', 'text', 'digest'] as const)
    assert.throws(() => assemblerOf(kind, []), refusal);
  const messages = [toBeSigned('git', 'sha256', Buffer.alloc(32)), string(Buffer.alloc(32))];
  assert.throws(() => assemblerOf('ssh', messages), refusal);
});
