// Tests the choice of signers and receivers, with and without the user's input, and the sentence that
// explains a signing policy.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { chooseQuorum, explainPolicy, resolveQuorum, withOtherQuorum } from '#src/signer/party/quorum.js';

const parties = ['alice', 'bob', 'charlie', 'dave'];
const twoOfThree = parsePolicy({ threshold: 2, of: ['dave', 'alice', { and: ['bob', 'charlie'] }] }, parties);

const usage = (pattern: RegExp) => (error: unknown) =>
  error instanceof MpcError && error.code === 'USAGE' && pattern.test(error.message);

test('reduces the quorum to the parties that are needed, in canonical order', () => {
  assert.deepEqual(resolveQuorum(parties, twoOfThree), { quorum: ['alice', 'dave'], receivers: ['alice'] });
  assert.deepEqual(resolveQuorum(parties, twoOfThree, ['charlie', 'bob', 'dave']), {
    quorum: ['bob', 'charlie', 'dave'],
    receivers: ['bob'],
  });
});

test('the receiver is a member of the quorum, or all of it', () => {
  assert.deepEqual(resolveQuorum(parties, twoOfThree, undefined, 'dave').receivers, ['dave']);
  assert.deepEqual(resolveQuorum(parties, twoOfThree, undefined, 'all').receivers, ['alice', 'dave']);
  assert.throws(
    () => resolveQuorum(parties, twoOfThree, undefined, 'bob'),
    usage(/--receiver bob does not sign/),
  );
});

test('refuses a quorum with an unknown party, or with too few parties', () => {
  assert.throws(() => resolveQuorum(parties, twoOfThree, ['alice', 'mallory']), usage(/names mallory/));
  assert.throws(() => resolveQuorum(parties, twoOfThree, ['alice', 'bob']), usage(/alice, bob cannot sign/));
});

test('a policy is explained in one sentence', () => {
  const explain = (json: unknown) => explainPolicy(parsePolicy(json, parties));
  assert.equal(explain({ and: parties }), 'all 4 of alice, bob, charlie, dave must sign together');
  assert.equal(
    explain({ threshold: 2, of: parties }),
    'any 2 of alice, bob, charlie, dave must sign together',
  );
  assert.equal(
    explain({ or: [{ and: ['alice', 'bob'] }, { and: ['charlie', 'dave'] }] }),
    '(alice and bob) or (charlie and dave) must sign together',
  );
});

describe('a daemon that is asked for a signature', () => {
  const keyOf = (policy: unknown) => ({ parties, policy: parsePolicy(policy, parties) });
  const twoOfFour = keyOf({ threshold: 2, of: parties });
  const up = (...peers: PartyName[]) => ({ isUp: (peer: PartyName) => peers.includes(peer) });
  test('signs with the first connected peers, and receives the signature', () => {
    assert.deepEqual(chooseQuorum(twoOfFour, 'dave', up(...parties), {}), {
      quorum: ['alice', 'dave'],
      receivers: ['dave'],
    });
    assert.deepEqual(chooseQuorum(twoOfFour, 'dave', up('charlie'), {}).quorum, ['charlie', 'dave']);
    assert.deepEqual(chooseQuorum(twoOfFour, 'alice', up('bob', 'dave'), {}).quorum, ['alice', 'bob']);
  });

  test('never asks more parties than the signing policy needs, and is always one of the signers', () => {
    const nested = keyOf({ or: [{ and: ['alice', 'bob'] }, { and: ['charlie', 'dave'] }] });
    assert.deepEqual(chooseQuorum(nested, 'charlie', up(...parties), {}).quorum, ['charlie', 'dave']);
    assert.throws(() => chooseQuorum(nested, 'alice', up('charlie', 'dave'), {}), usage(/not needed/));
  });

  test('prefers parties that have not failed', () => {
    const failures: Record<string, number> = { alice: 2, bob: 1 };
    const failuresOf = (peer: PartyName) => failures[peer] ?? 0;
    const quorumOf = (...peers: PartyName[]) =>
      chooseQuorum(twoOfFour, 'dave', { ...up(...peers), failuresOf }, {}).quorum;
    assert.deepEqual(quorumOf(...parties), ['charlie', 'dave']);
    assert.deepEqual(quorumOf('alice', 'bob'), ['bob', 'dave']);
    assert.deepEqual(quorumOf('alice'), ['alice', 'dave']);
  });

  test('suggests another quorum after a failure, unless a signature may exist', () => {
    const failed = new MpcError('PEER_LEFT', 'bob left', { culprits: ['bob'], hint: 'start it again' });
    assert.equal(
      withOtherQuorum(failed, twoOfFour, 'dave', parties).hint,
      'start it again, or sign without bob: --quorum alice,dave',
    );
    assert.equal(withOtherQuorum(failed, twoOfFour, 'dave', ['bob', 'dave']), failed);
    const undecided = new MpcError('UNDECIDED', 'bob may have it', { culprits: ['bob'] });
    assert.equal(withOtherQuorum(undecided, twoOfFour, 'dave', parties), undecided);
  });

  test('names the missing peers if too few are connected', () => {
    assert.throws(() => chooseQuorum(twoOfFour, 'alice', up(), {}), {
      code: 'UNREACHABLE',
      message: /only alice can be reached/,
      culprits: ['bob', 'charlie', 'dave'],
    });
  });

  test('accepts the quorum that the user names, connected or not, if it is one of the signers', () => {
    assert.deepEqual(chooseQuorum(twoOfFour, 'bob', up(), { quorum: ['bob', 'dave'], receiver: 'all' }), {
      quorum: ['bob', 'dave'],
      receivers: ['bob', 'dave'],
    });
    // The second list contains dave, but is reduced to alice and bob, which is all that the signing policy
    // needs.
    for (const quorum of [parties.slice(0, 2), ['alice', 'bob', 'dave']])
      assert.throws(
        () => chooseQuorum(twoOfFour, 'dave', up(), { quorum }),
        usage(/dave is the requester, but is not among the signers: the quorum is alice, bob/),
      );
  });
});
