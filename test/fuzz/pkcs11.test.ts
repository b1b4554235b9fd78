// Fuzzes the input that an application can send to the PKCS#11 endpoint: streams that are split anywhere,
// mutated calls, and valid calls in any order.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import * as fc from 'fast-check';
import { Pkcs11Application } from '#src/apps/endpoints/pkcs11/application.js';
import { answerCall } from '#src/apps/endpoints/pkcs11/calls.js';
import { CKR } from '#src/apps/endpoints/pkcs11/constants.js';
import { Pkcs11SignRequests } from '#src/apps/endpoints/pkcs11/signing.js';
import { Pkcs11Token } from '#src/apps/endpoints/pkcs11/token.js';
import { MAX_FRAME_BYTES, Pkcs11FrameSplitter } from '#src/apps/endpoints/pkcs11/wire.js';
import { UndecodableError } from '#src/core/codec.js';
import type { UntypedPayload } from '#src/signer/service/sign-untyped.js';
import { TestClock } from '../support/daemons/clock.js';
import { DaemonsWithKey } from '../support/daemons/daemons.js';
import { allocatedBy, anythingFor, cases, unlessRefused } from '../support/input/fuzz.js';
import { CLASS, calls, ECDSA, frame, ID, LABEL, replyIn, u32, VALUE } from '../support/programs/pkcs11.js';

/** Returns the frames in `stream`, which is fed to the splitter in chunks of the given sizes. */
function framesIn(stream: Uint8Array, sizes: readonly number[]): (readonly [number, string])[] {
  const frames = new Pkcs11FrameSplitter();
  const found = [];
  for (let [at, turn] = [0, 0]; at < stream.length; turn += 1) {
    const chunk = stream.subarray(at, at + sizes[turn % sizes.length]!);
    at += chunk.length;
    for (const { tag, body } of frames.add(chunk))
      found.push([tag, Buffer.from(body).toString('hex')] as const);
    assert.ok(frames.held <= at);
  }
  return found;
}

const sizes = fc.array(fc.integer({ min: 1, max: 100 }), { minLength: 1 });
const sent = fc.array(fc.tuple(fc.nat(), fc.uint8Array(), fc.stringMatching(/^[a-z]{0,9}$/)));
const streamOf = (frames: readonly (readonly [number, Uint8Array, string])[]): Uint8Array =>
  Buffer.concat([Buffer.of(1), ...frames.map((each) => frame(...each))]);

test('frames arrive unchanged, wherever the stream is split', async () => {
  const property = fc.property(sent, sizes, (frames, cuts) => {
    const expected = frames.map(([tag, body]) => [tag, Buffer.from(body).toString('hex')]);
    assert.deepEqual(framesIn(streamOf(frames), cuts), expected);
  });
  await fc.assert(property, cases());
});

test('a mutated stream gives the same frames or the same refusal, wherever it is split', async () => {
  const property = fc.property(anythingFor(sent.map(streamOf)), sizes, (stream, cuts) => {
    const [whole, cut] = [[Infinity], cuts].map((each) =>
      unlessRefused(
        () => framesIn(stream, each),
        (error) => error instanceof UndecodableError,
      ),
    );
    assert.deepEqual(cut, whole);
  });
  await fc.assert(property, cases());
});

test('the length in a header allocates no memory before its bytes have arrived', () => {
  const header = Buffer.concat([Buffer.of(1), u32(1), u32(0), u32(MAX_FRAME_BYTES), Buffer.of(0)]);
  assert.ok(allocatedBy(() => framesIn(header, [Infinity])) < MAX_FRAME_BYTES / 4);
});

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

test('every call gets an answer, and only the parts that were accepted are signed', async (context) => {
  const { daemons } = await shared.make();
  const token = new Pkcs11Token((await daemons.start('alice')).keystore, {}, assert.fail);
  // Every test case starts with session 1 open, and with the private key that has handle 1.
  assert.equal(token.find([]).length, 3);
  const [session, small, data] = [fc.constantFrom(1, 1, 1, 2), fc.nat(4), fc.uint8Array({ maxLength: 40 })];
  const room = fc.constantFrom(0, 1, 64, 64, 0xffffffff);
  const type = fc.constantFrom(CLASS, LABEL, ID, VALUE, 0x108, 0x40000211);
  const template = fc.array(fc.tuple(type, fc.oneof(small, data)), { maxLength: 3 });
  const honest = fc.oneof(
    fc.constantFrom(calls.initialize(), calls.mechanisms(), calls.open(), calls.login(1), calls.close(2)),
    fc.tuple(session, small, type, room).map((each) => calls.value(...each)),
    fc.tuple(session, template).map((each) => calls.search(...each)),
    fc.tuple(session, room).map((each) => calls.found(...each)),
    fc.constantFrom(calls.signInit(1, 1), calls.signInit(1, 1, ECDSA), calls.signInit(1, 2)),
    fc.tuple(session, data, room).map((each) => calls.sign(...each)),
    fc.tuple(session, data).map((each) => calls.update(...each)),
    fc.tuple(session, room).map((each) => calls.final(...each)),
    fc.constantFrom(
      calls.verifyInit(1, 2),
      calls.verifyInit(1, 2, ECDSA),
      calls.verifyFinal(1, Buffer.alloc(64)),
    ),
    fc.tuple(session, data).map((each) => calls.verifyUpdate(...each)),
  );
  let signatures = 0;
  const property = fc.property(
    fc.array(fc.oneof(honest, anythingFor(honest)), { maxLength: 30, size: 'max' }),
    async (bodies) => {
      const signed: UntypedPayload[] = [];
      const requests = new Pkcs11SignRequests(
        async (_key, each) => new Uint8Array(64).fill(signed.push(each)),
        new TestClock(),
      );
      const application = new Pkcs11Application(token, requests);
      /** For each session, the data that the endpoint has accepted since `C_SignInit`. */
      const accepted = new Map<string, Buffer>();
      for (const sentBody of [calls.open(), calls.signInit(1, 1), ...bodies]) {
        const body = Buffer.from(sentBody);
        const answer = await answerCall(application, body, (_reason, cause) => assert.ifError(cause));
        const { code, fields } = replyIn(answer);
        assert.notEqual(code, CKR.GENERAL_ERROR);
        if (code !== CKR.OK) {
          assert.deepEqual(signed, []);
          continue;
        }
        const call = body.readUInt32BE();
        assert.equal(Buffer.from(answer).readUInt32BE(), call);
        const rest = body.subarray(8 + body.readUInt32BE(4));
        const handle = rest.toString('hex', 0, 8);
        const added = { 43: rest.subarray(13, -4), 44: rest.subarray(13) }[call] ?? Buffer.of();
        const message = Buffer.concat([accepted.get(handle) ?? Buffer.of(), added]);
        if (call === 42) accepted.delete(handle);
        if (call === 44) accepted.set(handle, message);
        const isSignature = (call === 43 || call === 45) && fields[0] === 1;
        assert.deepEqual(signed.splice(0), isSignature ? [{ message: new Uint8Array(message) }] : []);
        signatures += Number(isSignature);
      }
      application.closeAll();
      assert.equal(application.held, 0);
    },
  );
  await fc.assert(property, cases(1000));
  assert.ok(signatures > 100, `${signatures} signatures`);
  context.diagnostic(`count: signatures of fuzzed PKCS#11 calls ${signatures}`);
});
