// The browser's party, in a Web Worker. It keeps its share in IndexedDB.
import { createParty } from 'ecdsa-mpc/protocol';
import { keccak256 } from 'viem';

/** Runs one request on the store, and resolves when its transaction is on the disk. */
const inStore = (request) =>
  new Promise((resolve, reject) => {
    const opening = indexedDB.open('wallet');
    opening.onupgradeneeded = () => opening.result.createObjectStore('wallet');
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      const transaction = opening.result.transaction('wallet', 'readwrite', { durability: 'strict' });
      const made = request(transaction.objectStore('wallet'));
      transaction.oncomplete = () => resolve(made.result);
      transaction.onabort = () => reject(transaction.error);
      opening.result.close();
    };
  });
const load = () => inStore((store) => store.get('key'));
const saveAs = (wallet) => (share) => inStore((store) => store.put({ wallet, share }, 'key'));

let connection;

/** Opens the socket, unless it is open. Each socket has a party object of its own. */
async function connect(token) {
  if (connection?.socket.readyState === WebSocket.OPEN) return connection;
  const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/party?token=${token}`);
  socket.binaryType = 'arraybuffer';
  await new Promise((resolve, reject) => {
    socket.onopen = resolve;
    socket.onerror = () => reject(new Error('no connection: open the link that the server has printed'));
  });
  const transport = {
    send: (_to, message) => socket.send(message),
    subscribe(receive) {
      const listener = ({ data }) => typeof data !== 'string' && receive('server', data);
      socket.addEventListener('message', listener);
      return () => socket.removeEventListener('message', listener);
    },
  };
  const party = createParty({ self: 'browser', transport });
  socket.onclose = () => party.close();
  connection = { socket, party };
  return connection;
}

/** Asks the server to make the same call, and makes it here. The server answers with text only to refuse. */
async function together(socket, request, call) {
  const session = crypto.randomUUID();
  const refusal = new AbortController();
  socket.onmessage = ({ data }) => {
    const answer = typeof data === 'string' ? JSON.parse(data) : undefined;
    if (answer?.session === session) refusal.abort(new Error(`the server refuses: ${answer.error}`));
  };
  socket.send(JSON.stringify({ ...request, session }));
  try {
    return await call({ session, signal: refusal.signal });
  } catch (error) {
    if (error.code === 'UNDECIDED') throw error;
    if (socket.readyState !== WebSocket.OPEN) throw new Error('the connection to the server has ended');
    throw refusal.signal.reason ?? error;
  }
}

const actions = {
  /** Returns the public key, if there is a key. */
  async open(peers, stored) {
    try {
      return stored && peers.party.publicKey(stored.share);
    } catch (error) {
      if (error.code !== 'UNDECIDED') throw error;
      // The key generation was cut off. Nobody has seen the address, so a new key may take its place.
      return await actions.refresh(peers, stored).catch(() => undefined);
    }
  },

  async keygen(peers, stored) {
    // Another tab may have created the key in the meantime.
    const existing = await actions.open(peers, stored);
    if (existing) return existing;
    const wallet = crypto.randomUUID();
    const { publicKey } = await together(peers.socket, { call: 'keygen', wallet }, (options) =>
      peers.party.keygen({
        ...options,
        curve: 'secp256k1',
        parties: ['browser', 'server'],
        save: saveAs(wallet),
      }),
    );
    return publicKey;
  },

  sign: ({ socket, party }, { wallet, share }, transaction) =>
    together(socket, { call: 'sign', wallet, transaction }, (options) =>
      party.sign({ ...options, share, digest: keccak256(transaction, 'bytes') }),
    ),

  async refresh({ socket, party }, { wallet, share }) {
    const { publicKey } = await together(socket, { call: 'refresh', wallet }, (options) =>
      party.refresh({ ...options, share, save: saveAs(wallet) }),
    );
    return publicKey;
  },
};

self.onmessage = async ({ data: { action, argument, token }, ports: [port] }) => {
  try {
    // All tabs share the store. The lock keeps two of them from refreshing at the same time.
    const result = await navigator.locks.request('wallet', async () =>
      actions[action](await connect(token), await load(), argument),
    );
    port.postMessage({ result });
  } catch (error) {
    port.postMessage({ error: error.message });
  }
};
