// The server's party for one connection, in a worker thread. Each wallet is one file in ./state.
import { EventEmitter, once } from 'node:events';
import { closeSync, existsSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import { createParty, verifyBackup } from 'ecdsa-mpc/protocol';

const bytesOf = (hex) => hex && Buffer.from(hex.slice(2), 'hex');
const hexOf = (bytes) => bytes && `0x${Buffer.from(bytes).toString('hex')}`;
const mapValues = (object, map) => Object.fromEntries(Object.entries(object).map(([k, v]) => [k, map(v)]));
const fileOf = (wallet) => `state/${wallet}.share`;

/** Returns the server's `share`. A recovery code adds `recoveryPublicKey`, and the browser's `backup`. */
function load(wallet) {
  if (!existsSync(fileOf(wallet)))
    throw new Error('it has no share of this wallet; use another server, or clear this site’s data');
  const bytes = readFileSync(fileOf(wallet));
  // Version 0.6 of this example stored only the share.
  return bytes.toString().startsWith('{') ? mapValues(JSON.parse(bytes), bytesOf) : { share: bytes };
}

/**
 * Verifies the backup against the share, and replaces both in one atomic write. So the stored backup always
 * fits the stored share, whenever the browser is lost, and whatever a thief uploads.
 */
async function store(wallet, record) {
  const { share, backup, recoveryPublicKey } = record;
  if (backup || recoveryPublicKey)
    await verifyBackup({ backup, holder: 'browser', share, recoveryPublicKey }).catch((error) => {
      throw new Error(`it cannot verify the backup: ${error.message}`);
    });
  // These calls are synchronous, so that no write can arrive after this thread has ended.
  const temporary = `state/${wallet}.new`;
  writeFileSync(temporary, JSON.stringify(mapValues(record, hexOf)), { mode: 0o600, flush: true });
  renameSync(temporary, fileOf(wallet));
  const folder = openSync('state');
  fsyncSync(folder);
  closeSync(folder);
}

const party = createParty({
  self: 'server',
  transport: {
    send: (_to, message) => parentPort.postMessage(message),
    subscribe(receive) {
      const listener = (data) => data instanceof Uint8Array && receive('browser', data);
      parentPort.on('message', listener);
      return () => parentPort.off('message', listener);
    },
  },
});

const uploads = new EventEmitter();

/** Each function throws to refuse its request. What it returns goes to the browser. */
const calls = {
  async keygen({ session, wallet }) {
    if (existsSync(fileOf(wallet))) throw new Error('that wallet exists');
    const save = (share) => store(wallet, { share });
    await party.keygen({ session, curve: 'secp256k1', parties: ['browser', 'server'], save });
  },

  async sign({ session, wallet, digest }) {
    await party.sign({ session, share: load(wallet).share, digest });
  },

  async refresh({ session, wallet, settle }) {
    const stored = load(wallet);
    // A page of version 0.6 neither settles nor uploads a backup.
    if (stored.backup && !settle) throw new Error('this page cannot renew the backup: reload it');
    // A call never ends while its `save` runs, so this wait needs a time limit of its own.
    const upload = once(uploads, `upload ${session}`, { signal: AbortSignal.timeout(60_000) });
    upload.catch(() => {});
    const save = async (share) => {
      // After a refresh that was cut off, the first `save` may only repeat the stored share.
      const [backup] = stored.backup && !stored.share.equals(share) ? await upload : [stored.backup];
      await store(wallet, { ...stored, share, backup });
    };
    await party.refresh({ session, share: stored.share, settle, save });
  },

  /** Passes a backup to the refresh that waits for it. A late upload finds none. */
  upload({ session, backup }) {
    uploads.emit(`upload ${session}`, bytesOf(backup));
  },

  /** Stores the first backup. The recovery key never changes, or a thief would replace it with their own. */
  async register({ wallet, backup, recoveryPublicKey }) {
    const stored = load(wallet);
    if (stored.recoveryPublicKey) throw new Error('this wallet already has a recovery code');
    await store(wallet, { share: stored.share, ...mapValues({ backup, recoveryPublicKey }, bytesOf) });
    return {};
  },

  download({ wallet }) {
    const { backup, recoveryPublicKey } = load(wallet);
    return mapValues({ backup, recoveryPublicKey }, hexOf);
  },
};

parentPort.on('message', async ({ request, port }) => {
  if (!request) return;
  try {
    port.postMessage({ result: await calls[request.call](request) });
  } catch (error) {
    console.error(`${request.call} has failed: ${error.message}`);
    // The library tells the peer of its own errors, and keeps their details on this machine.
    port.postMessage(error.name === 'MpcError' ? {} : { error: error.message });
  }
});
