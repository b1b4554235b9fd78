// A property test with random rules and transactions. LiteSVM executes the transactions that the rules allow.
import { test } from 'node:test';
import {
  amountOf,
  type Change,
  checkProperties,
  limitsOf,
  type Outcome,
  scaled,
  some,
  type Trial,
  type World,
} from '../../support/chain/properties.js';
import {
  accountOf,
  addressAt,
  builderFor,
  type Instruction,
  keyOf,
  library,
  limit,
  memo,
  NONCE,
  PAYEE,
  price,
  SPONSOR,
  STRANGER,
  spl,
  USDC,
  walletOf,
  web3,
} from '../../support/programs/solana.js';
import { type Chance, either } from '../../support/torture.js';

const kit = library('@solana/kit');
const svm = new (library('litesvm').LiteSVM)().withTransactionHistory(0n);
const [wallet, sponsor, OWN] = [walletOf(10), walletOf(3), addressAt(10)];
const tokens = [USDC, { ...USDC, address: addressAt(11), symbol: 'JUP', decimals: 9 }];
const [payees, strangers, unspendable] = [
  [PAYEE, addressAt(12)],
  [STRANGER],
  [USDC.address, '1'.repeat(31).concat('2')],
];
const owners = [OWN, ...payees, ...strangers, ...unspendable];
const holdings = tokens.flatMap((token) =>
  owners.map((owner) => ({ owner, token, account: accountOf(owner, token.address) })),
);
const holding = (owner: string, mint: string): unknown =>
  holdings.find((each) => each.owner === owner && each.token.address === mint)!.account;
const { sol, advance } = builderFor(OWN);

const create = (payer: string, owner: string, mint: string): Instruction =>
  spl.createAssociatedTokenAccountIdempotentInstruction(
    keyOf(payer),
    holding(owner, mint),
    keyOf(owner),
    keyOf(mint),
  );

function send(message: Uint8Array, ...signers: readonly unknown[]): boolean {
  const transaction = new web3.VersionedTransaction(web3.VersionedMessage.deserialize(message));
  transaction.sign(signers);
  return svm.sendTransaction(kit.getTransactionDecoder().decode(transaction.serialize())).err === undefined;
}

const prepare = (seed: number, ...instructions: Instruction[]): boolean =>
  send(builderFor(SPONSOR).message(instructions, { hash: svm.latestBlockhash() }), sponsor, walletOf(seed));

const setBalance = (address: string, lamports: bigint): void =>
  svm.setAccount({
    address,
    lamports,
    data: new Uint8Array(),
    space: 0n,
    executable: false,
    programAddress: '1'.repeat(32),
  });

function setUp(): void {
  for (const owner of [SPONSOR, ...owners]) if (owner !== USDC.address) setBalance(owner, 10n ** 16n);
  const [fromPubkey, lamports] = [keyOf(SPONSOR), 1e7];
  for (const [at, { address, decimals }] of tokens.entries())
    prepare(
      [5, 11][at]!,
      web3.SystemProgram.createAccount({
        fromPubkey,
        newAccountPubkey: keyOf(address),
        lamports,
        space: spl.MINT_SIZE,
        programId: spl.TOKEN_PROGRAM_ID,
      }),
      spl.createInitializeMint2Instruction(keyOf(address), decimals, fromPubkey, null),
      create(SPONSOR, OWN, address),
      create(SPONSOR, PAYEE, address),
      spl.createMintToInstruction(keyOf(address), holding(OWN, address), fromPubkey, 10n ** 18n),
    );
  prepare(
    4,
    ...web3.SystemProgram.createNonceAccount({
      fromPubkey,
      noncePubkey: keyOf(NONCE),
      authorizedPubkey: keyOf(OWN),
      lamports,
    }).instructions,
  );
  svm.expireBlockhash();
}

const balances = (): Change[] => [
  ...owners.map((owner) => ({ owner, asset: 'SOL', gain: scaled(svm.getBalance(owner), 9) })),
  ...holdings.map(({ owner, token, account }) => {
    const { data } = svm.getAccount(account.toBase58());
    return {
      owner,
      asset: token.symbol,
      gain: data?.length ? scaled(Buffer.from(data).readBigUInt64LE(64), token.decimals) : 0n,
    };
  }),
];

/**
 * Executes a message, and returns the balance changes. All SOL that leaves the key and does not reach one of
 * `owners` counts as the fee.
 */
function run(message: Uint8Array, signers: readonly unknown[]): Outcome | undefined {
  // Close the recipients' token accounts, so that their rent must be paid again.
  for (const { owner, account } of holdings)
    if (owner !== OWN && owner !== PAYEE) setBalance(account.toBase58(), 0n);
  const [before, nonce] = [balances(), svm.getAccount(NONCE)];
  const isDone = send(message, ...signers);
  svm.setAccount(nonce);
  const changes = balances().map((each, at) => ({ ...each, gain: each.gain - before[at]!.gain }));
  const fee = changes.reduce((all, { asset, gain }) => (asset === 'SOL' ? all - gain : all), 0n);
  changes[0]!.gain += fee;
  return isDone ? { changes, fee } : undefined;
}

function trialOf(chance: Chance): Trial {
  const [payer, isDurable] = [chance.pick([OWN, OWN, OWN, SPONSOR]), chance.between(0, 5) === 0];
  const shapes = some(chance, 5, () =>
    chance.pick(['sol', 'sol', 'token', 'token', 'account', 'memo'] as const),
  );
  const instructions = shapes.flatMap((shape) => {
    const [to, { address, decimals }] = [chance.pick([...owners, ...payees, ...payees]), chance.pick(tokens)];
    const creation = create(chance.pick([OWN, payer]), to, address);
    const transfer = spl.createTransferCheckedInstruction(
      holding(OWN, address),
      keyOf(address),
      holding(to, address),
      keyOf(OWN),
      amountOf(chance, decimals),
      decimals,
    );
    return {
      sol: [sol(to, amountOf(chance, 9))],
      token: to === PAYEE ? [transfer] : [creation, transfer],
      account: [creation],
      memo: [memo('invoice')],
    }[shape];
  });
  const budget = [
    ...chance.pick([[], [limit(300_000)], [limit(2_000_000)]]),
    ...chance.pick([[], [price(1001)], [price(4_000_000)]]),
  ];
  const hash = isDurable
    ? web3.NonceAccount.fromAccountData(Buffer.from(svm.getAccount(NONCE).data)).nonce
    : svm.latestBlockhash();
  const all = [...(isDurable ? [advance()] : []), ...budget, ...instructions];
  const message = builderFor(payer).message(all, { hash, isLegacy: chance.pick([true, false]) });
  return {
    kind: 'solana',
    message,
    shapes: [...shapes, ...(isDurable ? ['nonce'] : []), ...(payer === OWN ? [] : ['sponsor'])],
    run: async () => run(message, payer === OWN ? [wallet] : [sponsor, wallet]),
  };
}

const world: World = {
  key: { curve: 'Ed25519', publicKey: () => Uint8Array.of(0xed, ...keyOf(OWN).toBytes()) },
  chain: 'solana',
  coin: 'SOL',
  assets: ['SOL', 'USDC', 'JUP'],
  accounts: [OWN],
  payees,
  strangers,
  unspendable,
  shapes: ['sol', 'token', 'account', 'memo', 'nonce', 'sponsor'],
  day: (chance) => ({
    catalog: { tokens },
    rules: chance
      .shuffle(['SOL', 'SOL', 'USDC', 'JUP'])
      .slice(chance.between(0, 3))
      .map((asset) => ({
        ...limitsOf(chance),
        chain: 'solana',
        asset,
        allow: chance.pick([undefined, [], ['durable-nonces'], ['durable-nonces']]),
        fee: chance.pick(['0.001', '0.005', '0.02']),
        feesPerDay: chance.pick([undefined, '0.02']),
      })),
    next: () => trialOf(chance),
  }),
};

test('balance changes on Solana stay within the rules and match the summary', async (t) => {
  setUp();
  await checkProperties(t, world, either(20, 300));
});
