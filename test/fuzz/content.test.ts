/**
 * Fuzzes the decoders of messages to sign. A decoder must refuse a mutated message with a printable error, or
 * find the same values in it as an independent library does.
 */

import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { test } from 'node:test';
import { AsnConvert } from '@peculiar/asn1-schema';
import { TBSCertificate } from '@peculiar/asn1-x509';
import { HDKey } from '@scure/bip32';
import { Psbt, payments, Transaction } from 'bitcoinjs-lib';
import { TypedDataEncoder } from 'ethers';
import * as fc from 'fast-check';
import { decodeJwt, decodeProtectedHeader } from 'jose';
import {
  encodeFunctionData,
  erc20Abi,
  formatEther,
  getAddress,
  hashTypedData,
  hexToBytes,
  keccak256,
  parseTransaction,
  serializeTransaction,
} from 'viem';
import { hashAuthorization } from 'viem/utils';
import { concatBytes, toHex } from '#src/core/bytes.js';
import { sequenceOf } from '#src/core/der.js';
import { decodeMessage, describe, MESSAGE_TYPES, type MessageTypeName } from '#src/policy/content/content.js';
import type { DecodedMessage, DecoderContext } from '#src/policy/content/message-type.js';
import { keyBlob } from '#src/policy/content/ssh/wire.js';
import { createCsrPem, issueAuthority, issueParty } from '#src/signer/certificates/issue.js';
import type { ClusterParty } from '#src/signer/config/cluster.js';
import { pae, statement } from '../support/input/attestations.js';
import { keyOn, utf8 } from '../support/input/content.js';
import { anythingFor, cases, refusalWith, spoiledText } from '../support/input/fuzz.js';
import {
  because,
  crlOf,
  entry,
  extension,
  hex,
  ocspOf,
  revoked,
  sequence,
  single,
} from '../support/input/revocation.js';
import { solanaTransfer } from '../support/input/solana.js';
import { certificateContent } from '../support/programs/ssh.js';

const isRefusal = refusalWith('CONTENT');
const fuzzed = new Set<MessageTypeName>();

async function unlessRefused(read: Promise<DecodedMessage>): Promise<DecodedMessage | undefined> {
  try {
    return await read;
  } catch (error) {
    if (isRefusal(error)) return undefined;
    throw error;
  }
}

/**
 * Decodes mutated copies of the `honest` messages. For each copy that is accepted, `agrees` compares the
 * result with that of another library.
 */
async function fuzz(
  kind: MessageTypeName,
  context: DecoderContext,
  honest: readonly Uint8Array[],
  agrees: (message: Uint8Array, decoded: DecodedMessage) => void = () => {},
): Promise<void> {
  fuzzed.add(kind);
  for (const message of honest) agrees(message, await decodeMessage(kind, message, context));
  const bytes = anythingFor(fc.constantFrom(...honest));
  const texts = spoiledText(
    fc.constantFrom(...honest).map((message) => Buffer.from(message).toString('latin1')),
  );
  const messages = fc.oneof(
    bytes,
    texts.map((text) => new Uint8Array(Buffer.from(text, 'latin1'))),
  );
  await fc.assert(
    fc.property(messages, async (message) => {
      const decoded = await unlessRefused(decodeMessage(kind, message, context));
      if (decoded === undefined) return;
      for (const line of describe(decoded)) assert.ok(/^[ -~]*$/.test(line) && line.length <= 80, line);
      for (const { digest } of decoded.digests) assert.equal(digest.length, 32);
      agrees(message, decoded);
    }),
    cases(),
  );
}

const p256 = { key: keyOn('P-256') };
const secp256k1 = { key: keyOn('secp256k1') };
const base64url = (value: unknown): string => Buffer.from(JSON.stringify(value)).toString('base64url');

test('bytes, texts and digests', async () => {
  const texts = [utf8('hello'), utf8('one\n\n\n  two \u00e4\u202e')];
  const binary = [new Uint8Array(32).fill(7)];
  await fuzz('bytes', p256, [...texts, ...binary]);
  await fuzz('text', p256, texts);
  await fuzz('digest', p256, binary);
  await fuzz('ethereum-message', secp256k1, texts);
  await fuzz('bitcoin-message', secp256k1, texts);
});

test('JWTs, compared with jose', async () => {
  const claims = {
    iss: 'login',
    sub: 'ann',
    aud: ['a', 'b'],
    exp: 1_800_000_000,
    role: { admin: [true, 1.5] },
  };
  const tokens = [claims, { sub: 'ann', aud: 'a' }].map((set) =>
    utf8(`${base64url({ alg: 'ES256' })}.${base64url(set)}`),
  );
  await fuzz('jwt', p256, tokens, (message, { facts }) => {
    const token = `${Buffer.from(message)}.c2ln`;
    assert.equal(decodeProtectedHeader(token).alg, 'ES256');
    const { iss, sub, aud, exp } = decodeJwt(token);
    const audience = typeof aud === 'string' ? [aud] : aud;
    assert.deepEqual({ ...facts }, { issuer: iss, subject: sub, audience, expires: exp });
  });
});

/** Returns the signed part of the X.509 structure in a PEM file. */
const signedPart = (pem: string): Uint8Array =>
  sequenceOf(new Uint8Array(Buffer.from(pem.replace(/-----[^-]+-----/g, ''), 'base64')))![0]!.whole;

/**
 * Whether the issuer or the subject has a value that is none of the usual string types. OpenSSL parses only
 * some of these values. It refuses an integer, which RFC 5280 allows for an unknown attribute, and a
 * GeneralString.
 */
function hasUnusualValue(message: Uint8Array): boolean {
  const { issuer, subject } = AsnConvert.parse(message, TBSCertificate);
  return [...issuer, ...subject].some((level) => level.some(({ value }) => value.anyValue !== undefined));
}

/** Returns the subject's common names, or none if OpenSSL cannot read the subject's key. */
function commonNames(certificate: X509Certificate): readonly string[] {
  try {
    certificate.publicKey;
  } catch {
    // With such a key, `toLegacyObject` crashes Node.js 24.16.
    return [];
  }
  const { CN = [] } = certificate.toLegacyObject().subject as { readonly CN?: string | string[] };
  return [CN].flat();
}

test('certificates and CSRs, compared with OpenSSL', async () => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const own = createPrivateKey(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const secret = BigInt(`0x${Buffer.from(own.export({ format: 'jwk' }).d!, 'base64url').toString('hex')}`);
  const context = { key: keyOn('P-256', secret) };
  const now = new Date();
  const authority = await issueAuthority(privateKey, now);
  const signer = { certificate: new X509Certificate(authority), key: privateKey };
  const party = { name: 'alice', host: '10.0.0.1' } as ClusterParty;
  const leaf = await issueParty(party, privateKey, signer, { now });
  const algorithm = Uint8Array.of(0x30, 0x0a, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2);
  // The issuer's common name becomes an unknown attribute whose value is an integer.
  const unusual = hex(toHex(signedPart(leaf)).replace(/0603550403(?:0c|13)/, '06032a030402'));
  // Both common names become a GeneralString. Rules must still see the subject's name.
  const general = hex(toHex(signedPart(leaf)).replaceAll(/0603550403(?:0c|13)/g, '06035504031b'));
  const namesOf = async (der: Uint8Array) => (await decodeMessage('certificate', der, context)).facts.names;
  assert.ok((await namesOf(general))?.includes('alice'));
  assert.deepEqual(await namesOf(general), await namesOf(signedPart(leaf)));
  const honest = [signedPart(authority), signedPart(leaf), unusual, general];
  assert.deepEqual(honest.map(hasUnusualValue), [false, false, true, true]);
  await fuzz('certificate', context, honest, (message, { facts, riskFlags }) => {
    // Skip certificates with risk flags. An irregular name is shown with a prefix, and an unknown extension
    // has no decoded fields, so neither can be compared.
    if (riskFlags?.length) return;
    if (hasUnusualValue(message)) return;
    const signature = Uint8Array.of(3, 9, 0, 0x30, 6, 2, 1, 1, 2, 1, 1);
    const content = concatBytes(message, algorithm, signature);
    const head = Uint8Array.of(0x30, 0x82, content.length >> 8, content.length & 255);
    const certificate = new X509Certificate(concatBytes(head, content));
    // The decoder may report a CA where OpenSSL does not, because other software accepts more certificates as
    // CA certificates than OpenSSL does.
    assert.ok(facts.ca || !certificate.ca);
    const millis = Date.parse(certificate.validTo) - Date.parse(certificate.validFrom);
    assert.equal(Math.ceil(millis / 86_400_000), facts.days);
    const alternatives = certificate.subjectAltName?.split(', ') ?? [];
    const names = alternatives.map((name) => name.replace(/^(DNS|IP Address|email|URI):/, ''));
    for (const name of [...commonNames(certificate), ...names])
      assert.ok(
        facts.names?.some((known) => address(known) === address(name) || known === `CN=${name}`),
        name,
      );
  });
  await fuzz('certificate-request', context, [signedPart(await createCsrPem('alice', privateKey))]);
});

/** Normalises an IPv6 address to its canonical short form, and returns any other text unchanged. */
const address = (text: string): string =>
  isIPv6(text) ? new URL(`http://[${text}]`).hostname.slice(1, -1) : text;

test('CRLs and OCSP responses', async () => {
  const scope = extension('2.5.29.28', sequence(hex('8101ff83020560')), true);
  await fuzz('crl', p256, [crlOf({ entries: [entry('1001', [because(1)])], extensions: [scope] })]);
  await fuzz('ocsp', p256, [ocspOf({ answers: [single(), single({ status: revoked(1) })] })]);
});

test('SSH logins and signatures', async () => {
  const string = (text: string) => concatBytes(Uint8Array.of(0, 0, 0, text.length), utf8(text));
  const signature = concatBytes(utf8('SSHSIG'), ...['git', '', 'sha256', 'x'.repeat(32)].map(string));
  await fuzz('ssh', p256, [signature], (_, { facts }) => assert.ok(facts.namespace));
  const certificate = certificateContent(keyBlob(p256.key.publicKey([])!));
  await fuzz('ssh-certificate', p256, [certificate], (_, { facts }) => assert.ok(facts.names?.length));
});

const bob = '0x3535353535353535353535353535353535353535';

test('Ethereum transactions, compared with viem', async () => {
  const tokens = [{ chain: 1, address: getAddress(`0x${'ab'.repeat(20)}`), symbol: 'USDC', decimals: 6 }];
  const common = { chainId: 1, to: bob, value: 10n ** 17n, gas: 21_000n, nonce: 7 } as const;
  const data = encodeFunctionData({ abi: erc20Abi, functionName: 'transfer', args: [bob, 5n] });
  const accessList = [{ address: bob, storageKeys: [`0x${'11'.repeat(32)}`] }] as const;
  const honest = [
    serializeTransaction({ ...common, type: 'eip1559', maxFeePerGas: 5n, accessList }),
    serializeTransaction({ ...common, type: 'eip1559', to: tokens[0]!.address, value: 0n, data }),
    serializeTransaction({ ...common, type: 'eip2930', gasPrice: 5n }),
    serializeTransaction({ ...common, type: 'legacy', gasPrice: 5n }),
  ].map((hex) => hexToBytes(hex));
  await fuzz('ethereum', { ...secp256k1, tokens }, honest, (message, { facts, digests, riskFlags }) => {
    const serialized = `0x${toHex(message)}` as const;
    const { chainId, to, value = 0n, data: call } = parseTransaction(serialized);
    assert.equal(facts.chain, chainId);
    assert.equal(`0x${toHex(digests[0]!.digest)}`, keccak256(serialized));
    const hasData = call !== undefined && call !== '0x';
    if (hasData && getAddress(to!) === tokens[0]!.address) return assert.equal(facts.asset, 'USDC');
    // Any other call data counts as a payment reference, and must have a risk flag.
    if (hasData) assert.ok(riskFlags?.length);
    assert.deepEqual(facts.to, [getAddress(to!)]);
    assert.equal(facts.amount, formatEther(value));
  });
});

test('typed data, compared with viem', async () => {
  const data = {
    types: {
      Order: [
        { name: 'to', type: 'address[]' },
        { name: 'item', type: 'Item' },
      ],
      Item: [
        { name: 'amount', type: 'uint256' },
        { name: 'name', type: 'string' },
      ],
    },
    primaryType: 'Order',
    domain: { name: 'Shop', chainId: 1 },
    message: { to: [bob], item: { amount: '5', name: 'x' } },
  };
  await fuzz('ethereum-typed-data', secp256k1, [utf8(JSON.stringify(data))], (message, { digests }) => {
    // Convert upper-case addresses to lower case. They have no checksum, and viem refuses them.
    const text = Buffer.from(message).toString();
    const read = JSON.parse(text.replace(/"0x[0-9A-F]{40}"/g, (address) => address.toLowerCase()));
    // viem needs the primary type. If it is omitted, the decoder infers it as ethers does.
    const primaryType = read.primaryType ?? TypedDataEncoder.getPrimaryType(read.types);
    assert.equal(`0x${toHex(digests[0]!.digest)}`, hashTypedData({ ...read, primaryType }));
  });
});

test('Bitcoin transactions, compared with bitcoinjs-lib', async () => {
  const master = HDKey.fromMasterSeed(new Uint8Array(32).fill(7));
  const pubkey = master.publicKey!;
  const key = {
    curve: 'secp256k1' as const,
    publicKey: (path: readonly number[]) =>
      path.reduce((parent, index) => parent.deriveChild(index), master).publicKey!,
  };
  const previous = new Transaction();
  previous.addInput(new Uint8Array(32), 0);
  previous.addOutput(payments.p2wpkh({ pubkey }).output!, 100_000n);
  const message = new Psbt()
    .addInput({ hash: previous.getHash(), index: 0, nonWitnessUtxo: previous.toBuffer() })
    .addOutput({ address: 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', value: 70_000n })
    .addOutput({ address: payments.p2wpkh({ pubkey }).address!, value: 20_000n })
    .toBuffer();
  await fuzz('bitcoin', { key }, [new Uint8Array(message)], (bytes, { digests, facts }) => {
    const psbt = Psbt.fromBuffer(bytes);
    const transaction = Transaction.fromBuffer(psbt.data.getTransaction());
    const script = payments.p2pkh({ pubkey }).output!;
    assert.equal(toHex(digests[0]!.digest), toHex(transaction.hashForWitnessV0(0, script, 100_000n, 1)));
    const others = psbt.txOutputs.filter(({ address }) => address !== payments.p2wpkh({ pubkey }).address);
    assert.deepEqual(
      facts.to,
      others.map(({ address }) => address),
    );
  });
});

test('authorizations', async () => {
  const address = getAddress(`0x${'de'.repeat(20)}`);
  const contracts = [{ chain: 1, address, name: 'Account', delegate: true, functions: [] }];
  const honest = [hexToBytes(`0x05d70194${'de'.repeat(20)}07`)];
  await fuzz('ethereum-authorization', { ...secp256k1, contracts }, honest, (_, { facts, digests }) => {
    const nonce = BigInt(facts.arguments!.nonce![0]!) as unknown as number;
    const hash = hashAuthorization({
      chainId: Number(facts.chain),
      address: getAddress(facts.contract!),
      nonce,
    });
    assert.equal(`0x${toHex(digests[0]!.digest)}`, hash);
  });
});

test('solana', async () => {
  await fuzz('solana', { key: keyOn('Ed25519') }, [solanaTransfer(keyOn('Ed25519').publicKey([])!)]);
});

test('dsse', async () => {
  await fuzz('dsse', { key: keyOn('P-256') }, [pae(statement()), pae('hello', 'text/plain')]);
});

test('every message type is fuzzed', () => {
  assert.deepEqual([...fuzzed].sort(), Object.keys(MESSAGE_TYPES).sort());
});
