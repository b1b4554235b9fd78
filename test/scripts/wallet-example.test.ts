// Tests examples/wallet in Chromium, its server with clients in Node.js, and the bundle of the library.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { bytesToHex, type Hex, hexToBytes, keccak256, serializeTransaction } from 'viem';
import { publicKeyToAddress } from 'viem/accounts';
import {
  createBackup,
  createParty,
  createRecoveryKey,
  isSettled,
  recoverShare,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { readShare, writeShare } from '#src/mpc/library/share.js';
import { freePort } from '../support/network/ports.js';
import { violations } from '../support/programs/axe.js';
import { NO_BROWSER, newBrowser, newPage } from '../support/programs/browser.js';
import { bundle } from '../support/programs/bundle.js';
import { REPOSITORY } from '../support/repository.js';
import { installPackages, press, startExample, statusOf } from './wallet-example.js';

const LIBRARY = join(REPOSITORY, 'dist/mpc/library/protocol.js');
const { readCode, writeCode } = await import(
  `${pathToFileURL(join(REPOSITORY, 'examples/wallet/recovery-code.js'))}`
);
const example = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-wallet-'));

/**
 * The library as the server sees it. If a named pipe exists, a verification blocks its thread on it, as a long
 * computation would. If the test then writes anything, the thread ends before it has saved.
 */
const PROBE = `
  import assert from 'node:assert';
  import { existsSync, readFileSync } from 'node:fs';
  import { isMainThread } from 'node:worker_threads';
  import * as library from '${pathToFileURL(LIBRARY)}';
  assert.ok(!isMainThread);
  export const { createParty } = library;
  export function verifyBackup(options) {
    const pipe = library.isSettled(options.share) ? 'last-save' : 'first-save';
    if (existsSync(pipe) && readFileSync(pipe).length > 0) process.exit();
    return library.verifyBackup(options);
  }`;

let port: number;
let server: Awaited<ReturnType<typeof startExample>>;
before(async () => {
  const source = join(REPOSITORY, 'examples/wallet');
  for (const name of readdirSync(source).filter((name) => /\.(js|json|html)$/.test(name)))
    cpSync(join(source, name), join(example, name));
  installPackages(example);
  const library = join(example, 'node_modules/ecdsa-mpc');
  const exports = { './protocol': { node: './probe.js', default: './protocol.js' } };
  mkdirSync(library);
  writeFileSync(join(library, 'package.json'), JSON.stringify({ type: 'module', exports }));
  writeFileSync(join(library, 'probe.js'), PROBE);
  writeFileSync(join(library, 'protocol.js'), `export * from ${JSON.stringify(LIBRARY)};`);
  port = await freePort();
  server = await startExample(example, port);
});
after(async () => {
  await server?.stop();
  // After a failure, a pipe that nobody has opened would keep this process alive.
  for (const name of readdirSync(example).filter((name) => name.endsWith('-save')))
    openSync(join(example, name), 'r+');
  rmSync(example, { recursive: true });
});

/** Resolves when the server is blocked in that `save`. Returns a function that lets it go on, or crash. */
async function blockAt(save: 'first-save' | 'last-save') {
  const path = join(example, save);
  execFileSync('mkfifo', [path]);
  const pipe = await open(path, 'w');
  rmSync(path);
  return async (how: 'go on' | 'crash'): Promise<void> => {
    if (how === 'crash') await pipe.write(how);
    await pipe.close();
  };
}

const fileOf = (wallet: string): string => join(example, `state/${wallet}.share`);
const storedOf = (wallet: string): Record<'share' | 'backup', Hex> =>
  JSON.parse(readFileSync(fileOf(wallet), 'utf8'));

/** Connects to the server. Without further arguments, its calls are those of the page of 0.6.0. */
async function connect(wallet: string = randomUUID(), given?: Uint8Array) {
  const WebSocket = createRequire(join(example, 'package.json'))('ws');
  const socket = new WebSocket(server.link.replace('http', 'ws').replace('#', 'party?token='));
  await once(socket, 'open');
  const send = (request: object): void => socket.send(JSON.stringify({ wallet, ...request }));
  const party = createParty({
    self: 'browser',
    transport: {
      send: (_to, message) => socket.send(message),
      subscribe(receive) {
        socket.on('message', (data: Buffer, isBinary: boolean) => isBinary && receive('server', data));
        return () => {};
      },
    },
  });
  socket.on('close', () => party.close());

  function ask(request: object, session = randomUUID()): Promise<{ error?: string }> {
    send({ ...request, session });
    return new Promise((resolve) =>
      socket.on('message', (data: Buffer, isBinary: boolean) => {
        const answer = isBinary ? undefined : JSON.parse(data.toString());
        if (answer?.session === session) resolve(answer);
      }),
    );
  }

  function together<T>(request: object, call: (session: string) => Promise<T>): Promise<T> {
    const session = randomUUID();
    return Promise.race([call(session), ask(request, session).then(({ error }) => assert.fail(`${error}`))]);
  }

  const client = {
    wallet,
    share: given!,
    ask,
    send,
    keygen: () =>
      together({ call: 'keygen' }, (session) =>
        party.keygen({ session, curve: 'secp256k1', parties: ['browser', 'server'], save }),
      ),
    sign() {
      const transaction = serializeTransaction({
        type: 'eip1559',
        chainId: 31337,
        to: `0x${'1'.repeat(40)}`,
      });
      return together({ call: 'sign', transaction }, (session) =>
        party.sign({ session, share: client.share, digest: keccak256(transaction, 'bytes') }),
      );
    },
    /** With `backupOf`, it settles and uploads what that returns. */
    refresh: (backupOf?: (share: Uint8Array) => unknown) =>
      together({ call: 'refresh', settle: backupOf && true }, (session) =>
        party.refresh({
          session,
          share: client.share,
          settle: backupOf && true,
          async save(share, previous) {
            save(share);
            if (backupOf && !isSettled(share) && !Buffer.from(share).equals(previous!))
              send({ call: 'upload', session, backup: await backupOf(share) });
          },
        }),
      ),
  };
  function save(share: Uint8Array): void {
    client.share = share;
  }
  return client;
}

/** Returns a client whose wallet has a verified backup. */
async function connectWithBackup() {
  const client = await connect();
  await client.keygen();
  const recoveryKey = createRecoveryKey();
  const publicKey = recoveryPublicKey(recoveryKey);
  const backupOf = async (share: Uint8Array) =>
    bytesToHex(await createBackup({ share, recoveryPublicKey: publicKey }));
  const first = { backup: await backupOf(client.share), recoveryPublicKey: bytesToHex(publicKey) };
  assert.equal((await client.ask({ call: 'register', ...first })).error, undefined);
  const recover = async () => {
    const backup = hexToBytes(storedOf(client.wallet).backup);
    return await connect(client.wallet, await recoverShare({ backup, recoveryKey }));
  };
  return { client, recoveryKey, backupOf, first, recover };
}

const faults: string[] = [];

async function openPage(): Promise<Page> {
  const page = await newPage(await newBrowser(), faults);
  await page.goto(server.link);
  assert.equal(await statusOf(page), '');
  return page;
}

/** Stores `record` in the page's IndexedDB if it is given, and returns what is stored. */
const recordOf = (page: Page, record?: { wallet: string; share: Uint8Array }) =>
  page.evaluate<{ wallet: string; share: number[] }>(`new Promise((resolve) => {
    const given = ${JSON.stringify(record && { ...record, share: [...record.share] })};
    indexedDB.open('wallet').onsuccess = ({ target }) => {
      const store = target.result.transaction('wallet', 'readwrite').objectStore('wallet');
      if (given) store.put({ ...given, share: Uint8Array.from(given.share) }, 'key');
      const got = store.get('key');
      store.transaction.oncomplete = () => resolve({ ...got.result, share: [...got.result.share] });
    };
  })`);

const textOf = async (page: Page, id: string): Promise<string> => (await page.locator(id).textContent())!;

async function recover(page: Page, code: string): Promise<string> {
  const field = page.getByLabel('Recovery code', { exact: true });
  if (!(await field.isVisible())) await page.getByText('Lost your browser?').click();
  await field.fill(code);
  return await press(page, 'Recover the wallet');
}

const PAID = /^Paid in block \d: 0x/;
const VERIFIED = /^The server has verified your backup/;

test('a page that only signs has at most 130 kB zipped, and no bundle has import.meta', async (t) => {
  const { length } = gzipSync(await bundle(example, LIBRARY, '{ createParty }'));
  t.diagnostic(`${length} bytes`);
  assert.ok(length <= 130_000, `${length} bytes`);
  // Only an ES module would keep it. React Native's compiler refuses it.
  const whole = await bundle(example, LIBRARY, '*', 'es');
  assert.match(whole, /as createParty\b/);
  for (const unwanted of [/import\.meta/, /['"`]node:|vite-browser-external|SharedArrayBuffer\(/])
    assert.equal(unwanted.exec(whole)?.[0], undefined);
});

test('a new browser recovers a wallet and pays, and the lost one no longer signs', {
  skip: NO_BROWSER,
}, async () => {
  const lost = await openPage();
  assert.match(await press(lost, 'Create a key'), /^Write down/);
  assert.equal(lost.workers().length, 1);
  // A worker has the policy of its own script.
  const { headers } = await fetch(lost.workers()[0]!.url());
  assert.equal(headers.get('content-security-policy'), "script-src 'self' 'wasm-unsafe-eval'");
  const code = await textOf(lost, '#code');
  assert.deepEqual(await violations(lost), []);
  assert.match(await press(lost, 'I have written it down'), /^The wallet is ready/);
  assert.match(await textOf(lost, '#backup'), VERIFIED);
  assert.equal(await textOf(lost, '#code'), '');
  const record = await recordOf(lost);
  assert.deepEqual(Object.keys(record).sort(), ['address', 'backupKey', 'share', 'wallet']);
  const address = await textOf(lost, '#address');
  assert.match(await press(lost, 'Pay'), PAID);
  assert.match(await textOf(lost, '#balance'), /^9\.899\d+ ETH$/);

  // The fee counts towards the limit.
  await lost.getByLabel('Amount in ETH').fill('1');
  assert.match(await press(lost, 'Pay'), /^Failed: the server refuses: it signs only .* at most 1 ETH/);
  await lost.getByLabel('Amount in ETH').fill('0.1');

  const page = await openPage();
  const changed = (fields: object): string => writeCode({ ...readCode(code), ...fields });
  for (const [wrong, error] of [
    [code.slice(1), /^Failed: a recovery code has 18 groups/],
    [code.replace(/^./, (first) => (first === '0' ? '1' : '0')), /^Failed: the recovery code is mistyped/],
    [changed({ wallet: randomUUID() }), /^Failed: the server refuses: it has no share of this wallet/],
    [changed({ recoveryKey: createRecoveryKey() }), /^Failed: wrong recovery key/],
    [changed({ address: `0x${'1'.repeat(40)}` }), /^Failed: the backup is of another address/],
  ] as const) {
    assert.match(await recover(page, wrong), error);
    assert.ok(await page.locator('#wallet').isHidden());
  }

  // The new browser's share has settled, but the server still has the old one, so the lost browser pays.
  const crashed = blockAt('last-save').then((end) => end('crash'));
  assert.match(await recover(page, code.toUpperCase()), /^Failed: the refresh was cut off/);
  await crashed;
  assert.ok(await page.getByText('an older share may still sign').isVisible());
  assert.deepEqual(await violations(page), []);
  assert.match(await press(lost, 'Pay'), PAID);

  await server.stop();
  server = await startExample(example, port);
  await page.reload();
  assert.equal(await statusOf(page), '');
  assert.ok(await page.getByText('an older share may still sign').isHidden());
  assert.equal(await textOf(page, '#address'), address);
  assert.match(await textOf(page, '#backup'), VERIFIED);
  assert.match(await press(page, 'Pay'), PAID);

  const stored = storedOf(record.wallet);
  for (const button of ['Pay', 'Refresh the shares'])
    assert.match(await press(lost, button), /^Failed: another browser has replaced this share/);
  assert.deepEqual(storedOf(record.wallet), stored);
  assert.match(await recover(page, changed({ wallet: randomUUID() })), /^Failed: this browser has another/);

  // The backup has followed the refreshes.
  assert.match(await recover(lost, code), /^The wallet is recovered/);
  assert.match(await press(page, 'Pay'), /^Failed: another browser has replaced this share/);

  // A connection that has gone silent does not hold the lock of all tabs for ever.
  await lost.workers()[0]!.evaluate(`{
    WebSocket.prototype.send = () => {};
    const later = setTimeout;
    self.setTimeout = (run) => later(run);
  }`);
  assert.match(await recover(lost, code), /^Failed: the connection to the server has ended/);
  assert.deepEqual(faults, []);

  await page.goto(server.link.replace(/#.*/, '#guess'));
  await page.getByText('Failed: no connection').waitFor();
  faults.length = 0;
});

test('the page of 0.6.0 keeps working, and its wallet can get a recovery code', {
  skip: NO_BROWSER,
}, async () => {
  const old = await connect();
  await old.keygen();
  await old.refresh();
  await old.sign();
  // The server of 0.6.0 stored the bare share.
  writeFileSync(fileOf(old.wallet), hexToBytes(storedOf(old.wallet).share));

  const page = await openPage();
  await recordOf(page, { wallet: old.wallet, share: old.share });
  await page.reload();
  await statusOf(page);
  assert.match(await textOf(page, '#backup'), /^No backup/);
  await press(page, 'Create a recovery code');
  await press(page, 'I have written it down');
  assert.match(await textOf(page, '#backup'), VERIFIED);
  const record = await recordOf(page);

  old.share = Uint8Array.from(record.share);
  await old.sign();
  await assert.rejects(old.refresh(), /cannot renew the backup: reload it/);

  // A browser that does not know the registered key neither adopts it nor calls the backup its own.
  await recordOf(page, { wallet: old.wallet, share: old.share });
  await page.reload();
  await statusOf(page);
  assert.match(await textOf(page, '#backup'), /does not know/);
  assert.deepEqual(faults, []);
});

test('a backup that hides its address as an incomplete key recovers only that address', {
  skip: NO_BROWSER,
}, async () => {
  const { client, recoveryKey, backupOf } = await connectWithBackup();
  const { publicKey } = await client.refresh((share) => {
    using held = readShare(share);
    return backupOf(writeShare(held.shares, true));
  });
  const codeFor = (address: Hex): string => writeCode({ wallet: client.wallet, address, recoveryKey });
  const page = await openPage();
  assert.match(await recover(page, codeFor(`0x${'1'.repeat(40)}`)), /^Failed: .* of another address/);
  assert.ok(await page.locator('#wallet').isHidden());
  assert.match(
    await recover(page, codeFor(publicKeyToAddress(bytesToHex(publicKey)))),
    /^The wallet is recovered/,
  );
});

test('a stolen share can neither replace the recovery key nor ruin the backup', async () => {
  const { client: thief, backupOf, first, recover } = await connectWithBackup();
  const key = recoveryPublicKey(createRecoveryKey());
  const foreign = async (share: Uint8Array) =>
    bytesToHex(await createBackup({ share, recoveryPublicKey: key }));
  const own = { backup: await foreign(thief.share), recoveryPublicKey: bytesToHex(key) };
  assert.match((await thief.ask({ call: 'register', ...own })).error!, /already has a recovery code/);
  // This name would have the same file, and another lock.
  assert.match(
    (await thief.ask({ call: 'refresh', wallet: [thief.wallet] })).error!,
    /not the id of a wallet/,
  );

  const stored = storedOf(thief.wallet);
  for (const bad of [() => first.backup, () => undefined, foreign]) {
    const copy = await connect(thief.wallet, thief.share);
    await assert.rejects(copy.refresh(bad), { code: 'UNDECIDED' });
    assert.deepEqual(storedOf(thief.wallet), stored);
  }

  // The server stores the bytes that it has verified, and not the text that it was sent.
  await thief.refresh(async (share) => `${await backupOf(share)}zz`);
  // A late upload changes nothing.
  thief.send({ call: 'upload', session: randomUUID(), backup: first.backup });
  await thief.ask({ call: 'download' });
  await (await recover()).refresh(backupOf);
  await assert.rejects(thief.sign(), { code: 'DISAGREEMENT' });
});

test('the backup fits the server’s share, wherever a refresh is cut off', async () => {
  let { client, backupOf, recover } = await connectWithBackup();
  for (const save of ['last-save', 'first-save'] as const) {
    const crashed = blockAt(save).then((end) => end('crash'));
    await assert.rejects(client.refresh(backupOf));
    await crashed;
    client = await recover();
  }
  await client.refresh(backupOf);
  assert.ok(isSettled(hexToBytes(storedOf(client.wallet).share)));
});

test('a verification holds up only the calls that would save the same wallet', async () => {
  const { client, backupOf, first } = await connectWithBackup();
  const blocked = blockAt('first-save');
  const refreshed = client.refresh(backupOf);
  const end = await blocked;
  const second = await connect(client.wallet);
  let hasAnswer = false;
  const queued = second.ask({ call: 'register', ...first }).then(() => (hasAnswer = true));
  try {
    // A call that is not named by a plain string must not get around the queue.
    assert.equal((await second.ask({ call: ['refresh'] })).error, 'there is no such call');
    const other = await connect();
    await other.keygen();
    await other.sign();
    // The same thread has answered a later request, so the earlier one has not reached it.
    await second.ask({ call: 'download' });
    assert.equal(hasAnswer, false);
  } finally {
    await end('go on');
  }
  await Promise.all([refreshed, queued]);
});
