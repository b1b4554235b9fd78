// A web service that gives out JSON Web Tokens, as a client of a daemon over HTTPS:
//   URL=https://localhost:8443 ACCESS_KEY_ID=… SECRET_ACCESS_KEY=… NODE_EXTRA_CA_CERTS=certs/rootCA.pem \
//     node examples/token-service.mjs 3000
//   curl 'http://localhost:3000/?user=bob'
// The client has one key, which signs `jwt`.
import { createServer } from 'node:http';
import { connect } from 'ecdsa-mpc';

const { URL: url, ACCESS_KEY_ID: accessKeyId, SECRET_ACCESS_KEY: secretAccessKey } = process.env;
const service = await connect({ url, accessKeyId, secretAccessKey });
const key = await service.key();
const alg = { 'P-256': 'ES256', secp256k1: 'ES256K', Ed25519: 'EdDSA' }[key.curve];
const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');

createServer(async ({ url: path }, response) => {
  const user = new URL(path, 'http://localhost').searchParams.get('user');
  const claims = { iss: 'example', sub: user, exp: Math.floor(Date.now() / 1000) + 3600 };
  const message = `${encode({ alg, typ: 'JWT' })}.${encode(claims)}`;
  try {
    const { compact } = await key.sign({ kind: 'jwt', message });
    response.end(`${message}.${Buffer.from(compact).toString('base64url')}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.message}\n`);
  }
}).listen(Number(process.argv[2]), 'localhost', () => console.log('ready'));
