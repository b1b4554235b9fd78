/** The lines of `status` about the Ethereum nodes, and about the balances of the keys that pay. */
import type { AccountStatus, NodeStatus, Status } from '../../signer/api/status-schemas.js';
import { field, type StatusLine } from './status-brief.js';

export const accountLines = ({ nodes = [], accounts = [] }: Status): StatusLine[] => [
  ...nodes.map((node) => field('Node', nodeText(node))),
  ...accounts.flatMap((account) => {
    const { key, keyName = key, chainName, address, balances, isGasLow, paymentsLeft, checked } = account;
    const amounts = balances.map(({ asset, amount }) => (amount ? `${amount} ${asset}` : `${asset} unknown`));
    const lines = [field('Balance', `${keyName} on ${chainName}: ${amounts.join(', ')}${ageText(checked)}`)];
    const covered = `${paymentsLeft} more ${paymentsLeft === 1 ? 'payment' : 'payments'}`;
    const advice = `send ${balances[0]?.asset} to ${address} on ${chainName}`;
    return isGasLow ? [...lines, field('Low gas', `${keyName} has gas for ${covered}: ${advice}`)] : lines;
  }),
];

const nodeText = ({ number, chainName, url, block, problem, checked }: NodeStatus): string =>
  `${number} for ${chainName} (${url}) ${problem ?? `works, at block ${block}`}${ageText(checked)}`;

function ageText(checked: AccountStatus['checked']): string {
  const minutes = Math.floor((Date.now() - Date.parse(checked)) / 60_000);
  return minutes < 1 ? '' : ` (${minutes} min ago)`;
}
