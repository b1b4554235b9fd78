// The server. It checks each request, and passes it to the party in server-party.js. It also serves the page,
// and runs anvil as a local chain.
import { spawn } from 'node:child_process';
import { createHash, randomUUID, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { Worker } from 'node:worker_threads';
import { keccak256, parseEther, parseTransaction } from 'viem';
import { preview } from 'vite';
import { WebSocketServer } from 'ws';

/** The second share protects something only if the server reads what it signs, and hashes it itself. */
function digestOf(transaction) {
  const { type, chainId, to, data, value = 0n, gas = 0n, maxFeePerGas = 0n } = parseTransaction(transaction);
  const isPayment = type === 'eip1559' && chainId === 31337 && to && !data;
  if (!isPayment || value + gas * maxFeePerGas > parseEther('1'))
    throw new Error('it signs only plain payments on the local chain, of at most 1 ETH with their fee');
  return keccak256(transaction, 'bytes');
}

const SAVING_CALLS = ['keygen', 'refresh', 'register'];
const CALLS = [...SAVING_CALLS, 'sign', 'upload', 'download'];
const lastTurns = new Map();

/**
 * Runs `act` after the wallet's earlier ones. The library's own lock covers only one thread, and two calls
 * that save at once can lose the key. Several servers need a lock in their database.
 */
function inTurn(wallet, act) {
  const turn = Promise.resolve(lastTurns.get(wallet)).then(act, act);
  lastTurns.set(wallet, turn);
  return turn.finally(() => lastTurns.get(wallet) === turn && lastTurns.delete(wallet));
}

/** Each connection has a thread, because its party computes for seconds, and nobody else should wait. */
function serve(socket) {
  const thread = new Worker(new URL('./server-party.js', import.meta.url));
  const ended = new Promise((resolve) => thread.on('exit', () => resolve([{}])));
  thread.on('message', (message) => socket.send(message));
  thread.on('exit', () => socket.close());
  socket.on('close', () => thread.terminate());
  for (const side of [thread, socket]) side.on('error', (error) => console.error(error.message));

  /** Resolves when the thread has answered or ended. Until then it may still save. */
  async function ask(request) {
    const { port1, port2 } = new MessageChannel();
    thread.postMessage({ request, port: port2 }, [port2]);
    const [answer] = await Promise.race([once(port1, 'message'), ended]);
    port1.close();
    return answer;
  }

  socket.on('message', async (data, isBinary) => {
    if (isBinary) return thread.postMessage(data);
    let request;
    try {
      request = JSON.parse(data);
      const { call, session, wallet } = request;
      if (typeof wallet !== 'string' || !/^[0-9a-f-]{36}$/.test(wallet))
        throw new Error('that is not the id of a wallet');
      if (!CALLS.includes(call)) throw new Error('there is no such call');
      if (call === 'sign') request.digest = digestOf(request.transaction);
      const { result, error } = await (SAVING_CALLS.includes(call)
        ? inTurn(wallet, () => ask(request))
        : ask(request));
      // A page of version 0.6 takes any answer for a refusal.
      if (result || error) socket.send(JSON.stringify({ session, result, error }));
    } catch (error) {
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
// A real server needs wss:// and its users' login. It checks that a wallet belongs to the user, and limits
// each user's connections and requests. Before a recovery it ends the lost device's login: until the
// recovery has settled a thief can pay, and at any time they can hold up the wallet's refreshes.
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
    // Any script on this origin can read the browser's share. Without WebAssembly, the library would be
    // slower and not constant-time. This keyword allows only WebAssembly, and not `eval`.
    headers: { 'content-security-policy': "script-src 'self' 'wasm-unsafe-eval'" },
    proxy: { '/rpc': { target: await startAnvil(), rewrite: () => '/' } },
  },
}).catch((error) => {
  console.error(`${error.message}; the variable PORT chooses another`);
  process.exit(1);
});
new WebSocketServer({ server: httpServer, verifyClient, maxPayload: 2 ** 20 }).on('connection', serve);
console.log(`Open http://127.0.0.1:${httpServer.address().port}/#${token}`);
