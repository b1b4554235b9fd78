// The page: buttons, and a viem account whose signatures come from the worker.
import {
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
import { toAccount } from 'viem/accounts';
import { foundry } from 'viem/chains';

// The party computes for seconds at a time, which would freeze the page.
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

const accountOf = (address) =>
  toAccount({
    address,
    async signTransaction(transaction) {
      const { r, s, recovery } = await ask('sign', serializeTransaction(transaction));
      const [rHex, sHex] = [r, s].map((part) => numberToHex(part, { size: 32 }));
      return serializeTransaction(transaction, { r: rHex, s: sHex, yParity: recovery });
    },
  });

const element = (id) => document.getElementById(id);

const BACKUPS = {
  none: 'No backup: if you lose this browser, you lose the money.',
  verified: 'The server has verified your backup, without opening it. Keep your recovery code.',
  foreign:
    'The backup is for a recovery code that this browser does not know. Recover with it, or move the money.',
};

async function show() {
  const wallet = await ask('describe');
  // A new code is the only thing on the page, until the user has written it down.
  if (wallet?.backup !== 'none') element('code').textContent = '';
  const hasCode = element('code').textContent !== '';
  element('new-code').hidden = !hasCode;
  element('recovery').hidden = hasCode;
  element('create').hidden = wallet !== undefined;
  element('wallet').hidden = wallet === undefined || hasCode;
  if (!wallet) return;
  const { address, backup, mustRefresh } = wallet;
  account = accountOf(address);
  element('address').textContent = address;
  element('backup').textContent = BACKUPS[backup];
  element('create-code').hidden = backup !== 'none';
  element('unsettled').hidden = !mustRefresh;
  if ((await chain.getBalance({ address })) === 0n)
    await chain.setBalance({ address, value: parseEther('10') });
  element('balance').textContent = `${formatEther(await chain.getBalance({ address }))} ETH`;
}

/** Runs `act` while the buttons are off, and shows the text that it returns, or its error. */
async function run(act) {
  const focused = document.activeElement;
  element('controls').disabled = true;
  element('status').textContent = 'Working…';
  const failure = (error) => `Failed: ${error.details ?? error.shortMessage ?? error.message}`;
  const text = await act().catch(failure);
  const problem = await show().catch(failure);
  element('status').textContent = text || problem || '';
  element('controls').disabled = false;
  (element('new-code').hidden ? focused : element('new-code')).focus();
}

async function createCode() {
  element('code').textContent = await ask('createCode');
  return 'Write down the recovery code.';
}

element('create').onclick = () =>
  run(async () => {
    // Without this, the browser may delete the share when its disk is nearly full.
    void navigator.storage.persist();
    await ask('keygen');
    return await createCode();
  });

element('create-code').onclick = () => run(createCode);

element('register').onclick = () =>
  run(async () => {
    await ask('register', element('code').textContent);
    return 'The wallet is ready, and has test ether.';
  });

element('refresh').onclick = () =>
  run(async () => {
    await ask('refresh');
    // A recovery that was cut off has left its code in the form.
    element('recover').reset();
    return 'Both shares are new, and older copies no longer sign. The address is the same.';
  });

element('recover').onsubmit = (event) => {
  event.preventDefault();
  const code = new FormData(event.target).get('code');
  run(async () => {
    void navigator.storage.persist();
    await ask('recover', code);
    event.target.reset();
    element('recovery').open = false;
    return 'The wallet is recovered, and the lost browser no longer signs.';
  });
};

element('wallet').onsubmit = (event) => {
  event.preventDefault();
  const { to, amount } = Object.fromEntries(new FormData(event.target));
  run(async () => {
    // A restarted anvil has forgotten the test ether.
    await show();
    const payment = { to: getAddress(to.trim()), value: parseEther(amount.trim()) };
    const hash = await chain.sendTransaction({ account, ...payment });
    const { blockNumber } = await chain.waitForTransactionReceipt({ hash, pollingInterval: 200 });
    return `Paid in block ${blockNumber}: ${hash}`;
  });
};

window.onhashchange = () => location.reload();

run(async () => {
  await ask('resume');
  return '';
});
