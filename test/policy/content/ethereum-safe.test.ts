// Tests Safe transactions, both as typed data that an owner signs and as calls that an executor sends.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TypedDataEncoder } from 'ethers';
import { bytesToHex, hashTypedData, zeroAddress, zeroHash } from 'viem';
import { refused } from '../../support/input/content.js';
import {
  addOwner,
  BOB,
  CONTEXT,
  CONTRACTS,
  call,
  ETHER,
  ether,
  exec,
  FACTORY,
  fieldOf,
  LIBRARY,
  MULTI_SEND,
  multicall,
  multiSend,
  OTHER_SAFE,
  outline,
  packed,
  readSent,
  readTyped,
  SAFE,
  type Sent,
  SIGNATURES,
  STRANGER,
  safeTx,
  swap,
  TAKEOVER,
  transaction,
  UNKNOWN,
  USDC,
  usdc,
  without,
} from '../../support/input/wrapped-calls.js';

const signed = (sent: Sent, context = without()) => readTyped(safeTx(sent), context);
const REFUND: Sent = { ...usdc(1n), gasPrice: 1n };

test('a payment in a SafeTx is an inner call made by the Safe, and has no risk flag', async () => {
  const data = safeTx(usdc(250n));
  const decoded = await readTyped(data);
  assert.equal(decoded.summary, `a payment of 250 USDC to ${BOB}, by ${SAFE} (Treasury) on Ethereum`);
  assert.deepEqual(outline(decoded), [`${SAFE} transfer 250 USDC []`]);
  const { chain, type, to, contract } = decoded.calls![0]!.facts;
  assert.deepEqual([chain, type, to, contract], [1, 'SafeTx', [BOB], USDC]);
  assert.deepEqual(decoded.riskFlags, []);
  assert.deepEqual(Object.keys(decoded.facts), ['chain', 'contract', 'type', 'arguments']);
  assert.equal(fieldOf(decoded, 'call 1 amount'), '250 USDC');
  const digest = bytesToHex(decoded.digests[0]!.digest);
  assert.equal(digest, hashTypedData(data as never));
  assert.equal(digest, TypedDataEncoder.hash(data.domain, data.types, data.message));
});

test('the summary of a batch shows the largest payment, the number of calls and the totals', async () => {
  const decoded = await signed(multiSend(usdc(1n, STRANGER), usdc(900n), ether(2n), usdc(99n)));
  assert.equal(
    decoded.summary,
    `a payment of 900 USDC to ${BOB} (with other calls 999 USDC to ${BOB}) and a payment of 2 ETH to ${BOB}, by ${SAFE} (Treasury) (in all 4 calls, which pay 2 ETH and 1000 USDC) on Ethereum`,
  );
  assert.equal(outline(decoded)?.[2], `${SAFE} transfer 2 ETH [calls,delegatecalls]`);
  assert.deepEqual(
    ['call 3 amount', 'wrapper 1 holds'].map((name) => fieldOf(decoded, name)),
    ['2 ETH', 'calls 1 to 4'],
  );
  assert.deepEqual(
    decoded.fields.filter(({ name }) => name.endsWith(' by')),
    [{ name: 'call 1 by', value: `${SAFE} (the contract Treasury)` }],
  );
  const riskFlags = await signed(multiSend({ to: SAFE }, usdc(900n), swap(), addOwner()));
  assert.match(
    riskFlags.summary,
    /^WARNING: a self-call.*addOwnerWithThreshold.* and a payment of 900 USDC.*in all 4 calls/,
  );
});

test('every kind of self-call gets the risk flag self-calls', async () => {
  const changes = [
    addOwner(),
    call(SAFE, 'swapOwner(address,address,address)', BOB, BOB, STRANGER),
    call(SAFE, 'removeOwner(address,address,uint256)', BOB, BOB, 1n),
    call(SAFE, 'changeThreshold(uint256)', 1n),
    ...['enableModule', 'setGuard', 'setFallbackHandler'].map((name) =>
      call(SAFE, `${name}(address)`, STRANGER),
    ),
    call(OTHER_SAFE, 'approveHash(bytes32)', zeroHash),
    multiSend(usdc(1n), addOwner()),
    multiSend(multiSend(addOwner())),
    multiSend(addOwner(zeroAddress)),
    exec(addOwner(OTHER_SAFE), OTHER_SAFE),
    exec(usdc(1n)),
  ];
  for (const sent of changes)
    for (const decoded of [await signed(sent), await readSent(exec(sent))]) {
      assert.ok(decoded.calls?.at(-1)?.riskFlags.includes('self-calls'), decoded.summary);
      assert.ok(decoded.riskFlags?.includes('self-calls') && !decoded.riskFlags.includes('unread-bytes'));
      assert.match(decoded.summary, /^WARNING/);
    }
  assert.deepEqual((await signed(addOwner())).calls?.[0]?.facts.arguments, {
    owner: [STRANGER],
    threshold: ['1'],
  });
  assert.deepEqual(outline(await signed(exec(usdc(1n)))), [`${SAFE} transfer 1 USDC [calls,self-calls]`]);
  const rejection = await signed({ to: SAFE });
  assert.match(rejection.summary, /^an empty self-call, which only uses up a nonce/);
  assert.deepEqual(rejection.riskFlags, ['self-calls']);
});

test('a delegatecall of an ordinary function has a risk flag, and does not count as a payment', async () => {
  const migrate = { ...call(LIBRARY, 'migrate(address)', BOB), operation: 1, value: 5n };
  const functions = [{ abi: 'function migrate(address to)', asset: 'ETH', to: 'to' }];
  const contracts = CONTRACTS.map((each) => (each.address === LIBRARY ? { ...each, functions } : each));
  const decoded = await signed(migrate, { ...CONTEXT, contracts });
  assert.deepEqual(outline(decoded), [`${SAFE} migrate ${LIBRARY} [calls,delegatecalls]`]);
  assert.equal(decoded.calls?.[0]?.facts.to, undefined);
  assert.match(decoded.summary, /^WARNING: a delegatecall of migrate/);
});

const UNREAD: readonly (readonly [Sent, summary: RegExp, riskFlags: string, refusal: RegExp])[] = [
  [TAKEOVER, /^WARNING: a delegatecall to 0x66/, 'calls,delegatecalls', /not listed as a delegate/],
  [
    { ...swap(), operation: 1 },
    /^WARNING: a delegatecall/,
    'calls,delegatecalls',
    /not listed as a delegate/,
  ],
  [
    { ...swap(), operation: 2 },
    /^WARNING: a delegatecall/,
    'calls,delegatecalls',
    /not listed as a delegate/,
  ],
  [{ to: LIBRARY, operation: 1 }, /^WARNING: a delegatecall/, 'calls,delegatecalls', /names no function/],
  [multiSend(UNKNOWN, TAKEOVER), /^WARNING: a delegatecall to 0x66/, 'calls,delegatecalls', /^call 1: /],
  [exec(TAKEOVER, OTHER_SAFE), /^WARNING: a delegatecall to 0x66/, 'calls,delegatecalls', /^call 1: /],
  [REFUND, /^WARNING: a refund/, '', /gasPrice is not 0/],
  [{ ...TAKEOVER, gasPrice: 1n }, /^WARNING: a delegatecall.*; a refund/, 'calls,delegatecalls', /gasPrice/],
  [{ ...addOwner(), gasPrice: 1n }, /^WARNING: a refund.*; a self-call/, 'calls,self-calls', /gasPrice/],
  [
    { ...UNKNOWN, to: SAFE },
    /^WARNING: a self-call that cannot be read/,
    'calls,self-calls',
    /is not listed/,
  ],
  [
    multiSend(UNKNOWN, addOwner()),
    /^WARNING: a self-call/,
    'calls,delegatecalls,self-calls',
    /not in the list/,
  ],
  ...(
    [
      [call(MULTI_SEND, 'multiSend(bytes)', packed(addOwner()).slice(0, -2)), /cut off/],
      [multiSend(ether(1n, zeroAddress)), /coins to the address 0/],
      [call(MULTI_SEND, 'multiSend(bytes)', '0x'), /has no calls/],
      [call(LIBRARY, 'execute(address,uint256,bytes)', BOB, 1n, '0x'), /cannot be read in a delegatecall/],
    ] as const
  ).map(
    ([sent, why]) =>
      [{ ...sent, operation: 1 }, /^WARNING: a delegatecall/, 'calls,delegatecalls,self-calls', why] as const,
  ),
];

test('an undecodable SafeTx adds no decoded fields, starts with a warning, and keeps all risk flags', async () => {
  for (const [sent, summary, riskFlags] of [
    ...UNREAD,
    [UNKNOWN, /^WARNING: a call of 0x66\w+ that cannot/, 'calls'] as const,
  ]) {
    const decoded = await signed(sent);
    assert.match(decoded.summary, summary);
    assert.deepEqual(
      decoded.riskFlags,
      [...riskFlags.split(',').filter(Boolean), 'unread-bytes'],
      decoded.summary,
    );
    assert.equal(decoded.calls, undefined);
    assert.deepEqual(decoded.facts, decoded.basicFacts);
    assert.ok(fieldOf(decoded, 'not read'));
  }
});

test('rejects an execTransaction that cannot be decoded', async () => {
  for (const [sent, , , why] of UNREAD) await refused('ethereum', transaction(exec(sent)), CONTEXT, why);
  await assert.rejects(readSent(exec(usdc(1n)), without(SAFE)), {
    message: /is not in the list of contracts, so its execTransaction cannot be read/,
    hint: `add { "chain": 1, "address": "${SAFE}", "name": "NAME" } to contracts in the cluster.json of each party`,
  });
});

test('for an unlisted Safe, rules see only a risk flag, but the summary still warns', async () => {
  const cases = [
    ...UNREAD,
    [addOwner(), /^WARNING: a self-call/],
    [multiSend(...Array(300).fill(usdc(1n))), /^WARNING: more calls than can be read/],
    [usdc(5n), /^typed data \(SafeTx\).*; if that is a Safe, a payment of 5 USDC/],
  ] as const;
  for (const [sent, summary] of cases) {
    const decoded = await signed(sent, without(SAFE));
    assert.match(decoded.summary, summary);
    assert.deepEqual(
      [decoded.riskFlags, decoded.calls, decoded.facts],
      [['unlisted-accounts'], undefined, decoded.basicFacts],
    );
    assert.match(fieldOf(decoded, 'not listed') ?? '', new RegExp(`add .*"chain": 1, "address": "${SAFE}"`));
  }
  const elsewhere = await readTyped(safeTx(usdc(1n), { chainId: 10, verifyingContract: SAFE }));
  assert.equal(elsewhere.calls, undefined);
});

test('a SafeTx without a chain id is decoded for the listed chain, but has no decoded field chain', async () => {
  const data = safeTx(usdc(3n), { verifyingContract: SAFE });
  const decoded = await readTyped(data);
  assert.match(decoded.summary, /^a payment of 3 USDC .* on any chain$/);
  assert.equal(decoded.calls?.[0]?.facts.chain, undefined);
  assert.equal(bytesToHex(decoded.digests[0]!.digest), hashTypedData(data as never));
  const twice = await readTyped(data, {
    ...CONTEXT,
    contracts: [...CONTRACTS, { ...CONTRACTS[0]!, chain: 10 }],
  });
  assert.deepEqual([twice.calls, twice.riskFlags], [undefined, ['unread-bytes']]);
  const unlisted = await readTyped(safeTx(TAKEOVER, { verifyingContract: STRANGER }));
  assert.match(unlisted.summary, /^WARNING: a delegatecall/);
});

test('recognises a type by its full definition, not by the name SafeTx', async () => {
  const data = safeTx(usdc(1n));
  const other = { ...data, types: { SafeTx: data.types.SafeTx.toReversed() } };
  assert.equal((await readTyped(other)).calls, undefined);
});

test('execTransaction shows the call and the signatures, and attached coin is a separate payment', async () => {
  const decoded = await readSent({ ...exec(usdc(7n)), value: 2n * ETHER });
  assert.deepEqual(outline(decoded), ['key transfer 2 ETH [calls]', `${SAFE} transfer 7 USDC [calls]`]);
  assert.deepEqual(decoded.calls?.[0]?.facts.to, [SAFE]);
  assert.ok(decoded.calls?.every(({ facts }) => facts.chain === 1 && facts.fee === '0.001'));
  assert.deepEqual(decoded.facts, {
    chain: 1,
    fee: '0.001',
    contract: SAFE,
    function: 'execTransaction',
    value: '2',
  });
  assert.equal(fieldOf(decoded, 'signatures'), SIGNATURES);
  const marked = await readSent({ to: SAFE, data: `${exec(usdc(7n)).data!}5afe` });
  assert.deepEqual(outline(marked), [`${SAFE} transfer 7 USDC [calls,unread-bytes]`]);
  const module = call(SAFE, 'execTransactionFromModule(address,uint256,bytes,uint8)', BOB, ETHER, '0x', 0);
  assert.deepEqual(outline(await readSent(module)), [`${SAFE} transfer 1 ETH [calls]`]);
});

test('MultiSend itself is the payer if it is reached by a call instead of a delegatecall', async () => {
  const decoded = await signed({ ...multiSend(ether(1n)), operation: 0, value: ETHER });
  assert.deepEqual(outline(decoded), [
    `${SAFE} transfer 1 ETH [calls]`,
    `${MULTI_SEND} transfer 1 ETH [calls]`,
  ]);
});

test('a new Safe shows its owners and threshold', async () => {
  const abi = 'createProxyWithNonce(address singleton, bytes initializer, uint256 salt)';
  const context = {
    ...CONTEXT,
    contracts: [{ chain: 1, address: FACTORY, name: 'Factory', functions: [{ abi }] }],
  };
  const create = (delegate: string) => {
    const rest = [delegate, '0x', zeroAddress, zeroAddress, 0n, zeroAddress];
    const setup = call(
      SAFE,
      'setup(address[],uint256,address,bytes,address,address,uint256,address)',
      [BOB, STRANGER],
      2n,
      ...rest,
    );
    return readSent(call(FACTORY, abi, LIBRARY, setup.data, 0n), context);
  };
  const decoded = await create(zeroAddress);
  assert.match(decoded.summary, /^a new Safe for 2 of 2 owners/);
  assert.equal(fieldOf(decoded, 'setup.owners[1]'), STRANGER);
  assert.deepEqual(decoded.facts.arguments?.['setup.owners'], [BOB, STRANGER]);
  assert.deepEqual(decoded.riskFlags, ['calls', 'unread-bytes']);
  assert.match((await create(STRANGER)).summary, /^WARNING: a delegatecall to 0x66/);
  assert.deepEqual((await create(STRANGER)).riskFlags, ['calls', 'delegatecalls', 'unread-bytes']);
});

test('a SafeMessage is a blind signature, and has a risk flag', async () => {
  const read = (domain: object) =>
    readTyped({
      types: { SafeMessage: [{ name: 'message', type: 'bytes' }] },
      domain,
      message: { message: zeroHash },
    });
  const cases = [
    [{ chainId: 1, verifyingContract: SAFE }, ['unread-bytes']],
    [{ verifyingContract: SAFE }, ['unread-bytes']],
    [{ chainId: 10, verifyingContract: SAFE }, ['unlisted-accounts']],
    [{ chainId: 1, verifyingContract: STRANGER }, ['unlisted-accounts']],
  ] as const;
  for (const [domain, riskFlags] of cases) {
    const decoded = await read(domain);
    assert.match(decoded.summary, /^WARNING: a blind signature of the Safe/);
    assert.deepEqual(decoded.riskFlags, riskFlags);
  }
});

test('no call in a batch can hide another call from the totals in the summary', async () => {
  const endOf = async (...calls: readonly Sent[]) =>
    /in all \d+ calls(.*)\)/.exec((await signed(multiSend(usdc(1000n), ...calls))).summary)?.[1];
  const ofOther = (sent: Sent): Sent => exec(sent, OTHER_SAFE);
  assert.equal(await endOf(ether(900n, OTHER_SAFE), ofOther(ether(1n))), ', which pay 900 ETH and 1000 USDC');
  assert.equal(
    await endOf(ether(900n, OTHER_SAFE), ofOther(ether(900n, SAFE))),
    ', which pay 900 ETH and 1000 USDC',
  );
  assert.equal(await endOf(ether(1n, OTHER_SAFE), ofOther(ether(3n))), ', which pay 3 ETH and 1000 USDC');
  const swaps = [swap(), multicall(swap(), swap())].map((sent) => ({ ...sent, value: 450n * ETHER }));
  assert.equal(await endOf(...swaps), ', which pay 900 ETH and 1000 USDC');
  assert.equal(
    await endOf(call(USDC, 'approve(address,uint256)', STRANGER, 999n)),
    ', with 1 other permission',
  );
});
