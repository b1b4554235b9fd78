// Tests reading the private key files of OpenSSL, Ethereum wallets and BIP-32 wallets, and files that hold no
// private key.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { HDKey } from '@scure/bip32';
import { TEST_NETWORK, WIF as wifOf } from '@scure/btc-signer';
import { encryptKeystoreJsonSync, Wallet } from 'ethers';
import { readPrivateKey } from '#src/apps/cli/private-key-file.js';
import { Secret, toHex } from '#src/core/bytes.js';
import type { MpcError } from '#src/core/errors.js';
import { pemForms, savedForms, wrapped } from '../../support/input/saved-forms.js';

const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-key-files-'));
after(() => rmSync(cwd, { recursive: true }));

const openssl = (...args: string[]): Buffer =>
  execFileSync('openssl', args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] });

const PASSPHRASE = 'pass phrase ü';
const questions: string[] = [];
const typing = (answer: string) => async (question: string) => {
  questions.push(question);
  return Secret.own(new TextEncoder().encode(answer));
};

/**
 * Writes `contents` to a file and reads the private key from it. Types `answer` if a passphrase is asked for.
 */
async function read(contents: string | Uint8Array, answer = PASSPHRASE) {
  const path = join(cwd, 'read');
  writeFileSync(path, contents);
  const before = Secret.live;
  try {
    using file = await readPrivateKey(path, typing(answer));
    const { privateKey, curve, chainCode } = file;
    return { privateKey: toHex(privateKey.bytes), curve, chainCode };
  } finally {
    assert.equal(Secret.live, before);
  }
}

const refusal = (contents: string | Uint8Array, answer?: string): Promise<string> =>
  read(contents, answer).then(
    () => assert.fail('it was read'),
    ({ code, message }: MpcError) => `${code}: ${message}`,
  );

for (const [name, curve] of [
  ['prime256v1', 'P-256'],
  ['secp256k1', 'secp256k1'],
] as const)
  test(`reads OpenSSL keys on ${name} in all of their formats`, async () => {
    // This command writes the curve's parameters in front of the key.
    openssl('ecparam', '-name', name, '-genkey', '-out', 'sec1.pem');
    const [, digits = ''] = /priv:([\s0-9a-f:]+)pub:/.exec(
      openssl('ec', '-in', 'sec1.pem', '-text', '-noout').toString(),
    )!;
    const privateKey = digits.replace(/[\s:]/g, '').padStart(64, '0').slice(-64);
    const expected = { privateKey, curve, chainCode: undefined };
    const sec1 = ['ec', '-in', 'sec1.pem'];
    const pkcs8 = ['pkcs8', '-topk8', '-in', 'sec1.pem'];
    const cipher = ['-aes256', '-passout', `pass:${PASSPHRASE}`];
    const encrypted = ['-v2', 'aes-256-cbc', '-passout', `pass:${PASSPHRASE}`];
    questions.length = 0;
    assert.deepEqual(await read(readFileSync(join(cwd, 'sec1.pem'))), expected);
    for (const args of [
      [...sec1, '-outform', 'DER'],
      [...pkcs8, '-nocrypt'],
      [...pkcs8, '-nocrypt', '-outform', 'DER'],
    ])
      assert.deepEqual(await read(openssl(...args)), expected, args.join(' '));
    assert.equal(questions.length, 0);
    for (const args of [
      [...sec1, ...cipher],
      [...pkcs8, ...encrypted],
      [...pkcs8, ...encrypted, '-outform', 'DER'],
    ]) {
      const file = openssl(...args);
      assert.deepEqual(await read(file), expected, args.join(' '));
      assert.match(await refusal(file, 'another'), /^FILE: the passphrase is wrong/);
    }
    assert.equal(questions.length, 6);
  });

test('reads 64 hex digits, without a curve', async () => {
  const privateKey = '0f'.repeat(32);
  for (const text of [privateKey, `0x${privateKey.toUpperCase()}\n`])
    assert.deepEqual(await read(text), { privateKey, curve: undefined, chainCode: undefined });
});

// The test vectors of the specification,
// <https://ethereum.org/en/developers/docs/data-structures-and-encoding/web3-secret-storage/>.
const VECTOR = {
  privateKey: '7a28b5ba57c53603b0b07b56bba752f7784bf506fa95edc395f5cf6c7514fe9d',
  pbkdf2: {
    crypto: {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: '6087dab2f9fdbbfaddc31a909735c1e6' },
      ciphertext: '5318b4d5bcd28de64ee5559e671353e16f075ecae9f99c7a79a38af5f869aa46',
      kdf: 'pbkdf2',
      kdfparams: {
        c: 262144,
        dklen: 32,
        prf: 'hmac-sha256',
        salt: 'ae3cd4e7013836a3df6bd7241b12db061dbe2c6785853cce422d148a624ce0bd',
      },
      mac: '517ead924a9d0dc3124507e3393d175ce3ff7c1e96529c6c555ce9e51205e9b2',
    },
    id: '3198bc9c-6672-5ab3-d995-4942343ae5b6',
    version: 3,
  },
  scrypt: {
    crypto: {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: '83dbcc02d8ccb40e466191a123791e0e' },
      ciphertext: 'd172bf743a674da9cdad04534d56926ef8358534d458fffccd4e6ad2fbde479c',
      kdf: 'scrypt',
      kdfparams: {
        dklen: 32,
        n: 262144,
        p: 8,
        r: 1,
        salt: 'ab0c7876052600dd703518d6fc3fe8984592145b591fc8fb5c6d43190334ba19',
      },
      mac: '2103ac29920d71da29f15d75b4a16dbe95cfd7ff8faea1056c33131d846e3097',
    },
    id: '3198bc9c-6672-5ab3-d995-4942343ae5b6',
    version: 3,
  },
};

test('reads Ethereum keystores of version 3, from the specification and from ethers', async () => {
  for (const store of [VECTOR.pbkdf2, VECTOR.scrypt])
    assert.deepEqual(await read(JSON.stringify(store), 'testpassword'), {
      ...{ privateKey: VECTOR.privateKey, curve: 'secp256k1', chainCode: undefined },
    });
  const wallet = new Wallet(Wallet.createRandom().privateKey);
  const text = encryptKeystoreJsonSync(wallet, PASSPHRASE, { scrypt: { N: 2 ** 12 } });
  assert.equal(`0x${(await read(text)).privateKey}`, wallet.privateKey);
  assert.match(await refusal(text, 'another'), /^FILE: the passphrase is wrong/);
  for (const other of [{ ...VECTOR.scrypt, version: 4 }, {}])
    assert.match(
      await refusal(JSON.stringify(other)),
      /^FILE: the file is not an Ethereum keystore of version 3/,
    );
});

test('reads an extended private key with its chain code', async () => {
  const key = HDKey.fromMasterSeed(new Uint8Array(32).fill(7)).derive("m/44'/60'/0'");
  assert.deepEqual(await read(`${key.privateExtendedKey}\n`), {
    privateKey: toHex(key.privateKey!),
    curve: 'secp256k1',
    chainCode: toHex(key.chainCode!),
  });
  const changed = key.privateExtendedKey.replace(/.$/, (last) => (last === 'a' ? 'b' : 'a'));
  assert.match(await refusal(changed), /^FILE: the extended private key is damaged/);
});

test('refuses a file with no private key or an unsupported one, and says why', async () => {
  const rsa = openssl('genpkey', '-algorithm', 'RSA', '-pkeyopt', 'rsa_keygen_bits:2048');
  assert.match(await refusal(rsa), /^FILE: the key is for RSA, not for ECDSA or Ed25519$/);
  const other = openssl('ecparam', '-name', 'secp384r1', '-genkey', '-noout');
  assert.match(await refusal(other), /^FILE: the key is on secp384r1$/);
  const own = openssl('ecparam', '-name', 'prime256v1', '-genkey', '-noout');
  const publicKey = createPublicKey(createPrivateKey(own)).export({ type: 'spki', format: 'pem' });
  for (const none of [publicKey, '', '0f'.repeat(31), new Uint8Array(100)])
    assert.match(await refusal(none), /^FILE: the file holds no private key$/);
});

test('without a terminal, an encrypted key is refused', async () => {
  const path = join(cwd, 'ethereum');
  writeFileSync(path, JSON.stringify(VECTOR.scrypt));
  await assert.rejects(readPrivateKey(path, undefined), { code: 'USAGE', message: /there is no terminal/ });
});

test('reads keys in any text encoding and line wrapping', async () => {
  const wallet = new Wallet(`0x${VECTOR.privateKey}`);
  const keystore = `${encryptKeystoreJsonSync(wallet, PASSPHRASE, { scrypt: { N: 2 ** 4 } })}\n`;
  const xprv = HDKey.fromMasterSeed(new Uint8Array(32).fill(7)).privateExtendedKey;
  for (const text of [`${VECTOR.privateKey}\n`, keystore, `${xprv}\n`, `${WIF.compressed}\n`]) {
    const expected = await read(text);
    for (const [name, saved] of [...savedForms(text), ...savedForms(wrapped(text, 31))])
      assert.deepEqual(await read(saved), expected, name);
  }
  const loud = keystore.replace(/"([0-9a-f]{32,})"/g, (_, hex: string) => `"0x${hex.toUpperCase()}"`);
  assert.equal((await read(loud, ` ${PASSPHRASE} `)).privateKey, VECTOR.privateKey);
  const pem = openssl('ecparam', '-name', 'secp256k1', '-genkey').toString();
  for (const [name, saved] of pemForms(pem)) assert.deepEqual(await read(saved), await read(pem), name);
  await assert.rejects(read('0f'.repeat(31)), {
    hint: 'the file has 62 hex digits, and a private key has 64',
  });
});

// The example of <https://en.bitcoin.it/wiki/Wallet_import_format>, and its other forms.
const WIF = {
  privateKey: '0c28fca386c7a227600b2fe50b7cae11ec86d3bf1fbe471be89827e19d72aa1d',
  uncompressed: '5HueCGU8rMjxEXxiPuD5BDku4MkFqeZyd4dZ1jvhTVqvbTLvyTJ',
  compressed: 'KwdMAjGmerYanjeui5SHS7JkmpZvVipYvB2LJGU1ZxJwYvP98617',
};

test('reads compressed and test network WIF keys, and warns about uncompressed ones', async () => {
  const expected = { privateKey: WIF.privateKey, curve: 'secp256k1', chainCode: undefined };
  const testnet = wifOf(TEST_NETWORK).encode(Buffer.from(WIF.privateKey, 'hex'));
  for (const text of [WIF.compressed, `p2wpkh:${WIF.compressed}`, testnet, WIF.uncompressed]) {
    assert.deepEqual(await read(text), expected);
    using file = await readPrivateKey(join(cwd, 'read'), undefined);
    assert.equal(/a different Bitcoin address/.test(file.strandsCoins ?? ''), text === WIF.uncompressed);
  }
  for (const slip of [WIF.compressed.replace('wd', 'dw'), WIF.compressed.slice(0, -1)])
    assert.equal(await refusal(slip), 'FILE: the WIF key has a wrong checksum');
  assert.match(await refusal(WIF.compressed.replace('1', 'l')), /has 0, O, I or l/);
  const other = wifOf({ ...TEST_NETWORK, wif: 0x81 }).encode(Buffer.from(WIF.privateKey, 'hex'));
  assert.match(await refusal(other), /not for Bitcoin/);
});

/** Generates a key with ssh-keygen and these options. */
function sshKey(...args: string[]): string {
  rmSync(join(cwd, 'ssh'), { force: true });
  execFileSync('ssh-keygen', ['-q', '-f', 'ssh', ...args], { cwd });
  return readFileSync(join(cwd, 'ssh'), 'utf8');
}

/** Rewrites the key with `ssh-keygen -p` and these options. */
function rewritten(key: string, ...args: string[]): string {
  writeFileSync(join(cwd, 'ssh'), key);
  execFileSync('ssh-keygen', ['-p', '-f', 'ssh', '-P', '', ...args], { cwd });
  return readFileSync(join(cwd, 'ssh'), 'utf8');
}

test('reads OpenSSH keys on P-256, with and without a passphrase', async () => {
  const key = sshKey('-t', 'ecdsa', '-N', '');
  const expected = await read(rewritten(key, '-N', '', '-m', 'PKCS8'));
  assert.equal(expected.curve, 'P-256');
  for (const [name, saved] of pemForms(key)) assert.deepEqual(await read(saved), expected, name);
  assert.deepEqual(await read(rewritten(key, '-N', PASSPHRASE)), expected);
  for (const cipher of ['aes128-ctr', 'aes256-cbc', 'aes256-gcm@openssh.com']) {
    const encrypted = rewritten(key, '-N', PASSPHRASE, '-a', '2', '-Z', cipher);
    assert.deepEqual(await read(encrypted), expected, cipher);
    for (const wrong of ['another', ''])
      assert.match(await refusal(encrypted, wrong), /^FILE: the passphrase is wrong/);
  }
  const chacha = rewritten(key, '-N', PASSPHRASE, '-a', '2', '-Z', 'chacha20-poly1305@openssh.com');
  assert.match(await refusal(chacha), /encrypted with chacha20-poly1305@openssh.com, not with AES/);
});

test('refuses OpenSSH keys that are damaged, need too many rounds or have another type, and says why', async () => {
  const key = sshKey('-t', 'ecdsa', '-N', '');
  const changed = (pem: string, change: (bytes: Buffer) => void): string =>
    pem.replace(/(?<=-\n)[^-]+/, (digits) => {
      const bytes = Buffer.from(digits, 'base64');
      change(bytes);
      return bytes.toString('base64');
    });
  const scalar = Buffer.from((await read(key)).privateKey, 'hex').subarray(8);
  const flipped = changed(key, (bytes) => bytes.set([scalar[0]! ^ 1], bytes.indexOf(scalar)));
  for (const damaged of [flipped, key.slice(0, 200), key.replace(/\n.*\n(?=.*\n-)/, '\n')])
    assert.equal(await refusal(damaged), 'FILE: the OpenSSH key is damaged or not whole');
  const costly = changed(rewritten(key, '-N', PASSPHRASE, '-a', '2'), (bytes) =>
    bytes.writeUInt32BE(2 ** 31, bytes.indexOf('bcrypt') + 30),
  );
  questions.length = 0;
  assert.match(await refusal(costly), /needs 2147483648 rounds/);
  for (const [what, ...args] of [
    ['for RSA', '-t', 'rsa', '-b', '1024'],
    ['on P-384', '-t', 'ecdsa', '-b', '384'],
  ])
    assert.match(
      await refusal(sshKey(...args, '-a', '1', '-N', PASSPHRASE)),
      new RegExp(`an OpenSSH key ${what}`),
    );
  assert.deepEqual(questions, []);
});

test('a file with two private keys is refused, also if one of them is quoted', async () => {
  const make = (): string => openssl('ecparam', '-name', 'prime256v1', '-genkey', '-noout').toString();
  for (const first of [make(), make().replace(/^(?=.)/gm, '> ')])
    assert.match(await refusal(first + make()), /the file has 2 private keys/);
});

test('WIF keys and extended keys name their network, and a key above an account may strand coins', async () => {
  const seed = new Uint8Array(32).fill(7);
  const factsIn = async (text: string) => {
    writeFileSync(join(cwd, 'network'), text);
    using file = await readPrivateKey(join(cwd, 'network'), undefined);
    return [file.network, toHex(file.privateKey.bytes), file.strandsCoins !== undefined];
  };
  for (const [prefix, network, version] of [
    ['xprv', 'mainnet', 0x0488ade4],
    ['zprv', 'mainnet', 0x04b2430c],
    ['tprv', 'testnet', 0x04358394],
    ['vprv', 'testnet', 0x045f18bc],
  ] as const)
    for (const path of ['m', "m/84'", "m/84'/1'", "m/84'/1'/0'", "m/48'/1'/0'/2'"]) {
      const key = HDKey.fromMasterSeed(seed, { private: version, public: 0 }).derive(path);
      assert.ok(key.privateExtendedKey.startsWith(prefix));
      assert.deepEqual(await factsIn(key.privateExtendedKey), [
        network,
        toHex(key.privateKey!),
        !path.includes("/1'/0'"),
      ]);
    }
  assert.deepEqual(await factsIn(wifOf(TEST_NETWORK).encode(seed)), ['testnet', toHex(seed), false]);
  assert.deepEqual(await factsIn(wifOf().encode(seed)), ['mainnet', toHex(seed), false]);
  assert.deepEqual(await factsIn(toHex(seed)), [undefined, toHex(seed), false]);
});
