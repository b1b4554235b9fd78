/**
 * Creates the contents of the throw-away cluster of `ecdsa-mpc dev`: the files of its parties, its keys and
 * its API client.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readApprovalPolicy } from '../../policy/authoring/flaws.js';
import { APPROVE_ALSO_VALUES } from '../../policy/operations.js';
import { makeCertificates } from '../../signer/certificates/trial-ca.js';
import { loadCluster } from '../../signer/config/cluster.js';
import { loadSettings } from '../../signer/config/settings.js';
import { freePorts } from '../../signer/network/free-ports.js';
import type { ParamsOf } from '../../signer/party/operations/table.js';
import { Keystore } from '../../signer/storage/keystore/keystore.js';
import { readPassphrase } from '../../signer/storage/keystore/passphrase.js';
import { runCommand } from '../endpoints/control/client.js';
import { requestOperation } from '../endpoints/control/operations.js';
import { configIn, PARTIES, settingsIn, socketIn, stateIn } from './folder.js';
import type { ClusterDetails, ClusterKey, ClusterPlan } from './messages.js';
import { policyText } from './rules.js';

const HOST = '127.0.0.1';
/**
 * The lowest scrypt cost that a keystore accepts. A higher cost would protect nothing, because the passphrase
 * is random and is stored next to the keys.
 */
const SCRYPT = { N: 2 ** 14, r: 8, p: 1 };

type NewKey = ParamsOf<'keygen'> & Pick<ClusterKey, 'name' | 'curve' | 'kinds'>;

const ETHEREUM = ['ethereum', 'ethereum-message', 'ethereum-typed-data', 'ethereum-authorization'] as const;
const X509 = ['certificate', 'certificate-request', 'crl', 'ocsp'] as const;
const KEYS: readonly NewKey[] = [
  { name: 'p256', curve: 'P-256', kinds: ['text', 'jwt', ...X509] },
  {
    name: 'secp256k1',
    curve: 'secp256k1',
    kinds: ['text', ...ETHEREUM, 'bitcoin', 'bitcoin-message'],
    network: 'regtest',
  },
  { name: 'eddsa', curve: 'Ed25519', kinds: ['text', 'jwt'] },
  // A key for Solana can sign no other message type.
  { name: 'solana', curve: 'Ed25519', kinds: ['solana'] },
  { name: 'taproot', curve: 'BIP-340', kinds: ['bitcoin'], network: 'regtest' },
];
const TREASURY: NewKey = { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum', 'text'] };

/** In the tour, only the treasury signs Ethereum transactions, so that `pay` needs no `--key`. */
const withoutPayments = (key: NewKey): NewKey => ({
  ...key,
  kinds: key.kinds.filter((kind) => kind !== 'ethereum'),
});

const writeJson = (path: string, value: object): void => writeFileSync(path, JSON.stringify(value, null, 2));

/**
 * Writes the files of all parties. Returns the URL of the API, the text of the plan's approval policy, and
 * the open key stores in the order of `PARTIES`. Throws `CONFIG` if the tokens, contracts, chains, nodes or
 * the policy are invalid.
 */
export async function writeFiles(
  folder: string,
  plan: ClusterPlan,
): Promise<{ url: string; policy: string | undefined; stores: Keystore[] }> {
  const { people, nodes, tokens, contracts, chains } = plan;
  const [api, ...addresses] = (await freePorts(HOST, 1 + 2 * PARTIES.length)).map(
    (port) => `${HOST}:${port}`,
  );
  const config = configIn(folder);
  writeJson(config, {
    ca_cert: 'certs/rootCA.pem',
    parties: PARTIES.map((name) => ({
      name,
      address: addresses.pop(),
      cert: `certs/${name}-cert.pem`,
      key: `certs/${name}-key.pem`,
    })),
    multiplication: 'ot',
    policy: { threshold: 2, of: PARTIES },
    tokens,
    contracts,
    chains,
  });
  const cluster = loadCluster(config);
  const consoles = Object.fromEntries(PARTIES.map((party) => [party, addresses.pop()!]));
  const origins = PARTIES.map((party) => [party, `http://${consoles[party]!.replace(HOST, 'localhost')}`]);
  const policy =
    plan.policy &&
    readApprovalPolicy(policyText(plan, Object.fromEntries(origins)), 'the approval policy').text;
  await makeCertificates(cluster);
  using passphrase = await readPassphrase({ file: join(folder, 'passphrase'), environment: {}, isNew: true });
  const stores: Keystore[] = [];
  for (const party of PARTIES) {
    const store = await Keystore.open({
      folder: stateIn(folder, party),
      party,
      passphrase,
      create: true,
      scrypt: SCRYPT,
    });
    writeJson(settingsIn(folder, party), {
      approval: 'auto',
      approveAlso: APPROVE_ALSO_VALUES,
      audit: { facts: true },
      backup: { to: null },
      nodes,
      api: party === 'alice' ? { address: api, tls: false, insecureSecrets: true } : undefined,
      consoleSend: people && nodes ? [TREASURY.name] : undefined,
      console: people || policy ? { address: consoles[party], signIn: true } : undefined,
    });
    loadSettings({ stateFolder: store.folder });
    stores.push(store);
  }
  return { url: `http://${api}`, policy, stores };
}

/** Creates the keys and the API client. The daemons must be running. */
export async function createKeys(folder: string, url: string, plan: ClusterPlan): Promise<ClusterDetails> {
  const socket = socketIn(folder, 'alice');
  const keys: ClusterKey[] = [];
  const wanted = KEYS.filter(({ name }) => plan.keys?.some((each) => each === name) ?? true);
  for (const key of plan.people ? [...wanted.map(withoutPayments), TREASURY] : wanted) {
    const { name, curve, kinds } = key;
    await requestOperation({ socket }, 'keygen', key);
    const { keyId, publicKey, pem, ethereum, bitcoin, solana } = await runCommand({ socket }, 'public-key', {
      key: name,
    });
    keys.push({ name, keyId, curve, kinds, publicKey, pem, ethereum, bitcoin, solana });
  }
  const { accessKeyId, secretAccessKey } = await runCommand({ socket }, 'add-client', {
    name: 'dev',
    keys: keys.map(({ name }) => name),
    may: ['sign', 'read', 'keygen', 'refresh', 'status', 'requests'],
  });
  return { url, secret: `${accessKeyId}.${secretAccessKey}`, socket, folder, keys };
}
