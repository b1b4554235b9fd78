// The browser's party, in a Web Worker. It keeps its share in IndexedDB.
import {
  createBackup,
  createParty,
  createRecoveryKey,
  isSettled,
  recoverShare,
  recoveryPublicKey,
} from 'ecdsa-mpc/protocol';
import { bytesToHex, hexToBytes, keccak256 } from 'viem';
import { publicKeyToAddress } from 'viem/accounts';
import { readCode, writeCode } from './recovery-code.js';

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

/**
 * The record has the `wallet`'s id and the `share`. A recovery code adds its `address`, and its public key as
 * `backupKey`. `mustRefresh` is set from the start of a refresh until it has settled.
 */
const load = () => inStore((records) => records.get('key'));

async function store(party, record) {
  // Anybody who knows the public recovery key can back up a key of their own, and would get the deposits.
  const address = addressOf(party, record.share);
  if (address && record.address && address !== record.address)
    throw new Error('the backup is of another address than the recovery code');
  await inStore((records) => records.put(record, 'key'));
}

/** Returns undefined if the key generation was cut off. */
function addressOf(party, share) {
  try {
    return publicKeyToAddress(bytesToHex(party.publicKey(share)));
  } catch (error) {
    if (error.code !== 'UNDECIDED') throw error;
  }
}

const backupOf = async (share, backupKey) =>
  bytesToHex(await createBackup({ share, recoveryPublicKey: hexToBytes(backupKey) }));

const ENDED = 'the connection to the server has ended';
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
  socket.addEventListener('close', () => party.close());
  connection = { socket, party };
  return connection;
}

/** Sends a request, and returns the server's answer, however long that takes. */
const send = (socket, request, session) =>
  new Promise((resolve, reject) => {
    const ended = () => reject(new Error(ENDED));
    if (socket.readyState !== WebSocket.OPEN) return ended();
    socket.onclose = ended;
    socket.onmessage = ({ data }) => {
      const answer = typeof data === 'string' ? JSON.parse(data) : undefined;
      if (answer?.session !== session) return;
      if (answer.error) reject(new Error(`the server refuses: ${answer.error}`));
      else resolve(answer.result);
    };
    socket.send(JSON.stringify({ ...request, session }));
  });

/** Gives up on a silent connection, because all tabs wait for the lock that the caller holds. */
function ask(socket, request) {
  let timer;
  const silence = new Promise((_, reject) => {
    timer = setTimeout(() => {
      socket.close();
      reject(new Error(ENDED));
    }, 30_000);
  });
  return Promise.race([send(socket, request, crypto.randomUUID()), silence]).finally(() =>
    clearTimeout(timer),
  );
}

/** Asks the server to make the same call, and makes it here. The server answers only to refuse. */
async function together(socket, request, call) {
  const session = crypto.randomUUID();
  const refusal = new AbortController();
  send(socket, request, session).catch((error) => refusal.abort(error));
  try {
    return await call({ session, signal: refusal.signal });
  } catch (error) {
    if (error.code === 'UNDECIDED') throw error;
    if (error.code === 'TIMEOUT') socket.close();
    if (socket.readyState !== WebSocket.OPEN) throw new Error(ENDED);
    if (error.code === 'DISAGREEMENT')
      throw new Error('another browser has replaced this share; if that was not you, recover the wallet now');
    throw refusal.signal.reason ?? error;
  }
}

const actions = {
  /** Repeats a refresh that was cut off. A refresh also completes a key generation that was cut off. */
  async resume(peers, stored) {
    if (stored && (stored.mustRefresh || !isSettled(stored.share))) await actions.refresh(peers, stored);
  },

  /** Returns what the page shows, if there is a key. */
  async describe({ socket, party }, stored) {
    const address = stored && addressOf(party, stored.share);
    if (!address) return undefined;
    // The server's key is only compared. A browser that backed up to it would hand the server its share.
    const { recoveryPublicKey } = await ask(socket, { call: 'download', wallet: stored.wallet });
    const registered = recoveryPublicKey === stored.backupKey ? 'verified' : 'foreign';
    return { address, backup: recoveryPublicKey ? registered : 'none', mustRefresh: stored.mustRefresh };
  },

  async keygen({ socket, party }, stored) {
    // Another tab may have created the key. An incomplete key may go, since nobody has seen its address.
    if (stored && addressOf(party, stored.share)) throw new Error('this browser already has a wallet');
    const wallet = crypto.randomUUID();
    const save = (share) => store(party, { wallet, share });
    await together(socket, { call: 'keygen', wallet }, (options) =>
      party.keygen({ ...options, curve: 'secp256k1', parties: ['browser', 'server'], save }),
    );
  },

  sign: ({ socket, party }, { wallet, share }, transaction) =>
    together(socket, { call: 'sign', wallet, transaction }, (options) =>
      party.sign({ ...options, share, digest: keccak256(transaction, 'bytes') }),
    ),

  async refresh({ socket, party }, stored) {
    const { wallet, backupKey } = stored;
    // `isSettled` cannot replace this mark: the server may keep its old share after this browser's is gone.
    await store(party, { ...stored, mustRefresh: true });
    const saveIn = (session) => async (share, previous) => {
      // A new share needs a new backup, and the later `save` that drops the old share does not. The server
      // verifies and stores it before it confirms the refresh. If you keep backups elsewhere, wait until
      // this one is on their disk, and only then store the share: the next refresh would confirm a stored
      // share, and the server would drop the last one that has a backup.
      if (backupKey && !isSettled(share) && bytesToHex(share) !== bytesToHex(previous)) {
        const backup = await backupOf(share, backupKey);
        socket.send(JSON.stringify({ call: 'upload', session, wallet, backup }));
      }
      await store(party, { ...stored, share, mustRefresh: true });
    };
    const { share } = await together(socket, { call: 'refresh', wallet, settle: true }, (options) =>
      party.refresh({ ...options, share: stored.share, settle: true, save: saveIn(options.session) }),
    ).catch((error) => {
      // The server may still wait for the backup, and would hold up the next refresh.
      socket.close();
      throw error.code === 'UNDECIDED' ? new Error('the refresh was cut off') : error;
    });
    await store(party, { ...stored, share, mustRefresh: false });
  },

  /** Saves nothing, because the code counts only once the user has written it down. */
  createCode: ({ party }, { wallet, share }) =>
    writeCode({ wallet, address: addressOf(party, share), recoveryKey: createRecoveryKey() }),

  async register(peers, stored, code) {
    const { wallet, address, recoveryKey } = readCode(code);
    // Another tab may have registered its code, whose key must stay in the record.
    if ((await actions.describe(peers, stored)).backup !== 'none')
      throw new Error('this wallet already has a recovery code');
    // The backup must fit the server's newest share, which may be from a refresh that was cut off.
    await actions.refresh(peers, stored);
    const { share } = await load();
    // Only the public key is kept, or a thief of this browser could recover again and again.
    const backupKey = bytesToHex(recoveryPublicKey(recoveryKey));
    await store(peers.party, { wallet, share, address, backupKey });
    const backup = await backupOf(share, backupKey);
    await ask(peers.socket, { call: 'register', wallet, backup, recoveryPublicKey: backupKey });
  },

  async recover(peers, stored, code) {
    const { wallet, address, recoveryKey } = readCode(code);
    if (stored && stored.wallet !== wallet && addressOf(peers.party, stored.share))
      throw new Error(
        'this browser has another wallet, whose share would be lost: use another browser profile',
      );
    const { backup } = await ask(peers.socket, { call: 'download', wallet });
    if (!backup) throw new Error('the server has no backup of this wallet');
    const share = await recoverShare({ backup: hexToBytes(backup), recoveryKey });
    const backupKey = bytesToHex(recoveryPublicKey(recoveryKey));
    // The lost browser has the same share, and signs until this refresh has settled.
    await actions.refresh(peers, { wallet, share, address, backupKey });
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
