// Verifies the backup file of a daemon or a ceremony, without a secret and without any code of ecdsa-mpc. It
// follows docs/security/protocol.md §0 and §10. The exit status is 0 only if the backup is valid.
import crypto from 'node:crypto';
import { readFileSync } from 'node:fs';
import { ed25519 } from '@noble/curves/ed25519.js';
import { p256 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { decode, encode } from 'cborg';

const CURVES = { 'P-256': p256, secp256k1, 'BIP-340': secp256k1, Ed25519: ed25519 };
const NETWORKS = ['testnet', 'testnet4', 'signet', 'regtest'];
const SPKI = { format: 'der', type: 'spki' };
const [M, CLOSED] = [256, 30];

const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const hex = (bytes) => join(bytes).toString('hex');
const toNumber = (bytes) => BigInt(`0x${hex(bytes)}`);
const range = (length) => [...Array(length).keys()];
const isBytes = (value, length) => value instanceof Uint8Array && value.length === length;
const sha256 = (...parts) => crypto.hash('sha256', join(...parts), 'buffer');
function check(holds, name, problem) {
  if (holds) return;
  console.error(`NOT VERIFIED (${name}): ${problem.replace(/[^ -~]/g, '?')}`);
  process.exit(1);
}
const need = (holds, what) => check(holds, 'encoding', `invalid ${what}`);
// The libraries throw for what they cannot decode.
process.on('uncaughtException', (error) => check(false, error.syscall ? 'usage' : 'encoding', error.message));

// The hash H of §0. A field is bytes, a text, an integer, or a list of fields.
const minimal = (n) => (n === 0 ? join() : join(minimal(Math.floor(n / 256)), [n % 256]));
function field(value) {
  if (Array.isArray(value)) return join(field(value.length), ...value.map(field));
  const bytes = typeof value === 'number' ? minimal(value) : join(value);
  const bits = bytes.length === 0 ? [0] : minimal(8 * bytes.length);
  return join([bits.length], bits, bytes);
}
function H(tag, fields, outputLength = 32) {
  const bits = minimal(8 * outputLength);
  const input = join(field(`ecdsa-mpc/v1/${tag}`), ...fields.map(field), bits, [bits.length]);
  return crypto.createHash('shake256', { outputLength }).update(input).digest();
}

// Encrypt: HPKE (RFC 9180) or RSA-OAEP (RFC 8017 §7.1.1), with the coins as the only randomness.
const hmac = (key, data) => crypto.createHmac('sha256', key).update(data).digest();
const [kem, hpke] = [join('HPKE-v1KEM', [0, 16]), join('HPKE-v1HPKE', [0, 16, 0, 1, 0, 2])].map((suite) => ({
  extract: (salt, label, ikm) => hmac(salt, join(suite, label, ikm)),
  expand: (key, label, info, n) => hmac(key, join([0, n], suite, label, info, [1])).subarray(0, n),
}));
function encryptHpke(ek, info, scalar, coins) {
  const prk = kem.extract('', 'dkp_prk', coins);
  const candidate = (n) => kem.expand(prk, 'candidate', [n], 32);
  const ecdh = crypto.createECDH('prime256v1');
  ecdh.setPrivateKey(candidate(range(256).find((n) => p256.utils.isValidSecretKey(candidate(n)))));
  const [enc, pkR] = [ecdh.getPublicKey(), ek.subarray(-65)];
  const dh = kem.extract('', 'eae_prk', ecdh.computeSecret(pkR));
  const secret = hpke.extract(kem.expand(dh, 'shared_secret', join(enc, pkR), 32), 'secret', '');
  const context = join([0], hpke.extract('', 'psk_id_hash', ''), hpke.extract('', 'info_hash', info));
  const nonce = hpke.expand(secret, 'base_nonce', context, 12);
  const cipher = crypto.createCipheriv('aes-256-gcm', hpke.expand(secret, 'key', context, 32), nonce);
  return join(enc, cipher.update(scalar), cipher.final(), cipher.getAuthTag());
}
function masked(bytes, seed) {
  const mask = join(...range(Math.ceil(bytes.length / 32)).map((block) => sha256(seed, [0, 0, 0, block])));
  return bytes.map((byte, k) => byte ^ mask[k]);
}
function encryptRsa(ek, info, scalar, coins) {
  const db = masked(join(sha256(), Buffer.alloc(254), [1], scalar, H('pve bind', [info])), coins);
  const key = { key: ek, ...SPKI, padding: crypto.constants.RSA_NO_PADDING };
  return crypto.publicEncrypt(key, join([0], masked(coins, db), db));
}

// Read the file.
const [path, wantedKey, wantedParty, wantedRecoveryKey] = process.argv.slice(2);
check(process.argv.length === 6, 'usage', 'give FILE PUBLIC-KEY-HEX PARTY RECOVERY-KEY-PEM-OR-SHA256');
const text = readFileSync(path, 'utf8').replace(/\s/g, '').toLowerCase();
const bytes = Buffer.from(text, 'hex');
check(!/^(ecdsa-mpc|6563647361)/.test(text), 'unsupported', 'this is a backup of the library');
need(hex(bytes) === text, 'file: it is not hex, saved as UTF-8');
const file = decode(bytes, { allowUndefined: false });
const { format, version, curve, scheme, label, epoch, party, policy, history = null, ...byteFields } = file;
const { publicKey, publicShares, keyId, shid, recipient, salt, closed, seeds, rows, ...extra } = byteFields;
const { sid, chainCode, onceWhole, network, ...extraHistory } = history ?? {};
need(format === 'ecdsa-mpc backup' && bytes.equals(encode(file)), 'file: it is no backup in canonical CBOR');
const isKnown = version <= 3 && Object.hasOwn(CURVES, curve) && ['hpke-p256', 'rsa-oaep'].includes(scheme);
check(isKnown, 'unsupported', `this example cannot check version ${version} with ${curve} and ${scheme}`);
need(Object.keys({ ...extra, ...extraHistory }).length === 0, 'field');
need(network === undefined || NETWORKS.includes(network), 'network');
need(version === (network ? 3 : 'history' in file ? 2 : 1), 'version');
const isHistory = isBytes(sid, 32) && isBytes(chainCode, 32) && typeof onceWhole === 'boolean';
need(history === null || isHistory, 'history');
need(label.match(/^[ -~]{1,128}$/) && epoch === epoch >>> 0, 'label or epoch');
need(isBytes(keyId, 16) && isBytes(shid, 32) && isBytes(salt, 32), 'id or salt');

const key = crypto.createPublicKey({ key: recipient, ...SPKI });
const { namedCurve, modulusLength, publicExponent } = key.asymmetricKeyDetails;
const isRsa = key.asymmetricKeyType === 'rsa' && modulusLength === 3072 && publicExponent === 65537n;
const isP256 = namedCurve === 'prime256v1' && recipient.length === 91 && recipient.at(-65) === 4;
need((scheme === 'rsa-oaep' ? isRsa : isP256) && key.export(SPKI).equals(recipient), 'recovery key');

const { Point } = CURVES[curve];
const prefix = curve === 'Ed25519' ? [0xed] : [];
const bytesOf = (P) => join(prefix, P.toBytes());
const [X, ...points] = [publicKey, ...publicShares].map((encoded) => {
  const P = Point.fromBytes(encoded.subarray(prefix.length));
  need(!P.is0() && P.isTorsionFree() && bytesOf(P).equals(encoded), 'point');
  return P;
});

need(isBytes(closed, CLOSED) && closed.every((j, k) => k === 0 || j > closed[k - 1]), 'closed positions');
const hidden = new Set([...closed].flatMap((j) => range(9).map((up) => (M + j) >> up)));
const cover = range(2 * M).filter((v) => !hidden.has(v) && hidden.has(v >> 1));
need(isBytes(seeds, 16 * cover.length) && rows.length === CLOSED, 'number of seeds or rows');
for (const row of rows) need(Object.keys(row).length === 2 && isBytes(row.c, isRsa ? 384 : 113), 'row');
for (const { z } of rows) need(isBytes(z, 32) && toNumber(z) < Point.Fn.ORDER, 'scalar');

// Check the sharing. By finite differences, the value of a gate is f(0) = f(1) − Δf(1) + Δ²f(1) − …
const shares = new Map();
function valueAt(node) {
  if (typeof node === 'string') {
    need(!shares.has(node) && shares.size < points.length, 'list of parties');
    return shares.set(node, points[shares.size]).get(node);
  }
  const table = [node.slice(node[0] === 'threshold' ? 2 : 1).map(valueAt)];
  const k = { and: table[0].length, or: 1, threshold: node[1] }[node[0]];
  need(Number.isInteger(k) && k >= 1 && k <= table[0].length, 'policy');
  while (table.length <= k) table.push(table.at(-1).flatMap((P, u, row) => row[u + 1]?.subtract(P) ?? []));
  check(!table.pop().some((P) => !P.is0()), 'public-shares', 'they are not on one polynomial');
  return table.map(([first]) => first).reduceRight((sum, first) => first.subtract(sum));
}
const root = valueAt(policy);
need(shares.has(party) && shares.size === points.length, 'list of parties');
check(root.equals(X), 'public-shares', 'they do not add up to the public key');
check(H('key id', [curve, publicKey]).subarray(0, 16).equals(keyId), 'key-id', 'not the id of this key');
const record = [curve, publicKey, encode(policy), publicShares, epoch, chainCode, join([onceWhole]), sid];
const isShid = history === null || H('sharing/2', network ? [...record, network] : record).equals(shid);
check(isShid, 'sharing-id', 'not the id of this sharing');

// Compare with what the user expects.
const fingerprint = hex(sha256(recipient));
const isRecoveryKey = /^[0-9a-f]{64}$/i.test(wantedRecoveryKey)
  ? fingerprint === wantedRecoveryKey.toLowerCase()
  : key.equals(crypto.createPublicKey(readFileSync(wantedRecoveryKey)));
check(X.toHex(false) === wantedKey.toLowerCase(), 'public-key', `it is of the key ${X.toHex(false)}`);
check(party === wantedParty, 'party', `it holds the share of ${party}`);
check(isRecoveryKey, 'recovery-key', `it is encrypted to the key with SHA-256 ${fingerprint}`);

// Check the proof: rebuild the opened instances from their seeds, and the closed ones from their rows.
const Q = shares.get(party);
const sharing = [keyId, shid, epoch, party, publicKey, publicShares, encode(policy)];
if (history !== null) sharing.push(chainCode);
const info = H('pve info', [1, scheme, M, CLOSED, curve, label, ...sharing, bytesOf(Q), recipient, salt]);
const tree = new Map(cover.map((v, k) => [v, seeds.subarray(16 * k, 16 * k + 16)]));
for (const v of range(M)) {
  const children = tree.has(v) && H('pve tree', [info, v, tree.get(v)]);
  if (children) tree.set(2 * v, children.subarray(0, 16)).set(2 * v + 1, children.subarray(16));
}
const instances = range(M).map((j) => {
  const row = rows[closed.indexOf(j)];
  if (row) return { R: Point.BASE.multiplyUnsafe(toNumber(row.z)).subtract(Q), c: row.c };
  const expanded = H('pve instance', [info, j, tree.get(M + j)], 80);
  const r = toNumber(expanded.subarray(0, 48)) % Point.Fn.ORDER;
  const scalar = Buffer.from(r.toString(16).padStart(64, '0'), 'hex');
  const c = (isRsa ? encryptRsa : encryptHpke)(recipient, info, scalar, expanded.subarray(48));
  return { R: Point.BASE.multiplyUnsafe(r), c };
});
check(!instances.some(({ R }) => R.is0()), 'proof', 'an instance has no mask');
const firstMessage = [join(...instances.map(({ R }) => bytesOf(R))), join(...instances.map(({ c }) => c))];
const challenge = [...new Set(H('pve challenge', [info, ...firstMessage], 256))].slice(0, CLOSED);
check(Buffer.from(challenge).sort().equals(closed), 'proof', 'the recovery key may not open this backup');

console.log(`VERIFIED: the recovery key opens this backup to the share of ${party}
  Public key:   ${X.toHex(false)} (${curve})
  Sharing:      ${hex(shid)} (epoch ${epoch})
  Public share: ${hex(bytesOf(Q))}
  Recovery key: SHA-256 ${fingerprint} (${scheme})`);
