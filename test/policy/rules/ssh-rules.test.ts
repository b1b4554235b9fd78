/** Tests rules for SSH certificates and logins, using the real decoders and rule evaluation. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { warningsOf } from '#src/policy/authoring/warnings/warnings.js';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { isInNetworks } from '#src/policy/rules/networks.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { withAny } from '../../support/approvals/any.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { policyWith } from '../../support/approvals/people.js';
import { keyOn } from '../../support/input/content.js';
import {
  BEGINS,
  certificateContent,
  edwardsKey,
  FOR_HOST,
  keyBlob,
  loginContent,
  options,
  type Parts,
  principals,
  strings,
  uint64,
} from '../../support/programs/ssh.js';

const kind = 'ssh-certificate';
const blob = keyBlob(p256.Point.BASE.multiply(7n).toBytes(false));
const ruleWith = (conditions: object, name = 'it') => ({
  name,
  operation: 'sign',
  approvals: 0,
  ...withAny(conditions),
});

/**
 * Evaluates a message against a rule with these conditions. Returns `approved`, or the reasons for refusing.
 */
async function said(conditions: object, name: MessageTypeName, message: Uint8Array): Promise<string> {
  const decoded = await decodeMessage(name, message, { key: keyOn('P-256', 7n) });
  const policy = parseApprovalPolicy(policyWith(ruleWith(conditions)), 'it');
  const request = { from: 'alice', operation: 'sign', messages: [{ kind: name, ...decoded }] };
  const { decision, verdicts } = evaluatePolicy(policy, request, [], {
    now: new Date(BEGINS * 1000),
    spent: () => '0',
  });
  return verdicts[0]!.reasons.join('; ') || decision;
}

const YES = /^approved$/;

async function check(...cases: readonly (readonly [conditions: object, Parts, RegExp])[]): Promise<void> {
  for (const [conditions, changes, expected] of cases)
    assert.match(await said({ kind, ...conditions }, kind, certificateContent(blob, changes)), expected);
}

const host = (name: string): Parts => ({ ...FOR_HOST, principals: principals(name) });

test('a rule with names, days or type allows SSH certificates only if it lists that message type', () =>
  check(
    ...[{ names: 'deploy' }, { days: 90 }, { type: 'user' }].flatMap((rule) => [
      [
        { ...rule, kind: undefined },
        {},
        /^the rule does not list the message type ssh-certificate$/,
      ] as const,
      [rule, {}, YES] as const,
    ]),
    [{ kind: undefined, user: 'deploy' }, {}, /the user is not known/],
    [{ kind: undefined }, {}, YES],
    // These fields make sense only for SSH, so a rule that has one needs no `kind`.
    [{ kind: undefined, names: 'deploy', extensions: 'permit-pty' }, {}, YES],
    [{ kind: undefined, days: 1, forceCommand: 'x' }, { criticalOptions: options('force-command=x') }, YES],
  ));

test('a host certificate needs a rule that names its type', () => {
  const servers = { type: 'host', names: '*.example.com' };
  return check(
    [{}, host('a.example.com'), /is for a host, and the rule does not name that type/],
    [servers, host('a.example.com'), YES],
    [servers, { principals: principals('a.example.com') }, /the type user is not host/],
    [servers, host('a.b.example.com'), /the name a.b.example.com is not/],
    [servers, host('*.example.com'), /is a wildcard/],
    [{ ...servers, wildcards: true }, host('*.example.com'), YES],
    [servers, host('w*.example.com'), /is not/],
    [servers, host('w??.example.com'), /is not/],
    [{ names: 'deploy' }, { principals: principals('deploy', 'root') }, /the name root is not deploy/],
    [{ names: 'deploy' }, { principals: principals('Deploy') }, /the name Deploy is not deploy/],
  );
});

test("days and minutes limit a certificate's lifetime, and reject a certificate that never expires", () => {
  const valid = (from: number, to: number): Parts => ({
    begins: uint64(BEGINS + from),
    ends: uint64(BEGINS + to),
  });
  const forever = { ends: uint64(2n ** 64n - 1n) };
  return check(
    [{ days: 1 }, valid(-300, 86_400), YES],
    [{ days: 1 }, valid(-300, 86_401), /valid for 2 days/],
    [{ days: 1 }, valid(86_400, 90_000), /2 days from now/],
    [{ days: Number.MAX_SAFE_INTEGER }, forever, /lifetime is not known/],
    [{ minutes: 60 }, valid(-120, 3900), YES],
    [{ minutes: 60 }, valid(3600, 3901), /ends in 66 minutes, and 60 are allowed/],
    [{ minutes: 60 }, forever, /end is not known/],
  );
});

test('a rule can require critical options, and rejects unknown ones', () => {
  const has = (...texts: readonly string[]): Parts => ({ criticalOptions: options(...texts) });
  const both = { criticalOptions: ['force-command', 'verify-required'] };
  const office = { sourceAddress: ['10.0.0.0/8', '2001:db8::/32'] };
  return check(
    [{}, has('force-command=x', 'source-address=::1', 'verify-required'), YES],
    [{}, has('sudo@example.com=yes'), /does not name the critical option sudo@example.com/],
    [
      { criticalOptions: 'sudo@example.com=no' },
      has('sudo@example.com=yes'),
      /sudo@example.com=no is missing/,
    ],
    [{ criticalOptions: 'sudo@example.com' }, has('sudo@example.com=yes'), YES],
    [both, has('force-command=x', 'verify-required'), YES],
    [both, has('force-command=x'), /verify-required is missing/],
    [{ forceCommand: 'backup' }, has('force-command=backup'), YES],
    [{ forceCommand: 'backup' }, has('force-command=backup;sh'), /is not backup/],
    [
      { forceCommand: 'backup' },
      { extensions: options('force-command=backup') },
      /forced command is not known/,
    ],
    [office, has('source-address=10.1.0.0/16,2001:DB8::1'), YES],
    [office, has('source-address=10.1.0.0/16,0.0.0.0/0'), /0.0.0.0\/0 is not in/],
    [office, has(), /no source address/],
  );
});

test('a network lies within another only if both use the standard notation', () => {
  const isAllowed = isInNetworks(['10.0.0.0/8', '192.0.2.7', '2001:db8::/32', 'office', '172.16.0.1/12']);
  const inside = ['10.0.0.0/8', '10.255.255.255', '192.0.2.7/32', '2001:db8:0:1::/64', '2001:db8::1.2.3.4'];
  const outside = [
    '10.0.0.0/7',
    '11.0.0.0',
    '192.0.2.6/31',
    '2001:db9::',
    '2001::/16',
    'a00::/8',
    '32.1.13.184',
  ];
  const odd = [
    '010.0.0.1',
    '10.1',
    '10.0.0.256',
    '10.0.0.1/8',
    '10.0.0.0/33',
    '10.*',
    '',
    'office',
    '172.16.0.1',
  ];
  assert.deepEqual([...inside, ...outside, ...odd].filter(isAllowed), inside);
  assert.deepEqual(['1.2.3.4', '::1'].filter(isInNetworks(['0.0.0.0/0'])), ['1.2.3.4']);
});

test('a rule allows the default extensions, or only those that it lists', () => {
  const has = (...texts: readonly string[]): Parts => ({ extensions: options(...texts) });
  return check(
    [{}, has('permit-X11-forwarding', 'permit-user-rc'), YES],
    [{}, has('no-touch-required'), /does not allow the extension no-touch-required/],
    [{ extensions: 'permit-pty' }, has(), YES],
    [{ extensions: 'permit-pty' }, has('permit-port-forwarding', 'permit-pty'), /permit-port-forwarding/],
    [{ extensions: [] }, has(), YES],
    [{ extensions: [] }, has('permit-pty'), /permit-pty/],
    [{ extensions: 'login@github.com' }, has('login@github.com=ann'), YES],
    [{ extensions: 'login@github.com=ann' }, has('login@github.com=ann'), YES],
    [{ extensions: 'login@github.com=ann' }, has('login@github.com=bea'), /login@github.com=bea/],
  );
});

test('a login that names no server needs allow, and a claimed server does not satisfy host', async () => {
  const server = edwardsKey();
  const plain = loginContent(blob, undefined);
  const claimed = strings('session-bind@openssh.com', server.blob, server.sign(Buffer.alloc(32, 9)), plain);
  const allow = 'unbound-logins';
  for (const [rule, message, expected] of [
    [{ user: 'deploy' }, plain, /does not allow unbound-logins/],
    [{ claimedHost: server.fingerprint }, claimed, /does not allow unbound-logins/],
    [{ allow, user: 'deploy' }, plain, YES],
    [{ allow, host: server.fingerprint }, claimed, /the server is not known/],
    [{ allow, claimedHost: server.fingerprint }, claimed, YES],
    [{ allow, claimedHost: 'other' }, claimed, /is not other/],
    [{ allow, claimedHost: server.fingerprint }, plain, /claimed server is not known/],
  ] as const)
    assert.match(await said(rule, 'ssh', message), expected);
});

test('policy tests can cover SSH rules, and redundant or ineffective SSH rules cause warnings', () => {
  const facts = { type: 'user', names: 'deploy', criticalOptions: 'force-command=x', extensions: [] };
  const request = { operation: 'sign', from: 'alice', kind, ...facts };
  const rules = [ruleWith({ kind, criticalOptions: 'force-command', extensions: [] })];
  const tests = [{ name: 'forced', request, expect: 'approved' }];
  readApprovalPolicy(JSON.stringify({ ...policyFile(), rules, tests }), 'it');

  const warnings = (...conditions: readonly object[]): string => {
    const text = policyWith(...conditions.map((each, at) => ruleWith(each, `rule ${at}`)));
    return [...warningsOf(parseApprovalPolicy(text, 'it'))].join('\n');
  };
  assert.match(warnings({ kind }, { kind, type: 'user', extensions: 'permit-pty' }), /"rule 1" is redundant/);
  for (const wider of [{ type: 'host' }, { extensions: 'no-touch-required' }, { criticalOptions: 'other' }])
    assert.doesNotMatch(warnings({ kind }, { kind, ...wider }), /redundant/);
  assert.doesNotMatch(warnings({ names: 'a' }, { kind, names: 'a' }), /redundant/);
  assert.match(warnings({ allow: 'unbound-logins', host: 'a' }), /write claimedHost/);
  assert.match(warnings({ kind, days: 1 }), /every principal/);
  assert.match(warnings({ kind, user: 'deploy' }), /write the principals as names/);
  assert.match(warnings({ kind, type: 'User' }), /its type is user or host/);
  assert.match(warnings({ kind, names: 'ann,bea' }), /a name with a comma/);
  assert.match(warnings({ kind, hours: { from: '08:00', to: '18:00', zone: 'UTC' } }), /never end/);
  assert.doesNotMatch(warnings({ kind, type: 'host', names: 'a', days: 1 }), /"rule 0"/);
});

test('a rule that uses SSH terms as field names gets a hint with the right fields', () => {
  for (const [conditions, hint] of [
    [{ principals: ['deploy'] }, /as names/],
    [{ validity: '8h' }, /days or minutes/],
    [{ certificateType: 'host' }, /"type": "host"/],
    [{ options: ['permit-pty'] }, /in criticalOptions, .* in extensions/],
    [{ 'force-command': 'backup' }, /forceCommand/],
    [{ sourceAddress: '10.0.0.0/8,::1' }, /several into a JSON list/],
    [{ sourceAddress: '10.0.0.1/8' }, /zeros after the prefix/],
    [{ colour: 'red' }, /lists the fields/],
  ] as const)
    assert.throws(() => parseApprovalPolicy(policyWith(ruleWith({ kind, ...conditions })), 'it'), {
      code: 'CONFIG',
      hint,
    });
});

test('host principals are case-insensitive, and user principals are case-sensitive', () =>
  check(
    [{ type: 'host', names: '*.Example.com' }, host('WEB.example.COM'), YES],
    [{ names: 'Ann.Lee' }, { principals: principals('ann.lee') }, /is not Ann.Lee/],
  ));

test('a JWT whose exp is 0 satisfies no lifetime limit', async () => {
  const token = (exp: number): Buffer =>
    Buffer.from(
      [{ alg: 'ES256' }, { exp }]
        .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
        .join('.'),
    );
  for (const rule of [{ days: 1 }, { minutes: 5 }]) {
    assert.match(await said(rule, 'jwt', token(BEGINS + 60)), YES);
    assert.match(await said(rule, 'jwt', token(0)), /is not known/);
  }
});
