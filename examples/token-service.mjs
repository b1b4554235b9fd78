// A web service that gives out JSON Web Tokens, as a client of a daemon over HTTPS:
//   node examples/token-service.mjs 3000 p256
//   curl 'http://localhost:3000/?user=bob'
// The key signs `jwt`. Export ECDSA_MPC_URL and ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a
// client, or what `ecdsa-mpc dev` prints.
import { createHash, createPublicKey } from 'node:crypto';
import { createServer } from 'node:http';
import { connect } from 'ecdsa-mpc';

const [port, name] = process.argv.slice(2);
const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
const key = await service.key(name);
const alg = { 'P-256': 'ES256', secp256k1: 'ES256K', Ed25519: 'EdDSA' }[key.curve];
// Verifiers choose the key by its thumbprint (RFC 7638) while their key set has an old and a new key.
const { crv, kty, x, y } = createPublicKey(key.publicKey).export({ format: 'jwk' });
const kid = createHash('sha256').update(JSON.stringify({ crv, kty, x, y })).digest('base64url');
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

createServer(async ({ url: path }, response) => {
  const user = new URL(path, 'http://localhost').searchParams.get('user');
  const claims = { iss: 'example', sub: user, exp: Math.floor(Date.now() / 1000) + 3600 };
  const message = `${encode({ alg, typ: 'JWT', kid })}.${encode(claims)}`;
  try {
    const { compact } = await key.sign({ kind: 'jwt', message });
    response.end(`${message}.${Buffer.from(compact).toString('base64url')}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.message}\n`);
  }
}).listen(Number(port), 'localhost', () => console.log('ready'));
