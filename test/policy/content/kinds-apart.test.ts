// Tests that no message is valid as two message types that can share a key, even for a lenient verifier.
// docs/reference/message-types.md has the table of the differences between the types.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { hashDomain, hashStruct, hexToBytes, keccak256 } from 'viem';
import { toHex } from '#src/core/bytes.js';
import { element, sequenceOf } from '#src/core/der.js';
import {
  checkKinds,
  type DecodedMessage,
  decodeMessage,
  MESSAGE_TYPES,
  type MessageTypeName,
} from '#src/policy/content/content.js';
import type { MessageType } from '#src/policy/content/message-type.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { CATALOG, TOKENS } from '../../support/corpus/ethereum.js';
import { keyFor } from '../../support/corpus/message.js';
import { CORPUS } from '../../support/corpus/verdicts.js';
import { lacks, utf8 } from '../../support/input/content.js';
import { cases, refusalWith, spoiled } from '../../support/input/fuzz.js';
import {
  crlOf,
  ECDSA,
  hex,
  identifier,
  integer,
  NOTHING,
  ocspOf,
  octets,
  sequence,
} from '../../support/input/revocation.js';
import { solanaTransfer } from '../../support/input/solana.js';
import { strings } from '../../support/programs/ssh.js';
import { REPOSITORY } from '../../support/repository.js';

const ALL = Object.keys(MESSAGE_TYPES) as MessageTypeName[];
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/**
 * Returns the tags of the first members of a SEQUENCE, in hex. It is as lenient as BER: lengths may be padded
 * or indefinite, and bytes may follow the SEQUENCE.
 */
function tagsOf(bytes: Uint8Array): string {
  const head = (at: number): readonly [start: number, length: number] => {
    const first = bytes[at + 1] ?? 0;
    if (first < 0x80) return [at + 2, first];
    const start = at + 2 + first - 0x80;
    return [start, bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0)];
  };
  const tags: string[] = [];
  for (let [at] = head(0); bytes[0] === 0x30 && at < bytes.length && tags.length < 4;) {
    tags.push(toHex(bytes.subarray(at, at + 1)));
    at = head(at)[0] + head(at)[1];
  }
  return tags.join(' ');
}

/** Returns the bytes that follow the SSH string at the start of `bytes`. */
function afterString(bytes: Uint8Array | undefined): Uint8Array | undefined {
  if (bytes === undefined || bytes.length < 4) return undefined;
  const end = 4 + Buffer.from(bytes).readUInt32BE();
  return end <= bytes.length ? bytes.subarray(end) : undefined;
}

type Mark = (hashed: Uint8Array) => boolean;
const begins =
  (pattern: RegExp): Mark =>
  (hashed) =>
    pattern.test(toHex(hashed.subarray(0, 32)));
const hasTags =
  (pattern: RegExp): Mark =>
  (hashed) =>
    pattern.test(tagsOf(hashed));

/**
 * Whether the bytes could pass as a JWT. Node.js skips characters that are not base64, as many verifiers do.
 */
const isToken: Mark = (hashed) => {
  const [header = '', claims] = latin1(hashed).split('.');
  return claims !== undefined && /^\s*\{\s*(".*"\s*:|\}\s*$)/s.test(latin1(Buffer.from(header, 'base64')));
};

/**
 * Whether the bytes have a Solana header with a signer that can pay the fee, and are long enough for all its
 * accounts.
 */
const isOfSolana: Mark = (hashed) => {
  const [signers = 0, readOnly = 0, , accounts = 0] = hashed.subarray(hashed[0] === 0x80 ? 1 : 0);
  return readOnly < signers && signers <= Math.min(accounts, 12) && hashed.length > 32 * accounts + 36;
};

/**
 * The mark of each message type: the weakest test by which a lenient verifier would recognise the hashed
 * bytes as that type. `null` means that the bytes can be anything.
 */
const MARKS: Readonly<Record<MessageTypeName, Mark | null>> = {
  bytes: null,
  text: (hashed) => hashed.every((byte) => byte >= 0x20 || byte === 9 || byte === 10) && !isToken(hashed),
  jwt: isToken,
  dsse: begins(new RegExp(`^${toHex(utf8('DSSEv1 '))}`)),
  certificate: hasTags(/^(a0 02|02 30 30 30)/),
  'certificate-request': hasTags(/^02 30 30($| a0)/),
  crl: hasTags(/^(02 )?30 30 1[78]/),
  ocsp: hasTags(/^(a0 )?a[12] 18/),
  ssh: (hashed) =>
    (latin1(hashed).startsWith('SSHSIG') && afterString(hashed.subarray(6)) !== undefined) ||
    afterString(hashed)?.[0] === 50,
  'ssh-certificate': (hashed) => afterString(afterString(hashed)) !== undefined,
  ethereum: begins(/^(0[1-4]|[c-f])/),
  'ethereum-message': begins(/^1945/),
  'ethereum-typed-data': begins(/^1901/),
  'ethereum-authorization': begins(/^05/),
  bitcoin: (hashed) => latin1(hashed).endsWith('\0\0\0'),
  'bitcoin-message': (hashed) => latin1(hashed).startsWith('\x18Bitcoin Signed Message:\n'),
  solana: isOfSolana,
  digest: null,
};

function canShare(one: MessageTypeName, other: MessageTypeName): boolean {
  return (['P-256', 'secp256k1', 'Ed25519'] as const).some((curve) => {
    try {
      checkKinds([one, other], curve);
      return true;
    } catch {
      return false;
    }
  });
}

/**
 * Returns the other message types with the same hash function as `kind`. This includes types that cannot
 * share a key, because a key may be given one type and later the other.
 */
const rivalsOf = (kind: MessageTypeName): MessageTypeName[] =>
  ALL.filter(
    (other) =>
      other !== kind && MESSAGE_TYPES[other].hash === MESSAGE_TYPES[kind].hash && MARKS[other] !== null,
  );

const catalog = parseApprovalPolicy(
  JSON.stringify({ ...policyFile(), tokens: TOKENS, ...CATALOG }),
  'catalog',
);

const read = (kind: MessageTypeName, message: Uint8Array): Promise<DecodedMessage | undefined> =>
  decodeMessage(kind, message, { ...catalog, key: keyFor(kind) }).catch((error: unknown) => {
    if (!refusalWith('CONTENT')(error)) throw error;
    return undefined;
  });

const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest();

/**
 * An attestation is also a valid text. This overlap is exempt from the checks, because no key may sign both
 * types.
 */
const isTextOfAttestation = (kind: MessageTypeName, hashed: Uint8Array): boolean =>
  kind === 'text' && MARKS.dsse!(hashed);

function assertMarked(kind: MessageTypeName, hashed: Uint8Array): void {
  const marked = [kind, ...rivalsOf(kind)].filter(
    (each) => MARKS[each]!(hashed) && !isTextOfAttestation(each, hashed),
  );
  assert.deepEqual(marked, [kind], toHex(hashed));
}

const OF_SHA256 = ALL.filter((kind) => MESSAGE_TYPES[kind].hash === 'SHA-256' && MARKS[kind] !== null);

/**
 * Returns the SHA-256 message types whose decoders accept `message`. Asserts that the message has only the
 * mark of the accepting type, so there is at most one.
 */
async function readersOf(message: Uint8Array): Promise<MessageTypeName[]> {
  const readers: MessageTypeName[] = [];
  for (const kind of OF_SHA256) {
    const decoded = await read(kind, message);
    if (decoded === undefined || isTextOfAttestation(kind, message)) continue;
    assert.equal(toHex(decoded.digests[0]!.digest), toHex(sha256(message)));
    assertMarked(kind, message);
    readers.push(kind);
  }
  return readers;
}

/**
 * A Solana sample. The corpus has none, because it was checked with version 0.2.1, which cannot sign Solana
 * messages.
 */
const OF_SOLANA = solanaTransfer(keyFor('solana').publicKey([])!);

const samplesOf = (kind: MessageTypeName): Uint8Array[] =>
  [...Object.values(CORPUS), { kind: 'solana', message: OF_SOLANA }].flatMap((each) =>
    each.kind === kind ? [each.message] : [],
  );

test('the table in docs/reference/message-types.md has a row for every message type, with its hash', () => {
  const page = readFileSync(join(REPOSITORY, 'docs/reference/message-types.md'), 'utf8');
  const section = /^## Which types can share a key$.*/ms.exec(page)![0];
  const rows = Array.from(section.matchAll(/^\| ([^|]+) \| `([a-z-]+)` \| (.+) \|$/gm), (row) => [
    row[2],
    row[1],
    row[3]!.startsWith('anything'),
  ]);
  assert.deepEqual(
    rows.sort(),
    ALL.map((kind) => [kind, MESSAGE_TYPES[kind].hash, MARKS[kind] === null]).sort(),
  );
});

test('a type that allows any bytes cannot share a key with a type that it could imitate, nor dsse with text', () => {
  for (const kind of ALL) {
    const { hash, anything }: MessageType = MESSAGE_TYPES[kind];
    assert.equal(anything === true, MARKS[kind] === null, kind);
    for (const other of anything ? ALL : [])
      if (hash === 'none' || hash === MESSAGE_TYPES[other].hash)
        assert.ok(!canShare(kind, other), `${kind}, ${other}`);
  }
  assert.ok(!canShare('dsse', 'text'));
  for (const other of ALL) assert.ok(!canShare('solana', other) && !canShare(other, 'solana'), other);
  checkKinds(['certificate', 'certificate-request', 'crl', 'ocsp'], 'P-256');
});

test('a sample of each SHA-256 type is accepted by one decoder only, and has one mark only', async () => {
  for (const kind of OF_SHA256) {
    const readers = await Promise.all(samplesOf(kind).map(readersOf));
    assert.deepEqual(new Set(readers.flat()), new Set([kind]));
  }
});

test('corrupted and spliced messages are also accepted as at most one SHA-256 type', async () => {
  const honest = fc.oneof(...OF_SHA256.map((kind) => fc.constantFrom(...samplesOf(kind))));
  const spliced = fc
    .tuple(honest, honest, fc.nat(60), fc.nat(60))
    .map(([one, other, end, start]) => Buffer.concat([one.subarray(0, end), other.subarray(start)]));
  const members = OF_SHA256.flatMap(samplesOf).flatMap((each) => sequenceOf(each) ?? []);
  const mixed = fc
    .array(fc.constantFrom(...members.map(({ whole }) => whole)), { maxLength: 8 })
    .map((parts) => sequence(...parts));
  const property = fc.property(fc.oneof(spoiled(honest), spliced, mixed), async (message) => {
    await readersOf(message);
  });
  await fc.assert(property, cases(100));
});

const [certificate = NOTHING] = samplesOf('certificate');
const [, ...withoutVersion] = sequenceOf(certificate)!.map(({ whole }) => whole);
/** A version 1 certificate that begins like a version 2 CRL: with the integer 1, an algorithm and a name. */
const FIRST_VERSION = sequence(integer('01'), ...withoutVersion.slice(1, 6));

test('a message that is crafted to imitate another type is not accepted as that type', async () => {
  const token = latin1(samplesOf('jwt')[0]!);
  const [login = NOTHING] = samplesOf('ssh').filter((each) => each[0] === 0);
  for (const message of [
    ocspOf({ version: element(0xa0, integer('02')) }),
    crlOf({ version: integer('00') }),
    utf8(`\n ${token}`),
    utf8(`${token.split('.')[0]}.pay the rent`),
    utf8('DSSEv1 10 text/plain 9 hello'),
  ])
    assert.deepEqual(await readersOf(message), [], latin1(message));
  assert.deepEqual(await readersOf(FIRST_VERSION), ['certificate']);
  assert.deepEqual(await readersOf(ocspOf({ version: element(0xa0, integer('00')) })), ['ocsp']);
  // A login whose session id is the first string of an SSH certificate.
  const named = Buffer.concat([strings('ssh-ed25519-cert-v01@openssh.com'), afterString(login)!]);
  assert.ok(!(await readersOf(named)).includes('ssh-certificate'));
});

test('OpenSSL accepts each DER message type only as that type', { skip: lacks('openssl') }, () => {
  const signed = (content: Uint8Array) => sequence(content, ECDSA, hex('03020000'));
  const basic = (content: Uint8Array) =>
    sequence(identifier('1.3.6.1.5.5.7.48.1.1'), octets(signed(content)));
  const takes = (command: string, input: Uint8Array): boolean => {
    try {
      execFileSync('openssl', command.split(' '), { input, stdio: 'pipe' });
      return true;
    } catch {
      return false;
    }
  };
  const takersOf = (content: Uint8Array): string[] => [
    ...['x509', 'req', 'crl'].filter((name) => takes(`${name} -inform DER -noout`, signed(content))),
    ...(takes('ocsp -respin - -noverify', sequence(hex('0a0100'), element(0xa0, basic(content))))
      ? ['ocsp']
      : []),
  ];
  assert.deepEqual(
    [
      certificate,
      FIRST_VERSION,
      samplesOf('certificate-request')[0]!,
      crlOf(),
      crlOf({ version: NOTHING }),
      ocspOf(),
    ].map(takersOf),
    [['x509'], ['x509'], ['req'], ['crl'], ['crl'], ['ocsp']],
  );
});

test('for the other hash functions, the hashed bytes of each message type have one mark only', async () => {
  const text = utf8('\n');
  const types = {
    EIP712Domain: [{ name: 'name', type: 'string' }],
    Note: [{ name: 'text', type: 'string' }],
  } as const;
  const [domain, message] = [{ name: 'Notes' }, { text: 'hello' }];
  const typed = [hashDomain({ domain, types }), hashStruct({ data: message, primaryType: 'Note', types })];
  const itself = (kind: MessageTypeName) => samplesOf(kind).map((each) => [each, each] as const);
  /** Sample messages, each with the bytes that are hashed for it. The next test covers `bitcoin`. */
  const hashed: Partial<Record<MessageTypeName, readonly (readonly [Uint8Array, Uint8Array])[]>> = {
    ethereum: itself('ethereum'),
    'ethereum-authorization': itself('ethereum-authorization'),
    'ethereum-message': [[text, utf8('\x19Ethereum Signed Message:\n1\n')]],
    'ethereum-typed-data': [
      [
        utf8(JSON.stringify({ types, primaryType: 'Note', domain, message })),
        Buffer.concat([hex('1901'), ...typed.map((each) => hexToBytes(each))]),
      ],
    ],
    'bitcoin-message': [[text, utf8('\x18Bitcoin Signed Message:\n\x01\n')]],
  };
  for (const kind of ALL.filter((each) => MARKS[each] && !OF_SHA256.includes(each) && each !== 'bitcoin')) {
    let count = 0;
    for (const [given, bytes] of hashed[kind] ?? []) {
      const decoded = await read(kind, given);
      if (decoded === undefined) continue;
      const digest =
        MESSAGE_TYPES[kind].hash === 'Keccak-256' ? keccak256(bytes, 'bytes') : sha256(sha256(bytes));
      assert.equal(toHex(decoded.digests[0]!.digest), toHex(digest));
      assertMarked(kind, bytes);
      count += 1;
    }
    assert.ok(count > 0, kind);
  }
});

test("a Bitcoin message cannot end like a transaction, and no SHA-256 message can be a transaction's inner hash", async () => {
  assert.equal(await read('bitcoin-message', utf8('pay\t\0\0\0')), undefined);
  for (const kind of ALL.filter((each) => MESSAGE_TYPES[each].hash === 'SHA-256'))
    await assert.rejects(decodeMessage(kind, utf8('x'.repeat(32)), { key: keyFor('bitcoin') }), {
      message: /32 bytes|no key on secp256k1/,
    });
});
