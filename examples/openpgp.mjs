// Creates OpenPGP signatures (RFC 9580, version 4) with a P-256 key that signs `bytes`, for example for an apt
// repository: see docs/integrations/apt.md. Export ECDSA_MPC_URL and ECDSA_MPC_SECRET first: the HTTPS address
// and ID.SECRET of a client. ECDSA_MPC_CA_FILE names the certificate of the cluster's CA.
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { connect } from 'ecdsa-mpc';

const USAGE = `usage: node openpgp.mjs COMMAND (--key NAME --out FILE | --check CODE)
  export USER-ID     write the public key, with its self-signature
  clearsign FILE     write a text together with its signature, such as InRelease
  detach-sign FILE   write only the signature, such as Release.gpg
With --check and the code from a request's note, print the SHA-256 that approvers should see.`;

/** The key's creation time is part of its fingerprint. Never change it once you have published a key. */
const KEY_CREATED = 1_700_000_000;
const [VERSION, ECDSA, SHA256, CERTIFY_AND_SIGN] = [4, 19, 8, 3];
const P256 = Buffer.from('2a8648ce3d030107', 'hex');
const PACKET = { signature: 2, publicKey: 6, userId: 13 };
const SUBPACKET = { created: 2, issuerId: 16, keyFlags: 27, issuerFingerprint: 33 };
const SIGNATURE = { binary: 0x00, text: 0x01, certification: 0x13 };

const bytes = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
const hash = (algorithm, data) => createHash(algorithm).update(data).digest();
const bigEndian = (size, number) => Buffer.from(number.toString(16).padStart(2 * size, '0'), 'hex');
const withLength = (size, data) => bytes(bigEndian(size, data.length), data);
const packet = (type, body) => bytes([0xc0 | type, 0xff], withLength(4, body));
const subpacket = (type, body) => withLength(1, bytes([type], body));

/** A multiprecision integer: its length in bits, and its bytes without leading zeros. */
function mpi(data) {
  const number = BigInt(`0x${bytes(data).toString('hex')}`);
  const bits = number.toString(2).length;
  return bytes(bigEndian(2, bits), bigEndian(Math.ceil(bits / 8), number));
}

function crc24(data) {
  let sum = 0xb704ce;
  for (const byte of data) {
    sum ^= byte << 16;
    for (let bit = 0; bit < 8; bit += 1) sum = (sum << 1) ^ (sum & 0x800000 ? 0x1864cfb : 0);
  }
  return bigEndian(3, sum);
}

function armor(name, data) {
  const lines = [...data.toString('base64').match(/.{1,64}/g), `=${crc24(data).toString('base64')}`];
  return `-----BEGIN PGP ${name}-----\n\n${lines.join('\n')}\n-----END PGP ${name}-----\n`;
}

function publicKeyOf(point) {
  const body = bytes([VERSION], bigEndian(4, KEY_CREATED), [ECDSA], withLength(1, P256), mpi(point));
  const hashed = bytes([0x99], withLength(2, body));
  return { packet: packet(PACKET.publicKey, body), hashed, fingerprint: hash('sha1', hashed) };
}

/** Each command returns the `data` to sign, and a function that turns a signature packet into its output. */
const COMMANDS = {
  export(name, publicKey) {
    const userId = Buffer.from(name);
    return {
      type: SIGNATURE.certification,
      data: bytes(publicKey.hashed, [0xb4], withLength(4, userId)),
      subpackets: subpacket(SUBPACKET.keyFlags, [CERTIFY_AND_SIGN]),
      output: (signature) =>
        armor('PUBLIC KEY BLOCK', bytes(publicKey.packet, packet(PACKET.userId, userId), signature)),
    };
  },
  clearsign(file) {
    // The signature covers neither white space at the end of a line, nor the last line break.
    const lines = new TextDecoder('utf-8', { fatal: true })
      .decode(readFileSync(file))
      .replace(/\n$/, '')
      .split('\n')
      .map((line) => line.replace(/[ \t\r]+$/, ''));
    const escaped = lines.map((line) => line.replace(/^-/, '- -')).join('\n');
    return {
      type: SIGNATURE.text,
      data: lines.join('\r\n'),
      output: (signature) =>
        `-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n${escaped}\n${armor('SIGNATURE', signature)}`,
    };
  },
  'detach-sign': (file) => ({
    type: SIGNATURE.binary,
    data: readFileSync(file),
    output: (signature) => armor('SIGNATURE', signature),
  }),
};

/** Returns the `message` that the cluster signs. `finish` takes r and s as 64 bytes, and returns the output. */
function prepare(command, input, time, point) {
  const publicKey = publicKeyOf(point);
  const { fingerprint } = publicKey;
  const { type, data, subpackets = [], output } = COMMANDS[command](input, publicKey);
  const hashed = bytes(
    subpacket(SUBPACKET.created, time),
    subpacket(SUBPACKET.issuerFingerprint, bytes([VERSION], fingerprint)),
    subpackets,
  );
  const header = bytes([VERSION, type, ECDSA, SHA256], withLength(2, hashed));
  const message = bytes(data, header, [VERSION, 0xff], bigEndian(4, header.length));
  const digest = hash('sha256', message);
  const unhashed = withLength(2, subpacket(SUBPACKET.issuerId, fingerprint.subarray(-8)));
  const finish = (compact) => {
    const [r, s] = [mpi(compact.subarray(0, 32)), mpi(compact.subarray(32))];
    return output(packet(PACKET.signature, bytes(header, unhashed, digest.subarray(0, 2), r, s)));
  };
  return { fingerprint, message, digest, finish };
}

async function sign(command, input, name, out) {
  const { ECDSA_MPC_URL: url, ECDSA_MPC_SECRET: secret, ECDSA_MPC_CA_FILE: caFile } = process.env;
  const service = await connect({ url, secret, ca: caFile ? readFileSync(caFile, 'utf8') : undefined });
  const key = await service.key(name);
  if (key.curve !== 'P-256') throw new Error(`the key ${name} is on ${key.curve}, not on P-256`);
  const time = bigEndian(4, Math.floor(Date.now() / 1000));
  const { fingerprint, message, finish } = prepare(command, input, time, key.point);
  // The code has all that the message depends on besides the input, so an approver needs no API client.
  const note = `OpenPGP ${command} of ${input}, check code ${bytes(time, key.point).toString('base64url')}`;
  const { compact } = await key.sign({ kind: 'bytes', message }, { note });
  // A web server may be serving the old file, so replace it in one step.
  writeFileSync(`${out}.new`, finish(compact));
  renameSync(`${out}.new`, out);
  console.log(`Wrote ${out}, signed by ${fingerprint.toString('hex').toUpperCase()}`);
}

function check(command, input, code) {
  if (!/^[\w-]{92}$/.test(code)) throw new Error("copy the whole check code from the request's note");
  const decoded = Buffer.from(code, 'base64url');
  const { message, digest } = prepare(command, input, decoded.subarray(0, 4), decoded.subarray(4));
  console.log(`${message.length} bytes with SHA-256 ${digest.toString('hex')}`);
}

try {
  const options = { key: { type: 'string' }, out: { type: 'string' }, check: { type: 'string' } };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const [command, input] = positionals;
  if (positionals.length !== 2 || !Object.hasOwn(COMMANDS, command)) throw new Error(USAGE);
  if (values.check !== undefined) check(command, input, values.check);
  else if (values.key && values.out) await sign(command, input, values.key, values.out);
  else throw new Error(USAGE);
} catch (error) {
  console.error(error.hint ? `${error.message}\nhint: ${error.hint}` : error.message);
  process.exitCode = 1;
}
