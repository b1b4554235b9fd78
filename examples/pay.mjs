// Pays on Ethereum or one of its chains, exactly once:
//   node examples/pay.mjs secp256k1 ADDRESS 0.05 ETH invoice-2041
// The key signs `ethereum`, and the daemon has a node. Running this again with the same id pays nothing more.
// Export ECDSA_MPC_URL and ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a client, or what
// `ecdsa-mpc dev --node URL` prints.
import { connect, MpcError } from 'ecdsa-mpc';

const [name, to, amount, asset, id, retry] = process.argv.slice(2);
if (id === undefined) {
  console.error('Usage: node pay.mjs KEY RECIPIENT AMOUNT ASSET ID [FAILED_BATCH]');
  process.exit(2);
}
try {
  // To fail over, pass a list with the address and the secret of each party.
  const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
  const key = await service.key(name);
  const onChange = ({ state, reason }) => console.error(reason ? `${state}: ${reason}` : state);
  const { hash } = await key.pay({ id, to, amount, asset }, { onChange, retry });
  console.log(hash);
} catch (error) {
  if (!(error instanceof MpcError)) throw error;
  console.error(error.message);
  // After any other error the payment may still be made, so only the same call may be repeated.
  if (error.payment?.state === 'failed')
    console.error(`Nothing was paid. To try again, add ${error.payment.batch} after the id.`);
  process.exitCode = error.exitStatus;
}
