// The page: buttons, and a viem account whose signatures come from the worker.
import {
  bytesToHex,
  createTestClient,
  formatEther,
  getAddress,
  http,
  numberToHex,
  parseEther,
  publicActions,
  serializeTransaction,
  walletActions,
} from 'viem';
import { publicKeyToAddress, toAccount } from 'viem/accounts';
import { foundry } from 'viem/chains';

// The party computes for up to a second at a time, which would freeze the page.
const worker = new Worker(new URL('./worker.js', import.meta.url), { type: 'module' });

/** Runs one of the worker's actions. */
const ask = (action, argument) =>
  new Promise((resolve, reject) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => ('error' in data ? reject(new Error(data.error)) : resolve(data.result));
    worker.postMessage({ action, argument, token: location.hash.slice(1) }, [port2]);
  });

const chain = createTestClient({ chain: foundry, mode: 'anvil', transport: http('/rpc') })
  .extend(publicActions)
  .extend(walletActions);

let account;

const accountOf = (publicKey) =>
  toAccount({
    address: publicKeyToAddress(bytesToHex(publicKey)),
    async signTransaction(transaction) {
      const { r, s, recovery } = await ask('sign', serializeTransaction(transaction));
      const [rHex, sHex] = [r, s].map((part) => numberToHex(part, { size: 32 }));
      return serializeTransaction(transaction, { r: rHex, s: sHex, yParity: recovery });
    },
  });

const element = (id) => document.getElementById(id);

async function show(publicKey) {
  if (publicKey) account = accountOf(publicKey);
  element('create').hidden = account !== undefined;
  element('wallet').hidden = account === undefined;
  if (!account) return;
  const { address } = account;
  if ((await chain.getBalance({ address })) === 0n)
    await chain.setBalance({ address, value: parseEther('10') });
  element('address').textContent = address;
  element('balance').textContent = `${formatEther(await chain.getBalance({ address }))} ETH`;
}

/** Runs `act` while the buttons are off, and shows the text that it returns, or its error. */
async function run(act) {
  element('controls').disabled = true;
  element('status').textContent = 'Working…';
  element('status').textContent = await act().catch(
    (error) => `Failed: ${error.details ?? error.shortMessage ?? error.message}`,
  );
  element('controls').disabled = false;
}

element('create').onclick = () =>
  run(async () => {
    // Without this, the browser may delete the share when its disk is nearly full.
    void navigator.storage.persist();
    await show(await ask('keygen'));
    return 'The key is ready, and has test ether.';
  });

element('refresh').onclick = () =>
  run(async () => {
    await show(await ask('refresh'));
    return 'Both shares are new. The address is the same.';
  });

element('wallet').onsubmit = (event) => {
  event.preventDefault();
  const { to, amount } = Object.fromEntries(new FormData(event.target));
  run(async () => {
    // A restarted anvil has forgotten the test ether.
    await show();
    const payment = { to: getAddress(to.trim()), value: parseEther(amount.trim()) };
    const hash = await chain.sendTransaction({ account, ...payment });
    const { blockNumber } = await chain.waitForTransactionReceipt({ hash, pollingInterval: 200 });
    await show();
    return `Paid in block ${blockNumber}: ${hash}`;
  });
};

window.onhashchange = () => location.reload();

run(async () => {
  await show(await ask('open'));
  return '';
});
