import assert from 'node:assert/strict';
import { createPublicKey, ECDH, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import { z } from 'zod';
import { ruleOperationOf } from '#src/policy/operations.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { ruleSchema } from '#src/policy/policy.js';
import { requestSchema } from '#src/signer/party/operations/table.js';
import { Authenticator, PEOPLE, type PolicyFile, policyFile } from '../support/approvals/approvals.js';

const read = (file: unknown) => parseApprovalPolicy(JSON.stringify(file), 'approvals.json');

/** Asserts that `text` is rejected with this message (after the file's name) and with a matching hint. */
function refusedText(text: string, message: string | RegExp, hint: RegExp): void {
  assert.throws(
    () => parseApprovalPolicy(text, 'approvals.json'),
    (error: Error & { code?: string; hint?: string }) => {
      assert.equal(error.code, 'CONFIG');
      if (typeof message === 'string') assert.equal(error.message, `approvals.json: ${message}`);
      else assert.match(error.message, message);
      assert.match(error.hint ?? '', hint);
      assert.doesNotMatch(error.message + error.hint, /\n/);
      return true;
    },
  );
}

/** Asserts that a valid policy is rejected after `spoil` has changed it. */
function refused(spoil: (file: PolicyFile) => void, message: string, hint = /./): void {
  const file = policyFile();
  spoil(file);
  refusedText(JSON.stringify(file), message, hint);
}

/** Returns a function that sets fields of the first rule. An undefined value removes the field. */
const withRule = (fields: Record<string, unknown>) => (file: PolicyFile) => {
  Object.assign(file.rules[0]!, fields);
};

test('parses a policy, and computes its hash over every byte of the text', () => {
  const policy = read(policyFile());
  assert.equal(policy.people.get('ann')?.passkeys[0]?.id, PEOPLE.ann.passkey.id);
  assert.deepEqual(policy.people.get('ann')?.asks, []);
  assert.equal(policy.people.get('constructor'), undefined);
  assert.equal(policy.consoles.get('bob'), 'http://localhost:9002');
  assert.equal(policy.rules[0]?.amount, '250000');
  assert.deepEqual(policy.rules[0]?.to, ['@payees']);
  assert.equal(policy.rules[0]?.ca, false);
  assert.match(policy.hash, /^[0-9a-f]{64}$/);
  const spaced = parseApprovalPolicy(`${policy.text}\n`, 'approvals.json');
  assert.notEqual(spaced.hash, policy.hash);
  assert.deepEqual(spaced.rules, policy.rules);
});

test('rules can be written for every operation that a party supports', () => {
  const { oneOf = [] } = z.toJSONSchema(requestSchema, { unrepresentable: 'any' });
  const operations = oneOf.map(({ properties = {} }) => (properties.operation as { const: string }).const);
  assert.ok(operations.includes('sign'));
  assert.deepEqual(
    [...new Set(operations.map(ruleOperationOf))].sort(),
    ruleSchema.shape.operation.options.toSorted(),
  );
});

test('rejects text that is ambiguous or could hide something', () => {
  const sound = JSON.stringify(policyFile());
  refusedText('{', /approvals\.json.*: not valid JSON$/, /correct the syntax/);
  refusedText('[]', 'it is not a JSON object', /name/);
  refusedText(
    sound.replace('"rpId":', '"rpId":"example.com","rpId":'),
    'the field rpId appears twice',
    /once/,
  );
  refusedText(
    sound.replace('"bea":', '"Ann":'),
    /the name "Ann" twice, or once more in another case/,
    /once/,
  );
  refusedText(sound.replace('"amount"', '"аmount"'), 'line 1 has the character \\u{430}', /ASCII/);
  refusedText(`\n${sound}\r\n`, 'line 2 has the character \\u{d}', /line ends of Unix/);
  refusedText(`${sound}${' '.repeat(2 ** 21)}`, 'the file is longer than 2097152 bytes', /shorten/);
  refusedText(sound.replace('"approvals":2', '"approvals":2e0'), /number 2e0/, /write the number as 2/);
});

test('reports an unknown field together with the valid fields', () => {
  refused((file) => Object.assign(file, { rule: [] }), 'rule is not a known field', /previous, rpId/);
  refused(
    withRule({ ammount: '1' }),
    'rules[0].ammount is not a known field',
    /^did you mean amount\? .*rules\.md lists the fields$/,
  );
  refused(
    (file) => Object.assign(file.people.ann!, { passkey: '' }),
    'people.ann.passkey is not a known field',
    /passkeys, asks/,
  );
  refused(
    (file) => Object.assign(file.people.ann!.passkeys[0]!, { alg: -7 }),
    'people.ann.passkeys[0].alg is not a known field',
    /id, algorithm, key/,
  );
  refused(
    withRule({ hours: { from: '08:00', to: '09:00', zone: 'UTC', day: 'mon' } }),
    'rules[0].hours.day is not a known field',
    /days, from, to, zone/,
  );
});

test('a rule must have a valid number of approvals', () => {
  refused(withRule({ approvals: undefined }), 'rules[0].approvals is missing', /add the field/);
  refused(withRule({ approvals: '2' }), 'rules[0].approvals is "2"', /number/);
  refused(withRule({ approvals: -1 }), 'rules[0].approvals -1 is not possible', /0 to 100/);
  refused(withRule({ approvals: 1.5 }), 'rules[0].approvals 1.5 is not possible', /0 to 100/);
  refused(
    withRule({ approvals: 0, consoles: 1 }),
    'rules[0] names approvers, and approvals is 0',
    /how many must approve/,
  );
  refused(
    withRule({ approvals: 0, of: undefined }),
    'rules[0] names consoles, and approvals is 0',
    /how many must approve/,
  );
  refused(
    (file) => Object.assign(file.rules[1]!, { approvals: 0, consoles: 1 }),
    'rules[1].approvals is 0',
    /at least one approval for/,
  );
  refused(withRule({ of: [] }), 'rules[0].of is empty', /add an entry/);
  refused(withRule({ to: [] }), 'rules[0].to is empty', /add an entry/);
});

test('rejects references to unknown approvers, groups, lists and consoles, and other invalid names', () => {
  refused(withRule({ of: '@treasurers' }), 'rules[0].of[0] "@treasurers" is neither an approver nor a group');
  refused(withRule({ of: ['ann', 'dora'] }), 'rules[0].of[1] "dora" is neither an approver nor a group');
  refused(withRule({ of: '@payees' }), 'rules[0].of[0] "@payees" is neither an approver nor a group');
  refused(withRule({ to: '@payee' }), 'rules[0].to names "@payee", which is not in lists');
  refused(withRule({ to: '@treasury' }), 'rules[0].to names "@treasury", which is not in lists');
  refused(withRule({ kind: 'ether' }), 'rules[0].kind[0] "ether" is not a message type');
  refused(
    withRule({ key: 'Treasury' }),
    'rules[0].key[0] "Treasury" is neither the name nor the whole id of a key',
  );
  refused(
    withRule({ key: 'abcdef12' }),
    'rules[0].key[0] "abcdef12" is neither the name nor the whole id of a key',
  );
  refused(withRule({ operation: 'sing' }), 'rules[0].operation is "sing"', /"sign" or "keygen"/);
  refused((file) => file.groups.treasury!.push('dora'), 'groups.treasury[3] "dora" is not in people');
  refused(
    (file) => Object.assign(file.lists, { treasury: [] }),
    'groups.treasury and lists.treasury have the same name',
  );
  refused(
    (file) => file.lists.payees!.push('@others'),
    'lists.payees[1] "@others" is not a valid list entry',
  );
  refused((file) => file.lists.payees!.push('0x12'), 'rules[0].to has "0x12", which is not an address');
  refused((file) => {
    file.rules[1]!.name = file.rules[0]!.name;
  }, 'rules[1].name is "payments to known payees", the name of another rule');
  refused(
    (file) => file.tests.push(example({ approvals: { dora: 'alice' } })),
    'tests[0].approvals.dora is not in people',
  );
  refused(
    (file) => file.tests.push(example({ approvals: { ann: ['alice', 'dave'] } })),
    'tests[0].approvals.ann names "dave", which has no console',
  );
});

/** Builds a test for the policy's `tests` field. */
const example = (fields: Record<string, unknown>) => ({
  name: 'an example',
  request: { operation: 'refresh', from: 'alice' },
  expect: 'rejected',
  ...fields,
});

test('rejects names that could be confused with other names', () => {
  for (const name of ['Dora', 'an n', 'ann_', '1ann', 'a'.repeat(41), '@ann'])
    refused(
      (file) => Object.assign(file.people, { [name]: { passkeys: [new Authenticator().passkey] } }),
      `people.${name} "${name}" is not a name`,
      /lower-case/,
    );
  refused(
    (file) => Object.assign(file.consoles, { Alice: 'http://localhost:9004' }),
    'it has the name "Alice" twice, or once more in another case',
  );
});

test('a passkey must be a valid key in its canonical encoding, and belong to one approver', () => {
  const { passkey } = PEOPLE.ann;
  const withKey = (fields: Record<string, unknown>) => (file: PolicyFile) => {
    Object.assign(file.people.ann!.passkeys[0]!, fields);
  };
  refused(
    (file) => Object.assign(file.people, { dora: { passkeys: [passkey] } }),
    'people.dora.passkeys[0].id belongs to a passkey of ann',
  );
  refused(
    (file) => Object.assign(file.people, { dora: { passkeys: [{ ...passkey, id: 'AAAA' }] } }),
    'people.dora.passkeys[0].key belongs to a passkey of ann',
  );
  refused(
    (file) => file.people.ann!.passkeys.push({ ...passkey }),
    'people.ann.passkeys[1].id belongs to a passkey of ann',
  );
  refused((file) => Object.assign(file.people.ann!, { passkeys: [] }), 'people.ann.passkeys is empty');
  refused(withKey({ id: 'AAB' }), 'people.ann.passkeys[0].id "AAB" is not base64url');
  refused(withKey({ id: 'AA==' }), 'people.ann.passkeys[0].id "AA==" is not base64url');
  refused(withKey({ algorithm: -35 }), 'people.ann.passkeys[0].algorithm is -35', /-7 or -257 or -8/);

  const spki = (key: KeyObject) => key.export({ type: 'spki', format: 'der' }).toString('base64url');
  const noKey = 'people.ann.passkeys[0].key is not a valid key for its algorithm';
  refused(withKey({ algorithm: -8 }), noKey);
  refused(withKey({ algorithm: -257 }), noKey);
  refused(withKey({ key: 'AAAA' }), noKey);
  refused(withKey({ key: `${passkey.key}AAAA` }), noKey);
  refused(withKey({ key: spki(generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).publicKey) }), noKey);
  const short = generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey;
  refused(withKey({ algorithm: -257, key: spki(short) }), noKey);
  const simple = generateKeyPairSync('rsa', { modulusLength: 2048, publicExponent: 3 }).publicKey;
  refused(withKey({ algorithm: -257, key: spki(simple) }), noKey);

  // Encode the same point in compressed form, with 33 bytes instead of 65.
  const der = Buffer.from(passkey.key, 'base64url');
  const point = ECDH.convertKey(
    der.subarray(-65),
    'prime256v1',
    undefined,
    undefined,
    'compressed',
  ) as Buffer;
  const head = Buffer.from('3039301306072a8648ce3d020106082a8648ce3d030107032200', 'hex');
  const compressed = Buffer.concat([head, point]);
  assert.ok(createPublicKey({ key: compressed, type: 'spki', format: 'der' }));
  refused(withKey({ key: compressed.toString('base64url') }), noKey);
});

test('each party needs its own console, at an origin that can use the passkeys', () => {
  const at = (rpId: string, bob: string) => (file: PolicyFile) => {
    Object.assign(file, { rpId, consoles: { bob } });
  };
  assert.ok(read({ ...policyFile(), rpId: 'example.com', consoles: { bob: 'https://bob.example.com' } }));
  for (const [rpId, origin] of [
    ['localhost', 'http://localhost:9001/'],
    ['localhost', 'http://127.0.0.1:9001'],
    ['localhost', 'localhost:9001'],
    ['localhost', 'http://LOCALHOST:9001'],
    ['localhost', 'ftp://localhost'],
    ['example.com', 'http://bob.example.com'],
    ['example.com', 'https://bob.example.com:443'],
    ['example.com', 'https://badexample.com'],
    ['example.com', 'https://example.com.evil.net'],
    ['example.com', 'https://ann@example.com'],
  ] as const)
    refused(at(rpId, origin), `consoles.bob "${origin}" is not the address of a page on ${rpId}`, /http/);
  for (const rpId of ['example', 'Example.com', '127.0.0.1', 'example.com.', 'https://example.com'])
    refused(at(rpId, 'https://bob.example.com'), `rpId "${rpId}" is not a domain`);
  refused((file) => {
    file.consoles.bob = file.consoles.alice!;
  }, 'consoles.bob is also the console of alice');
});

test('rejects a condition that lacks another field which it needs, or does not fit the operation', () => {
  refused(withRule({ client: 'shop' }), 'rules[0].client requires from', /party that the client/);
  refused(withRule({ asset: undefined }), 'rules[0].amount requires asset');
  refused(
    withRule({ asset: undefined, amount: undefined, fee: undefined, perDay: '5' }),
    'rules[0].perDay requires asset',
  );
  refused(withRule({ chain: undefined }), 'rules[0].asset "USDC" requires chain');
  refused(withRule({ asset: 'USDT' }), 'rules[0].asset "USDT" is not known on chain 1', /ETH, USDC/);
  refused(withRule({ chain: 10 }), 'rules[0].asset "USDC" is not known on chain 10', /ETH/);
  refused(
    (file) => Object.assign(file.rules[1]!, { amount: '1' }),
    'rules[1].amount is about what is signed',
    /only in rules for sign/,
  );
  refused((file) => Object.assign(file.rules[1]!, { ca: true }), 'rules[1].ca is about what is signed');
  refused(
    (file) => Object.assign(file.rules[1]!, { key: 'treasury' }),
    'rules[1].key names a key, and approvals has none',
  );
  assert.ok(read({ ...policyFile(), rules: [{ ...BITCOIN, fee: '0.001' }] }));
});

const BITCOIN = { name: 'coins', operation: 'sign', asset: 'BTC', amount: '0.1', approvals: 1 };

test('accepts amounts, hours and other values in only one format', () => {
  for (const amount of ['', '-1', '+1', '1e3', '01', '.5', '5.', '1,000', ' 1', '0x1'])
    refused(withRule({ amount }), `rules[0].amount ${JSON.stringify(amount)} is not an amount`, /in quotes/);
  refused(withRule({ amount: '9'.repeat(79) }), `rules[0].amount "${'9'.repeat(56)}… is not an amount`);
  refused(withRule({ amount: 250_000 }), 'rules[0].amount is 250000', /string/);
  const hours = { from: '08:00', to: '18:00', zone: 'Europe/Zurich' };
  const at = (fields: Record<string, unknown>) => withRule({ hours: { ...hours, ...fields } });
  refused(at({ from: '8:00' }), 'rules[0].hours.from "8:00" is not a time of the day');
  refused(at({ to: '24:01' }), 'rules[0].hours.to "24:01" is not a time of the day');
  refused(at({ to: '08:00' }), 'rules[0].hours.to is not after from', /two rules/);
  refused(at({ zone: 'Europe/Zuerich' }), 'rules[0].hours.zone "Europe/Zuerich" is not a time zone');
  refused(at({ days: ['monday'] }), 'rules[0].hours.days[0] is "monday"', /"mon" or "tue"/);
  refused((file) => Object.assign(file, { version: 2 }), 'version 2 is not a supported version', /update/);
  refused((file) => Object.assign(file, { previous: 'ab' }), 'previous "ab" is not the hash of a file');
});
