/**
 * Compares the CPU time of our protocols with that of three Rust crates, called "peers" here. Cargo fetches
 * the crates, and builds the program in ./peers with them. On both sides, all parties of a 2-of-3 key run in
 * one thread, without network and disk.
 *
 * The first build takes about 5 CPU minutes, in dist/bench or in `CARGO_TARGET_DIR`. OpenSSL verifies every
 * signature of the crates, and no signatures are batched. The implementations differ:
 *
 * - Our signers make 128 base OTs when they first need them. dkls23 makes 256 for all pairs with the key.
 *   cait-sith stores none, and repeats them for every triple.
 * - A signature of cait-sith includes its two triples, which are nearly all of its cost. They can be made
 *   before the key exists. Our presignatures belong to one key and quorum.
 * - Our refresh erases the pairwise setups. The cheapest refresh of dkls23 re-randomises the stored OTs.
 *   cait-sith and FROST have only shares to refresh.
 * - Our times include each session's hello, echo broadcasts, the encoding and validation of messages, and a
 *   round that confirms new shares and setups. dkls23 and frost-ed25519 get their messages as values in
 *   memory. cait-sith encodes them.
 * - We re-randomise each presignature once the message is known, and cait-sith does not.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { verify } from 'node:crypto';
import { join, resolve } from 'node:path';
import { parsePolicy } from '#src/crypto/access/policy.js';
import { type Curve, curveByName } from '#src/crypto/curve/curve.js';
import type { KeyShare } from '#src/protocol/key-share.js';
import { otMultiplication } from '#src/protocol/multiplication/ot.js';
import { refreshRounds, refreshWithoutSetup, sharingState } from '#src/protocol/refresh.js';
import { confirmedSetup, confirmedSetupRounds } from '#src/protocol/setup.js';
import { runParties, type TestParty, valuesOf } from '#test/support/protocol/memory-network.js';
import { keygenAt, presignAt, signAt } from '#test/support/protocol/protocols.js';
import { schnorrItem, signSchnorrAt } from '#test/support/protocol/schnorr.js';
import { duration, middle, printTable, QUICK, ROOT, type Row, rounded } from './measure.js';

const OURS = 'ecdsa-mpc';
const PEERS = ['dkls23', 'cait-sith', 'frost-ed25519'] as const;
type Peer = (typeof PEERS)[number];

/** How often the two sides take turns, and how often a cheap step is repeated in one turn. */
const [TURNS, TIMES] = QUICK ? [1, 1] : [3, 15];

const MESSAGE = 'Hello, MPC World!';
const PARTIES = ['alice', 'bob', 'charlie'];
const SIGNERS = PARTIES.slice(0, 2);
const RECEIVERS = PARTIES.slice(0, 1);

interface Line {
  readonly name: string;
  /** The steps whose times add up to a cell. An implementation that is left out has no such operation. */
  readonly steps: { readonly [OURS]: readonly string[] } & Partial<Record<Peer, readonly string[]>>;
}

const LINES: readonly Line[] = [
  { name: 'key, without base OTs', steps: { [OURS]: ['key'], 'cait-sith': ['key'] } },
  {
    name: 'key, with base OTs for all pairs',
    steps: { [OURS]: ['key', 'setup of all'], dkls23: ['key with setup'] },
  },
  {
    name: 'key and first signature',
    steps: {
      [OURS]: ['key', 'setup of signers', 'signature'],
      dkls23: ['key with setup', 'signature'],
      'cait-sith': ['key', 'signature'],
    },
  },
  { name: 'refresh of the shares alone', steps: { [OURS]: ['refresh'], 'cait-sith': ['refresh'] } },
  {
    name: 'refresh, with new base OTs for all pairs',
    steps: { [OURS]: ['refresh', 'setup of all'], dkls23: ['refresh with setup'] },
  },
  {
    name: 'cheapest refresh and next signature',
    steps: {
      [OURS]: ['refresh', 'setup of signers', 'signature'],
      dkls23: ['refresh', 'signature'],
      'cait-sith': ['refresh', 'signature'],
    },
  },
  { name: 'signature', steps: { [OURS]: ['signature'], dkls23: ['signature'], 'cait-sith': ['signature'] } },
  { name: 'of it, after the presignature', steps: { [OURS]: ['last step'], 'cait-sith': ['last step'] } },
  ...['key', 'refresh', 'signature'].map((step) => ({
    name: `Ed25519 ${step}`,
    steps: { [OURS]: [`Ed25519 ${step}`], 'frost-ed25519': [step] },
  })),
];

/** The CPU times of each implementation's steps, in milliseconds. */
class Times {
  readonly #samples = new Map<string, number[]>();

  add(implementation: string, step: string, millis: number): void {
    const name = `${implementation}: ${step}`;
    this.#samples.set(name, [...(this.#samples.get(name) ?? []), millis]);
  }

  /** Returns the sum of the medians of these steps. */
  of(implementation: string, steps: readonly string[]): number {
    return steps.reduce((sum, step) => sum + middle(this.#samples.get(`${implementation}: ${step}`)!), 0);
  }

  /** Runs one of our steps `count` times, and returns the last result. */
  async measure<T>(step: string, count: number, act: () => Promise<T>): Promise<T> {
    const before = process.cpuUsage();
    const result = await act();
    const { user, system } = process.cpuUsage(before);
    this.add(OURS, step, (user + system) / 1000);
    return count > 1 ? await this.measure(step, count - 1, act) : result;
  }
}

/** Builds the peers' program, and returns its path. Returns undefined if cargo is not installed. */
function buildPeers(): string | undefined {
  if (spawnSync('cargo', ['--version']).status !== 0) return undefined;
  const target = resolve(process.env.CARGO_TARGET_DIR ?? join(ROOT, 'dist/bench/peers-build'));
  execFileSync('cargo', ['build', '--release', '--locked', '--target-dir', target], {
    cwd: join(ROOT, 'scripts/bench/peers'),
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  return join(target, 'release/peers');
}

/** Verifies a peer's signature with OpenSSL. The prefixes turn a bare public key into its DER form. */
function isValid(peer: string, publicKey: string, signature: string): boolean {
  const [hash, prefix] =
    peer === 'frost-ed25519'
      ? [null, '302a300506032b6570032100']
      : ['sha256', '3036301006072a8648ce3d020106052b8104000a032200'];
  return verify(
    hash,
    Buffer.from(MESSAGE),
    { key: Buffer.from(prefix + publicKey, 'hex'), format: 'der', type: 'spki', dsaEncoding: 'ieee-p1363' },
    Buffer.from(signature, 'hex'),
  );
}

function measurePeers(program: string, times: Times): void {
  const lines = execFileSync(program, [MESSAGE, String(TIMES)], { encoding: 'utf8' })
    .trimEnd()
    .split('\n');
  for (const [kind, peer = '', first = '', second = ''] of lines.map((line) => line.split('\t')))
    if (kind === 'cpu') times.add(peer, first, Number(second));
    else if (!isValid(peer, first, second)) throw new Error(`a signature of ${peer} is invalid`);
}

/** Runs a session of these parties, and returns their results in the same order. */
const among = async <T>(
  parties: readonly string[],
  act: (party: TestParty, index: number) => Promise<T>,
): Promise<T[]> => valuesOf(await runParties(parties, (party) => act(party, parties.indexOf(party.self))));

/** Creates a key, refreshes it, and returns the new shares. */
async function newShares(curve: Curve, prefix: string, times: Times): Promise<KeyShare[]> {
  const policy = parsePolicy({ threshold: SIGNERS.length, of: PARTIES }, PARTIES);
  const shares = await times.measure(`${prefix}key`, TIMES, () =>
    among(PARTIES, (party) => keygenAt(party, curve, policy)),
  );
  const rounds = refreshRounds(shares[0]!.sharing);
  return await times.measure(`${prefix}refresh`, TIMES, () =>
    among(PARTIES, (party, i) => party.session({ rounds }, (run) => refreshWithoutSetup(run, shares[i]!))),
  );
}

/** The receiver of each signature verifies it, as part of the protocol. */
async function measureEcdsa(curve: Curve, times: Times): Promise<void> {
  const ot = otMultiplication(curve);
  const shares = await newShares(curve, '', times);
  const setUp = (parties: readonly string[]) =>
    among(parties, (party, i) =>
      party.session({ rounds: confirmedSetupRounds(ot) }, (run) => confirmedSetup(run, ot, shares[i]!)),
    );
  await times.measure('setup of all', 1, () => setUp(PARTIES));
  const setups = await times.measure('setup of signers', 1, () => setUp(SIGNERS));
  const states = setups.map((setup, i) => sharingState(shares[i]!, setup));
  await times.measure('signature', 2 * TIMES, async () => {
    const made = await among(SIGNERS, (party, i) => presignAt(party, SIGNERS, states[i]!, ot));
    await times.measure('last step', 1, () =>
      among(SIGNERS, (party, i) => signAt(party, made[i]!, shares[i]!, Buffer.from(MESSAGE), RECEIVERS)),
    );
  });
}

async function measureEd25519(curve: Curve, times: Times): Promise<void> {
  const shares = await newShares(curve, 'Ed25519 ', times);
  const items = [schnorrItem(shares[0]!.sharing)];
  const delivery = { gate: async () => {}, receivers: RECEIVERS };
  await times.measure('Ed25519 signature', TIMES, () =>
    among(SIGNERS, (party, i) => signSchnorrAt(party, shares[i]!, items, delivery)),
  );
}

async function measureOurs(times: Times): Promise<void> {
  await measureEcdsa(curveByName('secp256k1'), times);
  await measureEd25519(curveByName('Ed25519'), times);
}

function rowOf({ name, steps }: Line, times: Times): Row {
  const ours = times.of(OURS, steps[OURS]);
  const theirs = PEERS.map((peer) => steps[peer] && times.of(peer, steps[peer]));
  const fastest = Math.min(...theirs.filter((millis) => millis !== undefined));
  const cells = [ours, ...theirs].map((millis) => (millis === undefined ? '–' : duration(millis)));
  return [name, ...cells, rounded(ours / fastest)];
}

export async function benchPeers(): Promise<void> {
  const program = buildPeers();
  if (program === undefined) return console.log("\nSkipping the peers: they need cargo, Rust's build tool.");
  // The first turn of our side is discarded, because Node.js is still compiling the code.
  if (!QUICK) await measureOurs(new Times());
  const times = new Times();
  for (let turn = 0; turn < TURNS; turn += 1) {
    measurePeers(program, times);
    await measureOurs(times);
  }
  printTable(
    'Other implementations',
    ['2 of 3, CPU of all parties', OURS, ...PEERS, 'ratio to the fastest peer'],
    LINES.map((line) => rowOf(line, times)),
  );
}
