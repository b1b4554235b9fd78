import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  checkChosen,
  classifyOffers,
  type EnrolledPasskey,
  firstApprovers,
  passkeysOf,
} from '#src/policy/authoring/adoption.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { enrolmentId } from '#src/policy/passkey-id.js';
import { Authenticator, PEOPLE, policyFile } from '../../support/approvals/approvals.js';

const enrolled = (person: string, { passkey }: Authenticator, confirmedAt = ['bob']): EnrolledPasskey => ({
  ...{ person, passkey, fingerprint: enrolmentId(person, passkey) },
  ...{ offeredAt: 'alice', confirmedAt, invited: true },
});
const ALL = Object.entries(PEOPLE).map(([name, device]) => enrolled(name, device));
const text = JSON.stringify(policyFile());
const { hash } = readApprovalPolicy(text, 'approvals.json');

test('accepts an offered policy only if two parties vouch for its passkeys', () => {
  const alone = [{ peer: 'alice', text, hash }, { peer: 'bob' }];
  assert.equal(classifyOffers(alone, ALL).fit[0]?.hash, hash);
  const once = [...ALL.slice(0, 2), enrolled('cleo', PEOPLE.cleo, [])];
  assert.deepEqual(classifyOffers(alone, once), {
    fit: [],
    doubts: ['alice offers a policy with a passkey of cleo that no second party has seen'],
  });
  assert.deepEqual(classifyOffers(alone, [...ALL.slice(0, 2), enrolled('dora', PEOPLE.cleo)]).fit, []);
  assert.equal(classifyOffers([...alone, { peer: 'charlie', text, hash }], []).fit.length, 1);
});

test('accepts the policy of a single witness only if it is in force there', () => {
  const offer = { peer: 'bob', text, hash };
  assert.deepEqual(classifyOffers([offer], []).fit, []);
  assert.equal(classifyOffers([offer], [], 1).fit[0]?.hash, hash);
  assert.deepEqual(classifyOffers([{ ...offer, hash: undefined }], [], 1).fit, []);
});

test('rejects an offered policy that is invalid or has no approvers', () => {
  const empty = JSON.stringify({ ...policyFile(), people: {}, groups: { treasury: [] } });
  const { fit, doubts } = classifyOffers(
    [
      { peer: 'alice', text: '{' },
      { peer: 'bob', text: empty },
    ],
    ALL,
  );
  assert.deepEqual(fit, []);
  assert.match(doubts.join('\n'), /of alice.*not valid JSON\nthe approval policy of bob has no approvers/);
});

test('if an approver has several new passkeys, selects only the one that the operator names', () => {
  const [ann, other] = [ALL[0]!, enrolled('ann', new Authenticator())];
  assert.deepEqual(passkeysOf('ann', [ann, { ...other, confirmedAt: [] }], []), [ann]);
  assert.throws(() => passkeysOf('ann', [ann, other], []), /2 new passkeys have the name ann/);
  assert.deepEqual(passkeysOf('ann', [other, ann], [ann.fingerprint.slice(0, 16)]), [ann]);
  assert.throws(() => checkChosen([other.fingerprint], [ann]), /no new passkey/);
});

test('selects an uninvited passkey only by its fingerprint', () => {
  for (const invited of [false, undefined]) {
    const ann = { ...ALL[0]!, invited };
    assert.throws(() => passkeysOf('ann', [ann], []), /the new passkey of ann may be somebody else's/);
    assert.throws(() => passkeysOf('ann', [ann], [ALL[1]!.fingerprint]), /may be somebody else's/);
    assert.deepEqual(passkeysOf('ann', [ann], [ann.fingerprint]), [ann]);
  }
});

test('a draft automatically includes only the first approvers, and only those with one invited passkey', () => {
  const others = [
    enrolled('cleo', new Authenticator()),
    enrolled('dora', new Authenticator(), []),
    { ...enrolled('eve', new Authenticator()), invited: false },
  ];
  assert.deepEqual(firstApprovers([], [...ALL, ...others]), ALL.slice(0, 2));
  assert.deepEqual(firstApprovers(['zoe'], ALL), []);
});
