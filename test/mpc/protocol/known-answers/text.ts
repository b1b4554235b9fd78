/**
 * The known answers, computed from docs/security/protocol.md alone. Nothing here or in text-*.ts comes from
 * src.
 */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import {
  bytesOf,
  cbor,
  fixed,
  Group,
  H,
  integerOf,
  type Point,
  scalarOf,
  sha256,
  shown,
  sum,
} from './text-notation.js';
import { multiply } from './text-ot.js';
import {
  type Answers,
  type ByParty,
  byParty,
  type CurveName,
  type Drawn,
  type Inputs,
  type PolicyList,
} from './vectors.js';

// §1

export function open(fields: object, shid: Buffer, drawn: ByParty<{ readonly nonce: string }>) {
  const parties = Object.keys(drawn).sort();
  const descriptor = { ...fields, parties: parties.join(', ') };
  const nonces = parties.map((party) => [party, bytesOf(drawn[party]!.nonce)]);
  return { descriptor, sid: H('sid', [cbor(descriptor), shid, nonces]) };
}

// §4

function gateOf([kind, ...rest]: Exclude<PolicyList, string>) {
  const children = rest.filter((child) => typeof child !== 'number');
  return { k: kind === 'or' ? 1 : kind === 'and' ? children.length : (rest[0] as number), children };
}

/** The value of each leaf, in the policy's order. Takes the coefficients out of `rest`. */
export function shares(node: PolicyList, value: bigint, rest: bigint[]): [string, bigint][] {
  if (typeof node === 'string') return [[node, value]];
  const { k, children } = gateOf(node);
  const f = [value, ...rest.splice(0, k - 1)];
  return children.flatMap((child, at) =>
    shares(child, sum(f.map((a, power) => a * BigInt((at + 1) ** power))), rest),
  );
}

/** λ of each leaf that signs; none if `present` do not satisfy the node. */
export function lambdas(
  group: Pick<Group, 'mod' | 'over'>,
  node: PolicyList,
  present: readonly string[],
): [string, bigint][] {
  if (typeof node === 'string') return present.includes(node) ? [[node, 1n]] : [];
  const { k, children } = gateOf(node);
  const all = children.map((child, at) => ({ u: BigInt(at + 1), below: lambdas(group, child, present) }));
  const chosen = all.filter(({ below }) => below.length > 0).slice(0, k);
  if (chosen.length < k) return [];
  return chosen.flatMap(({ u, below }) => {
    const lagrange = chosen.reduce((all, { u: v }) => (v === u ? all : all * group.over(v, v - u)), 1n);
    return below.map(([leaf, lambda]): [string, bigint] => [leaf, group.mod(lagrange * lambda)]);
  });
}

// §3, §5 and §9

function keygen(group: Group, { policy }: Inputs, drawn: Drawn['keygen']) {
  const { descriptor, sid } = open({ operation: 'keygen' }, Buffer.of(), drawn);
  const prove = (step: string, prover: string, extra: readonly Buffer[], x: bigint, nonce: string) => {
    const A = group.timesG(scalarOf(nonce));
    const e = group.hash('proof dlog', [sid, step, group.name, prover, '*', extra, group.timesG(x), A]);
    return { A, z: group.mod(scalarOf(nonce) + e * x) };
  };
  const all = Object.values(drawn);
  const dealt = all.map(
    ({ a, coefficients }) => new Map(shares(policy, scalarOf(a), coefficients.map(scalarOf))),
  );
  const leaves = [...dealt[0]!.keys()];
  const parties = byParty(leaves, (i) => {
    const { a, coefficients, proofNonce, rid, blind } = drawn[i]!;
    const F = [a, ...coefficients].map((each) => group.timesG(scalarOf(each)));
    const proof = prove('keygen', i, [], scalarOf(a), proofNonce);
    const V = H('dkg commit', [sid, 'keygen', i, F, [proof.A, proof.z], bytesOf(rid), bytesOf(blind)]);
    const x = group.mod(sum(dealt.map((of) => of.get(i)!)));
    return { F, proof: [proof], V, x, X: group.timesG(x) };
  });
  const X = leaves.map((i) => parties[i]!.F[0]!).reduce((a, b) => a.add(b));
  const chainCode = H('chain code', [X, fixed(all.reduce((rid, each) => rid ^ scalarOf(each.rid), 0n))]);
  const publicShares = leaves.map((i) => parties[i]!.X);
  const shid = H('sharing/2', [group.name, X, cbor(policy), publicShares, 0n, chainCode, Buffer.of(0), sid]);
  const proofs = leaves.map((i) => {
    const { A, z } = prove('holding', i, [shid], parties[i]!.x, drawn[i]!.holdingNonce);
    return Buffer.concat([A.toBytes(true), fixed(z)]);
  });
  const keyId = H('key id', [group.name, X]).subarray(0, 16);
  const holding = H('holding', [shid]);
  return {
    descriptor,
    sid,
    parties,
    X,
    keyId,
    chainCode,
    policy: cbor(policy),
    shid,
    holding,
    certificate: { sid, proofs },
  };
}

type Key = ReturnType<typeof keygen>;

function derive(group: Group, { X, chainCode }: Key, path: readonly number[]): { e: bigint; Xe: Point } {
  let [e, Xe, c] = [0n, X, chainCode];
  for (const index of path) {
    const I = createHmac('sha512', c)
      .update(Xe.toBytes(true))
      .update(fixed(BigInt(index), 4))
      .digest();
    const left = integerOf(I.subarray(0, 32));
    [e, Xe, c] = [group.mod(e + left), Xe.add(group.timesG(left)), I.subarray(32)];
  }
  return { e, Xe };
}

const peerOf = ({ quorum }: Inputs, i: string): string => quorum.find((j) => j !== i)!;

// §6

function setUp(inputs: Inputs, key: Key, drawn: Drawn['setup']) {
  const { descriptor, sid } = open({ operation: 'setup' }, key.shid, drawn);
  const part = (i: string): Buffer => bytesOf(drawn[i]!.seed);
  const V = byParty(inputs.quorum, (i) =>
    H('zero seed commit', [sid, i, peerOf(inputs, i), part(i), bytesOf(drawn[i]!.blind)]),
  );
  return { descriptor, sid, V, seed: H('zero seed', [sid, ...inputs.quorum.toSorted().map(part)]) };
}

// §8

function presign(group: Group, inputs: Inputs, key: Key, seed: Buffer, drawn: Drawn['presign']) {
  const { quorum, items } = inputs;
  const { descriptor, sid } = open({ operation: 'presign', count: items.length }, key.shid, drawn);
  const sids = items.map((_, b) => H('batch', [sid, BigInt(b)]));
  const lambda = new Map(lambdas(group, inputs.policy, quorum));
  const secrets = byParty(quorum, (i) =>
    sids.map((sid_b, b) => {
      const zeta = (peerOf(inputs, i) > i ? 1n : -1n) * group.hash('zero share', [seed, sid_b]);
      const { r, phi, aHat } = drawn[i]!;
      const sk = group.mod(lambda.get(i)! * key.parties[i]!.x + zeta);
      return { r: scalarOf(r[b]!), phi: scalarOf(phi[b]!), aHat: scalarOf(aHat[b]!), sk };
    }),
  );
  const received = byParty(quorum, (receiver) => {
    const sender = peerOf(inputs, receiver);
    return multiply(group, {
      ...{
        sid,
        sids,
        receiver,
        sender,
        base: inputs.baseTransfers[receiver]!,
        x: bytesOf(drawn[receiver]!.x),
      },
      inputs: secrets[sender]!.map(({ r, sk, aHat }) => [r, sk, aHat]),
    });
  });
  const V = byParty(quorum, (i) =>
    H('presign commit', [sid, i, secrets[i]!.map(({ r }) => group.timesG(r)), bytesOf(drawn[i]!.blind)]),
  );
  const echo = H('echo', [sid, 'presign', 'commit', quorum.map((i) => cbor({ V: V[i] }))]);
  const presignatures = sids.map((sid_b, b) => {
    const psiOf = (i: string): bigint => group.mod(secrets[i]![b]!.phi - received[i]!.products[b]!.chi);
    const parties = byParty(quorum, (i) => {
      const j = peerOf(inputs, i);
      const { r, phi, sk } = secrets[i]![b]!;
      const { aTilde, eta, mu, c } = received[j]!.products[b]!;
      const { d } = received[i]!.products[b]!;
      const [R, pk, GammaU, GammaV] = [r, sk, ...c].map(group.timesG);
      const [u, v] = [r, sk].map((a, l) => group.mod(a * (phi + psiOf(j)) + c[l]! + d[l]!)) as [
        bigint,
        bigint,
      ];
      return { sk, aTildeSha256: sha256(aTilde), eta, mu, c, d, R, pk, GammaU, GammaV, psi: psiOf(i), u, v };
    });
    return { sid: sid_b, parties, R: quorum.map((i) => parties[i]!.R!).reduce((a, b) => a.add(b)) };
  });
  const parties = byParty(quorum, (i) => {
    const { u, xHat, tHat } = received[i]!.message1;
    return { V: V[i], echo, uSha256: sha256(u), xHat, tHatSha256: sha256(tHat) };
  });
  return { descriptor, sid, parties, presignatures };
}

function sign(
  group: Group,
  { quorum, items }: Inputs,
  key: Key,
  { presignatures }: ReturnType<typeof presign>,
  drawn: Drawn,
) {
  const keys = items.map(({ path }) => derive(group, key, path));
  const named = items.flatMap(({ digest }, b) => [
    [`digest ${b + 1}`, digest],
    [`public key ${b + 1}`, keys[b]!.Xe.toHex(true)],
    [`presignature ${b + 1}`, presignatures[b]!.sid.toString('hex')],
  ]);
  const { descriptor, sid } = open({ operation: 'sign', ...Object.fromEntries(named) }, key.shid, drawn.sign);
  const signatures = presignatures.map(({ R, parties: made }, b) => {
    const { e, Xe } = keys[b]!;
    const { digest } = items[b]!;
    const delta = group.hash('rerandomise/2', [sid, BigInt(b), key.keyId, Xe, R]);
    const RPrime = R.add(group.timesG(delta));
    const r = group.mod(RPrime.x);
    const parties = byParty(quorum, (i) => {
      const phi = scalarOf(drawn.presign[i]!.phi[b]!);
      return {
        w: group.mod((scalarOf(digest) + r * e) * phi + r * made[i]!.v),
        u: group.mod(made[i]!.u + delta * phi),
      };
    });
    const quotient = group.over(sum(quorum.map((i) => parties[i]!.w)), sum(quorum.map((i) => parties[i]!.u)));
    const s = 2n * quotient < group.q ? quotient : group.q - quotient;
    const recovery = (Number(RPrime.y & 1n) + 2 * Number(RPrime.x >= group.q)) ^ Number(s !== quotient);
    const signature = Buffer.concat([fixed(r), fixed(s)]);
    assert.ok(group.noble.verify(signature, bytesOf(digest), Xe.toBytes(true), { prehash: false }));
    return { e, Xe, delta, RPrime, parties, r, s, recovery };
  });
  return {
    descriptor,
    sid,
    ready: H('nonce points', [sid, signatures.map(({ RPrime }) => RPrime)]),
    signatures,
  };
}

export function recompute(curve: CurveName, inputs: Inputs, drawn: Drawn): Answers {
  const group = new Group(curve);
  const key = keygen(group, inputs, drawn.keygen);
  const setup = setUp(inputs, key, drawn.setup);
  const batch = presign(group, inputs, key, setup.seed, drawn.presign);
  return shown({
    keygen: key,
    setup,
    presign: batch,
    sign: sign(group, inputs, key, batch, drawn),
  }) as Answers;
}
