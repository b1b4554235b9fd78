// Pays on Ethereum or one of its chains, exactly once:
//   node examples/pay.mjs secp256k1 ADDRESS 0.05 ETH invoice-2041
// The key signs `ethereum`, and the daemon has a node. Running this again with the same id pays nothing more.
// Export ECDSA_MPC_URL and ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a client, or what
// `ecdsa-mpc dev --node URL` prints.
import { connect, MpcError } from 'ecdsa-mpc';

const [name, to, amount, asset, id] = process.argv.slice(2);
if (id === undefined) {
  console.error('Usage: node pay.mjs KEY RECIPIENT AMOUNT ASSET ID');
  process.exit(2);
}
try {
  // To fail over, pass a list with the address and the secret of each party.
  const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
  const key = await service.key(name);
  const onChange = ({ state, reason }) => console.error(reason ? `${state}: ${reason}` : state);
  const { hash } = await key.pay({ id, to, amount, asset }, { onChange });
  console.log(hash);
} catch (error) {
  if (!(error instanceof MpcError)) throw error;
  console.error(error.message);
  // After any other error the payment may still be made, so a new id could pay twice.
  if (error.payment?.state === 'failed')
    console.error('Nothing was paid. To try again, add #2 to the id, then #3.');
  process.exitCode = error.exitStatus;
}
