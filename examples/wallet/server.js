// The server's party. It also serves the page, and runs anvil as a local chain. Its shares are in ./state.
import { spawn } from 'node:child_process';
import { createHash, randomUUID, timingSafeEqual } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { open, rename, writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { createParty } from 'ecdsa-mpc/protocol';
import { keccak256, parseEther, parseTransaction } from 'viem';
import { preview } from 'vite';
import { WebSocketServer } from 'ws';

const fileOf = (wallet) => {
  if (!/^[0-9a-f-]{36}$/.test(wallet)) throw new Error('that is not the id of a wallet');
  return `state/${wallet}.share`;
};

function load(wallet) {
  if (!existsSync(fileOf(wallet)))
    throw new Error('it has no share of this wallet; clear this site’s data to start again');
  return readFileSync(fileOf(wallet));
}

/** After a crash, the file has either the old share or the new one. */
const saveAs = (wallet) => async (share) => {
  const temporary = `state/${randomUUID()}.new`;
  await writeFile(temporary, share, { mode: 0o600, flush: true });
  await rename(temporary, fileOf(wallet));
  const folder = await open('state');
  await folder.sync().finally(() => folder.close());
};

const creating = new Set();

/** Each function checks a request of the browser, and throws to refuse it. */
const calls = {
  keygen(party, { session, wallet }) {
    if (creating.has(wallet) || existsSync(fileOf(wallet))) throw new Error('that wallet exists');
    creating.add(wallet);
    return party
      .keygen({ session, curve: 'secp256k1', parties: ['browser', 'server'], save: saveAs(wallet) })
      .finally(() => creating.delete(wallet));
  },

  // The second share protects something only if the server reads what it signs, and hashes it itself.
  sign(party, { session, wallet, transaction }) {
    const {
      type,
      chainId,
      to,
      data,
      value = 0n,
      gas = 0n,
      maxFeePerGas = 0n,
    } = parseTransaction(transaction);
    const isPayment = type === 'eip1559' && chainId === 31337 && to && !data;
    if (!isPayment || value + gas * maxFeePerGas > parseEther('1'))
      throw new Error('it signs only plain payments on the local chain, of at most 1 ETH with their fee');
    return party.sign({ session, share: load(wallet), digest: keccak256(transaction, 'bytes') });
  },

  refresh: (party, { session, wallet }) =>
    party.refresh({ session, share: load(wallet), save: saveAs(wallet) }),
};

function serve(socket) {
  const transport = {
    send: (_to, message) => socket.send(message),
    subscribe(receive) {
      const listener = (data, isBinary) => isBinary && receive('browser', data);
      socket.on('message', listener);
      return () => socket.off('message', listener);
    },
  };
  const party = createParty({ self: 'server', transport });
  socket.on('close', () => party.close());
  socket.on('error', (error) => console.error(error.message));
  socket.on('message', async (data, isBinary) => {
    if (isBinary) return;
    let request;
    try {
      request = JSON.parse(data);
      if (!Object.hasOwn(calls, request.call)) throw new Error('there is no such call');
      await calls[request.call](party, request);
      console.log(`${request.call}: done`);
    } catch (error) {
      console.error(`failed: ${error.message}`);
      // The library tells the peer of its own errors, and keeps their details on this machine.
      if (error.name !== 'MpcError')
        socket.send(JSON.stringify({ session: request?.session, error: error.message }));
    }
  });
}

function startAnvil() {
  const anvil = spawn('anvil', ['--port=0'], { stdio: ['ignore', 'pipe', 'inherit'] });
  process.on('exit', () => anvil.kill());
  return new Promise((resolve) => {
    anvil.on('error', () => {
      console.error('anvil is not on the path: install Foundry, or run `make wallet` in a clone');
      process.exit(1);
    });
    createInterface(anvil.stdout).on('line', (line) => {
      if (line.startsWith('Listening on ')) resolve(`http://${line.slice('Listening on '.length)}`);
    });
  });
}

// The transport must be authenticated and confidential. Here a token and the loopback interface see to that.
// A real server needs its users' login, and wss://.
mkdirSync('state', { recursive: true, mode: 0o700 });
if (!existsSync('state/token')) writeFileSync('state/token', randomUUID(), { mode: 0o600 });
const token = readFileSync('state/token', 'utf8');
const hashOf = (text) => createHash('sha256').update(text).digest();
const verifyClient = ({ req }) => timingSafeEqual(hashOf(req.url), hashOf(`/party?token=${token}`));

for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => process.exit(130));
// The browser keeps its share for one origin, so the port must stay the same.
const port = Number(process.env.PORT ?? 5180);
const { httpServer } = await preview({
  preview: {
    host: '127.0.0.1',
    port,
    strictPort: true,
    // Any script on this origin can read the browser's share.
    headers: { 'content-security-policy': "script-src 'self'" },
    proxy: { '/rpc': { target: await startAnvil(), rewrite: () => '/' } },
  },
}).catch((error) => {
  console.error(`${error.message}; the variable PORT chooses another`);
  process.exit(1);
});
new WebSocketServer({ server: httpServer, verifyClient, maxPayload: 2 ** 20 }).on('connection', serve);
console.log(`Open http://127.0.0.1:${httpServer.address().port}/#${token}`);
