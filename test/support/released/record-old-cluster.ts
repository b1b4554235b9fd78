/**
 * Records test/fixtures/cluster-674ad75 with a built checkout of commit 674ad75:
 *
 *     node dist/test/support/released/record-old-cluster.js CHECKOUT
 */
import { resolve } from 'node:path';
import { enrolmentId } from '#src/approvals/people/enrolments.js';
import type { Answer } from '../../interface/product.js';
import { Authenticator, CONSOLES, PEOPLE, policyFile } from '../approvals/approvals.js';
import { dollars, ether, OLD_CLUSTER, OldCluster, type Outside, PARTIES, signing } from './old-cluster.js';

const README = `A cluster as commit 674ad75 left it: keys, people, rules, a running sum, clients and audit logs.
outside.json has what people and programs kept. test/support/released/record-old-cluster.ts made all of it.
The passphrase is "a passphrase for tests". It, the passkeys and the tokens protect nothing else.
`;

const transfers = {
  operation: 'sign',
  key: 'treasury',
  chain: 1,
  function: 'transfer',
  to: '@payees',
  fee: '0.01',
};
const twoPeople = { approvals: 2, of: '@treasury', consoles: 2 };
const first = {
  ...policyFile(),
  rules: [
    { name: 'small payments', ...transfers, asset: 'ETH', amount: '0.5', perDay: '1', approvals: 0 },
    { name: 'payments in dollars', ...transfers, asset: 'USDC', amount: '5000', ...twoPeople },
    { name: 'texts', operation: 'sign', from: 'alice', kind: 'text', approvals: 0 },
    { name: 'new keys', operation: 'keygen', approvals: 1 },
    { name: 'new shares', operation: 'refresh', approvals: 0 },
    { name: 'changes of this file', operation: 'approvals', ...twoPeople },
  ],
};

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('name the folder of a built checkout');
using cluster = new OldCluster(resolve(checkout));

/**
 * Makes a request at alice. The first approver in `people` approves it at alice's console, and the second at
 * bob's.
 */
async function approved(name: string, params: object, ...people: (keyof typeof PEOPLE)[]): Promise<Answer> {
  await cluster.atRest();
  const result = cluster.call('alice', name, params);
  for (const [at, person] of people.entries()) await cluster.approve(PARTIES[at]!, person, PEOPLE[person]);
  return await result;
}

/** Creates a passkey at alice's console, and confirms it at bob's. */
async function enrol(person: string): Promise<Authenticator> {
  const authenticator = new Authenticator();
  const { passkey } = authenticator;
  const { hash: policy } = await cluster.call('alice', 'approval-policy');
  const decided = { person, decision: 'approved', until: Date.now() + 3_600_000, policy } as const;
  for (const self of ['alice', 'bob'] as const) {
    const proof = authenticator.approve(enrolmentId(person, passkey), decided, { origin: CONSOLES[self] });
    await cluster.call(self, 'enrol', { person, passkey, proof });
    await cluster.untilAll('approval-policy', ({ enrolments }) => enrolments.length > 0);
  }
  return authenticator;
}

await cluster.install(first);
await approved('keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] }, 'ann');
await approved('keygen', { name: 'login', curve: 'P-256', kinds: ['text'] }, 'cleo');
await approved('refresh', { key: 'treasury' });

const dora = await enrol('dora');
const second = {
  ...first,
  previous: (await cluster.call('alice', 'approval-policy')).hash,
  people: { ...first.people, dora: { passkeys: [dora.passkey] } },
  groups: { treasury: ['ann', 'bea', 'cleo', 'dora'] },
};
const { hash } = await approved('approvals', { text: JSON.stringify(second) }, 'ann', 'bea').then(() =>
  cluster.call('alice', 'approval-policy'),
);
await cluster.untilAll('approval-policy', (policy) => policy.hash === hash);
await enrol('erik');

const tokens = { shop: await cluster.addClient('shop'), removed: await cluster.addClient('removed') };
await cluster.call('alice', 'remove-client', { name: 'removed' });
const results = [
  await cluster.askAsClient(tokens.shop, signing('treasury', ether('0.5'))),
  await cluster.askAsClient(tokens.shop, signing('treasury', ether('0.3', { nonce: 1 }))),
  await approved('sign', signing('treasury', dollars(1_000n)), 'cleo', 'bea'),
  await approved('sign', signing('login', 'before the upgrade')),
];
await cluster.call('alice', 'suspend', { person: 'cleo', on: true });
await cluster.untilAll('approval-policy', ({ people }) => people.some(({ suspended }: Answer) => suspended));

const outside: Outside = {
  passkeys: { ann: PEOPLE.ann.save(), bea: PEOPLE.bea.save(), cleo: PEOPLE.cleo.save(), dora: dora.save() },
  tokens,
  keys: {
    treasury: await cluster.call('alice', 'public-key', { key: 'treasury' }),
    login: await cluster.call('alice', 'public-key', { key: 'login' }),
  },
  policy: await cluster.call('alice', 'approval-policy'),
  signatures: results.map(({ signatures }) => signatures[0].der),
  refusals: await cluster.refusals(tokens),
};
await cluster.stop();
cluster.save(OLD_CLUSTER, outside, README);
