// Tests spending regtest coins with bitcoinjs-lib, from legacy addresses and from a multisig wallet.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { before, test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { HDKey } from '@scure/bip32';
import { networks, Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { Secret, toHex } from '#src/core/bytes.js';
import { signPsbt } from '#src/library/bitcoinjs.js';
import { connect, type Key } from '#src/library/connect.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';

const PARTIES = ['alice', 'bob'];
const network = networks.regtest;
const PAYEE = payments.p2wpkh({ hash: randomBytes(20), network }).address!;
/**
 * The two cosigners' keys. The cluster imports `ours` instead of generating a key, so that the wallet can be
 * listed in cluster.json beforehand.
 */
const [ours, theirs] = [1, 2].map((seed) =>
  HDKey.fromMasterSeed(new Uint8Array(32).fill(seed), network.bip32),
) as [HDKey, HDKey];

const fingerprintOf = ({ identifier }: HDKey): Uint8Array => identifier!.subarray(0, 4);
const expressionOf = (root: HDKey): string => `[${toHex(fingerprintOf(root))}]${root.publicExtendedKey}`;
const named = (root: HDKey, path: string) => ({
  masterFingerprint: fingerprintOf(root),
  path,
  pubkey: root.derive(path).publicKey!,
});

const makeFolder = clusterFolders();
let key: Key;

before(async () => {
  const cosigners = [ours, theirs].map((root) => `${expressionOf(root)}/<0;1>/*`);
  const wallets = [{ name: 'Vault', descriptor: `wsh(sortedmulti(2,${cosigners.join(',')}))` }];
  const { cwd } = await makeFolder('bitcoinjs', PARTIES, { multiplication: 'ot', wallets });
  const settings = { presignatures: 0, approval: 'auto', approveAlso: ['import', 'other-scripts'] };
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => settings);
  await daemons.startAll();
  using privateKey = Secret.own(Uint8Array.from(ours.privateKey!));
  const chainCode = toHex(ours.chainCode!);
  await daemons.request('alice', 'import', {
    privateKey,
    chainCode,
    curve: 'secp256k1',
    kinds: ['bitcoin'],
    network: 'regtest',
  });
  key = await (await connect({ socket: daemons.socketOf('alice') })).key();
});

/** An input that spends 50,000 satoshi from `script`. */
function coinAt(script: Uint8Array) {
  const previous = new Transaction();
  previous.addInput(randomBytes(32), 0);
  previous.addOutput(script, 50_000n);
  return { hash: previous.getId(), index: 0, nonWitnessUtxo: previous.toBuffer() };
}

function assertSpends(psbt: Psbt): void {
  const isValid = (point: Uint8Array, hash: Uint8Array, signature: Uint8Array) =>
    secp256k1.verify(signature, hash, point, { prehash: false });
  assert.ok(psbt.validateSignaturesOfAllInputs(isValid));
  assert.equal(psbt.finalizeAllInputs().extractTransaction().ins.length, psbt.inputCount);
}

test('signs P2PKH inputs of the key and a derived key, and a P2SH-SegWit input without its redeem script', async () => {
  const [first, second] = [named(ours, 'm/0/1'), named(ours, 'm/0/2')];
  const psbt = new Psbt({ network })
    .addInput(coinAt(payments.p2pkh({ pubkey: ours.publicKey! }).output!))
    .addInput({ ...coinAt(payments.p2pkh({ pubkey: first.pubkey }).output!), bip32Derivation: [first] })
    .addInput({
      ...coinAt(payments.p2sh({ redeem: payments.p2wpkh({ pubkey: second.pubkey }) }).output!),
      bip32Derivation: [second],
    })
    .addOutput({ address: PAYEE, value: 149_000n });
  await signPsbt(psbt, key);
  assertSpends(psbt);
});

test("signs an input at the key's address that has only a witnessUtxo", async () => {
  const script = payments.p2wpkh({ address: key.bitcoinAddress!, network }).output!;
  const psbt = new Psbt({ network })
    .addInput({ hash: randomBytes(32), index: 0, witnessUtxo: { script, value: 50_000n } })
    .addOutput({ address: PAYEE, value: 49_000n });
  await signPsbt(psbt, key);
  assertSpends(psbt);
});

test('signs a multisig input before or after the other cosigner', async () => {
  assert.equal(key.keyExpression, expressionOf(ours));
  const bip32Derivation = [named(ours, 'm/0/4'), named(theirs, 'm/0/4')];
  const pubkeys = bip32Derivation.map(({ pubkey }) => pubkey).toSorted(Buffer.compare);
  const redeem = payments.p2ms({ m: 2, pubkeys });
  const cosigner = theirs.derive('m/0/4');
  const byThem = (psbt: Psbt) =>
    psbt.signAllInputs({ publicKey: cosigner.publicKey!, sign: (hash) => cosigner.sign(hash) });
  const byUs = (psbt: Psbt) => signPsbt(psbt, key);
  for (const signers of [
    [byThem, byUs],
    [byUs, byThem],
  ]) {
    const psbt = new Psbt({ network })
      .addInput({
        ...coinAt(payments.p2wsh({ redeem }).output!),
        witnessScript: redeem.output!,
        bip32Derivation,
      })
      .addOutput({ address: PAYEE, value: 49_000n });
    for (const sign of signers) await sign(psbt);
    assertSpends(psbt);
  }
});
