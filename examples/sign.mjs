// Signs a text with a key of the cluster: node examples/sign.mjs p256 "hello" Export ECDSA_MPC_URL and
// ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a client, or what `ecdsa-mpc dev` prints.
import { connect } from 'ecdsa-mpc';

const [name, message] = process.argv.slice(2);
const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
const key = await service.key(name);
const signature = await key.sign({ kind: 'text', message });
console.log(Buffer.from(key.curve === 'Ed25519' ? signature.compact : signature.der).toString('hex'));
