// Tests presignatures and signing with them, for three parties with stored keys in one process. Also tests
// the gate that a party passes before it releases its partial signature.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { messageDigest } from '#src/mpc/crypto/curve/digest.js';

import type { Presignature } from '#src/mpc/protocol/presign.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { SigningDetails } from '../../../src/signer/party/gate.js';
import { errorAt, type Intercept, outcomeOf, valuesOf } from '../../support/protocol/memory-network.js';
import { assertSignature } from '../../support/protocol/signatures.js';
import { type Home, Homes, type SigningRequest } from '../../support/storage/stores.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const QUORUM = ['alice', 'bob'];
const curve = curveByName('P-256');
const policy = parsePolicy({ threshold: 2, of: PARTIES }, PARTIES);
const homes = new Homes(PARTIES, { curve, policy, by: 'ot' });
after(() => homes.dispose());

const [sharing] = valuesOf(await homes.command(({ keys, work }) => keys.generate(work, 'keygen')));
const { keyId } = sharing!;

const requestOf = (
  receivers: readonly PartyName[],
  quorum: readonly PartyName[] = QUORUM,
): SigningRequest => ({
  quorum,
  receivers,
  message: randomBytes(20),
});

const assertSigned = ({ message }: SigningRequest, der: Uint8Array | undefined): void =>
  assertSignature(sharing!, message, der);

/** Each quorum member's parts of the presignatures. */
type Parts = ReadonlyMap<PartyName, readonly Presignature[]>;

async function presigned(count: number): Promise<Parts> {
  const presign = ({ keys, work }: Home) => keys.presign(work, 'presign', keyId, QUORUM, count);
  const made = valuesOf(await homes.command(presign, { parties: QUORUM }));
  return new Map(QUORUM.map((self, at) => [self, made[at]!]));
}

const next = (parts: Parts, { self }: Home, at = 0): Presignature => parts.get(self)![at]!;

/**
 * Records the frames that are sent: as `party step round` for a round, and as `party kind` for any other
 * frame.
 */
function recorder(): { readonly sent: string[]; readonly intercept: Intercept } {
  const sent: string[] = [];
  const intercept: Intercept = (from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    sent.push(`${from} ${frame.kind === 'round' ? `${frame.step} ${frame.round}` : frame.kind}`);
    return undefined;
  };
  return { sent, intercept };
}

describe('presignatures', () => {
  test('each sign one message, in one session', async () => {
    const parts = await presigned(3);
    const names = [...parts.values()].map((made) =>
      made.map(({ binding }) => Buffer.from(binding.sid).toString('hex')),
    );
    assert.deepEqual(names[0], names[1]);
    assert.equal(new Set(names[0]).size, 3);
    const requests = [requestOf(['alice']), requestOf(['bob']), requestOf(QUORUM)];
    const { sent, intercept } = recorder();
    const sign = (home: Home) =>
      Promise.all(
        requests.map((request, at) =>
          home.keys.signPrepared(home.work, `sign ${at}`, next(parts, home, at), request),
        ),
      );
    const signatures = valuesOf(await homes.command(sign, { parties: QUORUM, intercept }));
    requests.forEach((request, at) => {
      QUORUM.forEach((self, who) => {
        const der = signatures[who]![at];
        if (request.receivers.includes(self)) assertSigned(request, der);
        else assert.equal(der, undefined);
      });
    });
    const rounds = sent.filter((what) => !what.includes('hello')).sort();
    assert.deepEqual(
      rounds,
      QUORUM.flatMap((self) => [
        `${self} sign answer`,
        ...Array(2).fill(`${self} sign partial signature`),
        ...Array(3).fill(`${self} sign ready`),
      ]),
    );
    assert.equal(Secret.live, 0);
  });

  test('are created only if the participants agree on their number', async () => {
    const presign = ({ self, keys, work }: Home) =>
      keys.presign(work, 'presign', keyId, QUORUM, self === 'alice' ? 1 : 2);
    const outcomes = await homes.command(presign, { parties: QUORUM });
    for (const self of QUORUM) {
      const { code, message } = errorAt(outcomes, self);
      assert.equal(code, 'DISAGREEMENT');
      assert.match(message, /disagree: count: /);
    }
  });

  test('are refused on a second use, before anything is sent', async () => {
    const parts = await presigned(1);
    const { sent, intercept } = recorder();
    const request = requestOf(QUORUM);
    const sign = async (home: Home) => {
      const { keys, work } = home;
      assertSigned(request, await keys.signPrepared(work, 'first', next(parts, home), request));
      const before = sent.length;
      const second = keys.signPrepared(work, 'second', next(parts, home), requestOf(QUORUM));
      await assert.rejects(second, { code: 'BUG', message: 'a presignature was used twice' });
      return sent.length - before;
    };
    const outcomes = await homes.command(sign, { parties: QUORUM, intercept });
    assert.deepEqual(valuesOf(outcomes), [0, 0]);
  });
});

describe('without a presignature', () => {
  test('the signers settle, and then presign and sign in one session that names the digest', async () => {
    const request = requestOf(['alice']);
    const digests = new Map<string, unknown>();
    const intercept: Intercept = (_from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      if (frame.kind === 'hello') digests.set(frame.operation, frame.descriptor['digest 1']);
      return undefined;
    };
    const sign = ({ keys, work }: Home) => keys.sign(work, 'one', keyId, request);
    const [der] = valuesOf(await homes.command(sign, { parties: QUORUM, intercept }));
    assertSigned(request, der);
    const digest = Buffer.from(messageDigest(request.message)).toString('hex');
    assert.deepEqual(Object.fromEntries(digests), { one: undefined, 'one signature': digest });
  });
});

describe('before a party releases its partial signature', () => {
  const SENT = 'sign partial signature';

  test('its gate is called, after all parties have sent their hello', async () => {
    const parts = await presigned(1);
    const { sent, intercept } = recorder();
    const request = requestOf(['alice']);
    const told = new Map<PartyName, { facts: SigningDetails; sent: readonly string[] }>();
    const sign = (home: Home) => {
      const { self, keys, work } = home;
      const gate = async (facts?: SigningDetails) => {
        told.set(self, { facts: facts!, sent: [...sent] });
      };
      return keys.signPrepared({ ...work, gate }, 'sign', next(parts, home), request);
    };
    const [der] = valuesOf(await homes.command(sign, { parties: QUORUM, intercept }));
    assertSigned(request, der);
    for (const self of QUORUM) {
      const { facts, sent: before } = told.get(self)!;
      assert.deepEqual(facts, {
        ...{ keyId, epoch: 0, quorum: QUORUM, receivers: ['alice'] },
        digests: [messageDigest(request.message)],
        presignatures: [parts.get(self)![0]!.binding.sid],
      });
      for (const party of QUORUM) assert.ok(before.includes(`${party} hello`));
      assert.ok(!before.includes(`${self} ${SENT}`));
    }
    // alice sends no partial signature, because she is the only receiver, but her gate was still called.
    assert.deepEqual(
      sent.filter((what) => what.endsWith(SENT)),
      [`bob ${SENT}`],
    );
  });

  for (const [refusing, receivers] of [
    ['bob', ['alice']],
    ['alice', ['alice']],
    ['alice', QUORUM],
  ] as const)
    test(`an error at the gate of ${refusing} withholds it, with ${receivers.join(' and ')} to receive`, async () => {
      const { sent, intercept } = recorder();
      const request = requestOf(receivers);
      const sign = ({ self, keys, work }: Home) => {
        const gate = async () => {
          if (self === refusing) throw new MpcError('FILE', 'the record cannot be written');
        };
        return keys.sign({ ...work, gate }, 'sign', keyId, request);
      };
      const outcomes = await homes.command(sign, { parties: QUORUM, intercept });
      for (const self of QUORUM)
        assert.match(
          errorAt(outcomes, self).code,
          self === refusing ? /^FILE$/ : /^(PEER_ABORTED|UNDECIDED)$/,
        );
      assert.ok(!sent.includes(`${refusing} ${SENT}`));
      assert.ok(!sent.some((what) => what.endsWith('sign answer')));
      assert.equal(Secret.live, 0);
    });
});

test('a presignature is refused once its sharing has been erased', async () => {
  const parts = await presigned(2);
  const { sent, intercept } = recorder();
  valuesOf(await homes.command(({ keys, work }) => keys.refresh(work, 'refresh', keyId)));
  const sign = (home: Home) =>
    outcomeOf(home.keys.signPrepared(home.work, 'sign', next(parts, home), requestOf(QUORUM)));
  for (const outcome of valuesOf(await homes.command(sign, { parties: QUORUM, intercept }))) {
    assert.ok('error' in outcome);
    assert.equal(outcome.error.code, 'USAGE');
    assert.match(outcome.error.message, /^the presignature is of a share of the key [0-9a-f]+ that is gone$/);
  }
  assert.deepEqual(sent, []);
  for (const [first, second] of parts.values()) {
    assert.throws(() => first!.reserve(), { code: 'BUG' });
    second![Symbol.dispose]();
  }
  assert.equal(Secret.live, 0);
});
