// Key generation, presigning and signing among 2 to 5 parties in memory, on both curves and under many
// policies; signatures are verified by node:crypto and by noble.
import assert from 'node:assert/strict';
import { createPublicKey, verify as nodeVerify } from 'node:crypto';
import { test } from 'node:test';
import { parsePolicy, reduceQuorum } from '#src/mpc/crypto/access/policy.js';
import { coefficients } from '#src/mpc/crypto/access/sharing.js';
import type { Point } from '#src/mpc/crypto/curve/curve.js';
import { type Curve, type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';
import { publicKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { MemoryCluster, testParty } from '../../support/protocol/memory-network.js';
import { presignAt, quickKey, signAt, testMultiplication } from '../../support/protocol/protocols.js';
import { verify } from '../../support/protocol/signatures.js';
import { TORTURE } from '../../support/torture.js';

const NAMES = ['alice', 'bob', 'charlie', 'dave', 'erin'];
const message = new TextEncoder().encode('Hello, MPC World!');

/** Checks a signature by two implementations that share nothing with this one's assembly of it. */
function assertValid(curve: Curve, publicKey: Point, der: Uint8Array): void {
  const pem = publicKeyPem(curve, publicKey);
  assert.ok(nodeVerify('sha256', message, createPublicKey(pem), der), 'OpenSSL');
  assert.ok(verify(curve, publicKey, messageDigest(message), der), 'noble, and low s');
}

const cases: { curve: CurveName; parties: number; policy: unknown; present?: string[] }[] = [
  { curve: 'P-256', parties: 2, policy: { and: ['alice', 'bob'] } },
  {
    curve: 'secp256k1',
    parties: 3,
    policy: { threshold: 2, of: ['alice', 'bob', 'charlie'] },
    present: ['alice', 'charlie'],
  },
  { curve: 'P-256', parties: 4, policy: { and: ['alice', 'bob', 'charlie', 'dave'] } },
  {
    curve: 'secp256k1',
    parties: 4,
    policy: { threshold: 2, of: ['alice', 'bob', { and: ['charlie', 'dave'] }] },
    present: ['bob', 'charlie', 'dave'],
  },
  {
    curve: 'P-256',
    parties: 4,
    policy: { or: [{ and: ['dave', 'alice'] }, { and: ['bob', 'charlie'] }] },
    present: ['bob', 'charlie'],
  },
  {
    curve: 'P-256',
    parties: 5,
    policy: {
      threshold: 2,
      of: [{ or: ['alice', 'bob'] }, { threshold: 2, of: ['charlie', 'dave', 'erin'] }],
    },
    present: ['bob', 'charlie', 'erin'],
  },
];

// The short form has Paillier once on each curve.
const withMultiplications = cases.flatMap((each, at) =>
  (TORTURE || at < 2 ? (['paillier', 'ot'] as const) : (['ot'] as const)).map((multiplication) => ({
    ...each,
    multiplication,
  })),
);

for (const {
  curve: name,
  parties: count,
  policy: json,
  present,
  multiplication: kind,
} of withMultiplications) {
  test(`${count} parties, ${name}, ${kind}, ${JSON.stringify(json)}`, async () => {
    const curve = curveByName(name);
    const parties = NAMES.slice(0, count);
    const policy = parsePolicy(json, parties);
    const states = await quickKey(curve, policy, parties, { multiplication: kind });
    const { publicKey } = states.get('alice')!.share.sharing;

    const chosen = reduceQuorum(policy, new Set(present ?? parties))!;
    const quorum = parties.filter((party) => chosen.includes(party));
    const lambda = coefficients(curve, policy, quorum);
    const x = quorum.reduce(
      (sum, party) => sum + lambda.get(party)! * states.get(party)!.share.x.toBigint(),
      0n,
    );
    assert.ok(curve.multiplyBase(x).equals(publicKey), 'the quorum’s shares make the key');

    const receivers = quorum.slice(-1);
    const cluster = new MemoryCluster(parties);
    const signatures = await Promise.all(
      quorum.map(async (self) => {
        const party = testParty(cluster, self);
        const state = states.get(self)!;
        const multiplication = testMultiplication(curve, parties.indexOf(self), kind);
        const presignature = await presignAt(party, quorum, state, multiplication);
        return await signAt(party, presignature, state.share, message, receivers);
      }),
    );
    assert.deepEqual(
      signatures.map((der) => der !== undefined),
      quorum.map((party) => receivers.includes(party)),
    );
    assertValid(curve, publicKey, signatures.at(-1)!);
  });
}
