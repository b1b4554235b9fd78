import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseApprovalPolicy } from '#src/approvals/parse.js';
import { warningsOf } from '#src/approvals/warnings.js';
import { Authenticator, type PolicyFile, policyFile } from '../support/approvals/approvals.js';

function warnings(change: (file: PolicyFile) => void): string[] {
  const file = policyFile();
  change(file);
  return [...warningsOf(parseApprovalPolicy(JSON.stringify(file), 'approvals.json'))];
}
/** Warnings with one more rule. */
const ofRule = (fields: Record<string, unknown>): string[] =>
  warnings((file) => file.rules.push({ name: 'new', operation: 'sign', approvals: 2, ...fields }));

test('a sound file has no warnings', () => {
  assert.deepEqual(
    warnings(() => {}),
    [],
  );
});

test('who can change the file can do everything', () => {
  const withChanges = (fields: Record<string, unknown>) =>
    warnings((file) => Object.assign(file.rules[1]!, fields));
  assert.deepEqual(withChanges({ approvals: 1 }), [
    '"changes of this file" lets one person change this file, and so everything',
    '"changes of this file" needs fewer people than "payments to known payees", and they can remove that rule',
  ]);
  assert.deepEqual(withChanges({ consoles: 1 }), [
    '"changes of this file" lets one console that lies get this file changed',
  ]);
  assert.deepEqual(
    warnings((file) => file.rules.pop()),
    ['no rule allows changes of this file: they need the operators of all parties'],
  );
});

test('a rule that one console satisfies is named', () => {
  const isWarned = (fields: Record<string, unknown>): boolean =>
    ofRule({ kind: 'ssh', ...fields }).some((each) => each.startsWith('"new" can be met at one console'));
  const rules = [{ approvals: 1 }, { approvals: 3, consoles: 1 }, { approvals: 2 }, { approvals: 0 }];
  assert.deepEqual(rules.map(isWarned), [true, true, false, false]);
});

test('rules that can never be met, and those that others make useless', () => {
  assert.deepEqual(ofRule({ approvals: 3, of: ['ann', 'bea'] }).slice(0, 1), [
    '"new" can never be met: it needs 3 people, and 2 can approve',
  ]);
  assert.deepEqual(ofRule({ kind: 'ssh', consoles: 4 }), [
    '"new" can never be met: it needs 4 consoles, and there are 3',
  ]);
  assert.deepEqual(
    warnings((file) => {
      file.lists.payees = [];
    }),
    ['"payments to known payees" allows nothing: @payees is empty'],
  );
  // A wide rule of fewer approvals makes a strict one useless, wherever it stands.
  const useless =
    '"payments to known payees" is of no use: "new" allows the same requests with no more approvals';
  assert.deepEqual(ofRule({}), [useless]);
  assert.deepEqual(
    ofRule({ key: ['treasury', 'other'], fee: '0.05', asset: 'USDC', chain: 1, function: 'transfer' }),
    [useless],
  );
  for (const narrower of [
    { approvals: 3 },
    { consoles: 3 },
    { of: ['ann', 'bea'] },
    { key: 'other' },
    { from: 'alice' },
    { asset: 'USDC', chain: 1, fee: '0.04' },
    { asset: 'USDC', chain: 1, perDay: '9', fee: '1' },
    { hours: { from: '08:00', to: '18:00', zone: 'UTC' } },
    { to: '0x'.padEnd(42, '1') },
  ])
    assert.deepEqual(
      ofRule(narrower).filter((warning) => warning.includes('of no use')),
      [],
      JSON.stringify(narrower),
    );
});

test('what is signed without a person has limits', () => {
  const automatic = (fields: Record<string, unknown>) => ofRule({ approvals: 0, ...fields }).slice(-1);
  assert.deepEqual(automatic({ key: 'other' }), [
    '"new" lets everything be signed without a person\'s approval',
  ]);
  const small = { key: 'other', asset: 'USDC', chain: 1, function: 'transfer', amount: '10', fee: '0.01' };
  assert.deepEqual(automatic({ ...small, function: undefined, perDay: '100' }), [
    '"new" also lets somebody take USDC later, by approve and permit: add function',
  ]);
  assert.deepEqual(automatic(small), ['"new" pays without a person, as often as anybody asks: add perDay']);
  assert.deepEqual(automatic({ ...small, perDay: '100' }), []);
  assert.deepEqual(automatic({ ...small, perDay: '100', fee: undefined }), [
    '"new" limits the amount and not the fee, which can cost as much: add fee',
  ]);
  assert.deepEqual(automatic({ ...small, perDay: '100', fee: undefined, function: 'permit' }), []);
  assert.deepEqual(automatic({ operation: 'terms', key: 'other' }), [
    '"new" lets keys be disabled, or their kinds changed, without a person\'s approval',
  ]);
  assert.deepEqual(automatic({ operation: 'reshare', key: 'other' }), [
    '"new" lets keys be given to other holders without a person\'s approval',
  ]);
  assert.deepEqual(automatic({ operation: 'delete' }), [
    '"new" lets keys be deleted without a person\'s approval',
  ]);
  assert.deepEqual(automatic({ operation: 'refresh' }), []);
});

test('names that look alike', () => {
  const { passkey } = new Authenticator();
  const person = { passkeys: [{ ...passkey }] };
  const look = (name: string) => warnings((file) => Object.assign(file.people, { [name]: person }));
  assert.deepEqual(look('c1eo'), ['the names of cleo and c1eo look alike']);
  assert.deepEqual(look('cle0'), ['the names of cleo and cle0 look alike']);
  assert.deepEqual(look('dora'), []);
  assert.deepEqual(
    warnings((file) => Object.assign(file, { people: {}, groups: { treasury: [] } })),
    ['people is empty: nobody can approve anything'],
  );
});

test('a rule without a limit and without people', () => {
  const automatic = (fields: Record<string, unknown>) => ofRule({ approvals: 0, key: 'other', ...fields });
  const warning = '"new" has no limit, and needs no person';
  for (const wide of [
    { kind: 'ethereum' },
    { kind: 'bitcoin' },
    { kind: 'digest' },
    { kind: 'certificate' },
    { kind: 'ethereum', to: '@payees' },
    { contract: '@payees' },
  ])
    assert.deepEqual(automatic(wide), [warning], JSON.stringify(wide));
  for (const limited of [
    { kind: 'certificate', names: '*.example.com' },
    { kind: 'ssh', namespace: 'git' },
    { kind: 'ethereum', approvals: 2 },
  ])
    assert.deepEqual(automatic(limited), [], JSON.stringify(limited));
  const rules = [{ name: 'new', operation: 'sign', kind: 'ethereum', approvals: 0 }];
  assert.ok(warnings((file) => Object.assign(file, { people: {}, groups: {}, rules })).includes(warning));
});

test('operations on a key that need fewer people than its signatures', () => {
  const isSideDoor = (warning: string): boolean => warning.includes('needs fewer people');
  for (const operation of ['terms', 'reshare', 'import', 'keygen']) {
    const [warning = '', , ...more] = ofRule({ operation, approvals: 1 });
    assert.match(warning, /^"new" needs fewer people than "payments to known payees", and they can /);
    assert.deepEqual([more, ofRule({ operation, approvals: 2 })], [[], []]);
  }
  const withKey = (key: unknown) =>
    ofRule({ operation: 'reshare', approvals: 1, key }).filter(isSideDoor).length;
  // The id may be that of the key treasury.
  assert.deepEqual(['other', ['other', 'treasury'], '00'.repeat(16)].map(withKey), [0, 1, 1]);
  const ofAllKeys = warnings(({ rules }) => {
    rules[0]!.key = undefined;
    rules.push({ name: 'new', operation: 'terms', key: 'other', approvals: 1 });
  });
  assert.equal(ofAllKeys.filter(isSideDoor).length, 1);
  assert.deepEqual(ofRule({ operation: 'refresh', approvals: 1 }), []);
});

test('a rule may need more consoles than a signature has signers, since every holder shows the request', () => {
  const rule = { name: 'new', operation: 'sign', key: 'other', approvals: 2, consoles: 3 };
  assert.deepEqual(
    warnings(({ rules }) => rules.push(rule)),
    [],
  );
});

test('a rule that allows other certificates, or a deletion by name, is of use', () => {
  const isUseless = (narrow: object, wide: object): boolean =>
    warnings((file) => {
      file.rules = Object.entries({ narrow, wide }).map(([name, fields]) => ({
        name,
        operation: 'sign',
        approvals: 2,
        ...fields,
      }));
    }).some((warning) => warning.startsWith('"narrow" is of no use'));
  const names = '*.example.com';
  assert.equal(isUseless({ purposes: 'serverAuth' }, {}), true);
  assert.equal(isUseless({ purposes: 'codeSigning' }, {}), false);
  assert.equal(isUseless({}, { purposes: 'codeSigning' }), false);
  assert.equal(isUseless({ names }, { names, wildcards: true }), true);
  assert.equal(isUseless({ names, wildcards: true }, { names }), false);
  assert.equal(isUseless({ operation: 'delete', key: 'test' }, { operation: 'delete' }), false);
});
