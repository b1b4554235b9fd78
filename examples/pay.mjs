// Makes a payment on Ethereum, ready to be sent: node examples/pay.mjs secp256k1 ADDRESS 0.05 The key signs
// `ethereum`. Every approver reads who gets how much, and the highest fee. Export ECDSA_MPC_URL and
// ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a client, or what `ecdsa-mpc dev` prints.
import { connect } from 'ecdsa-mpc';
import { accountOf } from 'ecdsa-mpc/viem';
import { parseEther, parseGwei } from 'viem';

const [name, to, amount] = process.argv.slice(2);
const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
const account = accountOf(await service.key(name));
const signed = await account.signTransaction({
  type: 'eip1559',
  chainId: 1,
  // With a connection to the chain, viem's wallet client fills in these four fields, and sends the payment.
  nonce: 0,
  gas: 21_000n,
  maxFeePerGas: parseGwei('30'),
  maxPriorityFeePerGas: parseGwei('1'),
  to,
  value: parseEther(amount),
});
console.log(signed);
