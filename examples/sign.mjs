// Signs a text with a key of the cluster: node examples/sign.mjs state/alice/control.sock KEY "hello"
import { connect } from 'ecdsa-mpc';

const [socket, name, message] = process.argv.slice(2);
const service = await connect({ socket });
const key = await service.key(name);
const signature = await key.sign({ message });
console.log(Buffer.from(key.curve === 'Ed25519' ? signature.compact : signature.der).toString('hex'));
