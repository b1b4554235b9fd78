/** Schnorr signatures: the group of Ed25519, FROST, and what these keys refuse. */
import type { Mutant } from '../mutant.js';

const session = { file: 'mpc/protocol/sign-schnorr', test: 'mpc/protocol/sign-schnorr' };
const known = { ...session, test: 'mpc/protocol/known-answers/schnorr', named: 'the program gives' };
const vectors = { file: 'mpc/crypto/schnorr/frost', test: 'mpc/crypto/schnorr/frost', named: 'RFC 9591' };
const group = { file: 'mpc/crypto/curve/kernel-groups', test: 'mpc/crypto/curve/ed25519' };
const life = { test: 'apps/cli/ed25519' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a point outside the subgroup decodes',
    ...group,
    file: 'mpc/crypto/kernel/edwards',
    edits: [['isInSubgroup(f, x, y)', 'exists']],
    named: 'no point outside the subgroup',
  },
  {
    name: 'a point outside the subgroup decodes in TypeScript',
    file: 'mpc/crypto/curve/noble-groups',
    edits: [['point.isTorsionFree()', 'true']],
    test: 'mpc/crypto/curve/arithmetic',
    named: 'neither decodes a point outside',
  },
  {
    name: 'a point may have any prefix',
    ...group,
    edits: [['bytes[0] !== ED25519_PREFIX ||', '']],
    named: 'has no other prefix',
  },
  {
    name: 'a session binds neither message nor nonce points',
    ...known,
    edits: [
      [
        'bindingFactors(K, M, commitments)',
        'bindingFactors(K, new Uint8Array(), commitments.map(({ id }) => ({ id, D: K, E: K })))',
      ],
    ],
  },
  {
    name: 'a session binds no D',
    ...known,
    edits: [['M, commitments)', 'M, commitments.map((each) => ({ ...each, D: K })))']],
  },
  {
    name: 'a session binds no E',
    ...known,
    edits: [['M, commitments)', 'M, commitments.map((each) => ({ ...each, E: K })))']],
  },
  {
    name: 'a session binds other ids',
    ...known,
    edits: [['holders.indexOf(party)', 'signers.indexOf(party)']],
  },
  { name: 'ρ leaves out the key', ...vectors, edits: [['concatBytes(element(K), ', 'concatBytes(']] },
  { name: 'ρ leaves out the message', ...vectors, edits: [["toBytes('msg', M), ", '']] },
  { name: 'ρ leaves out the nonce points', ...vectors, edits: [[", toBytes('com', L)", '']] },
  {
    name: 'a nonce does not depend on the share',
    ...vectors,
    edits: [['concatBytes(fresh, share)', 'concatBytes(fresh)']],
  },
  {
    name: 'a nonce has no fresh random bytes',
    ...session,
    edits: [['[run.sid, run.random(32)]', '[run.sid]']],
    named: 'no nonce serves twice',
  },
  {
    name: 'the signers do not compare the nonces',
    ...session,
    file: 'mpc/protocol/session/session-run',
    edits: [['if (others.length > 0)', 'if (false)']],
    named: 'if one signer gets other nonce points',
  },
  {
    name: '`ready` is sent before the partial signature is stored',
    ...session,
    edits: [['(await storing)', 'true']],
    named: 'stored partial signatures finish a session',
  },
  {
    name: 'the signatures are not verified',
    ...session,
    edits: [['if (items.every(', 'if (true || items.every(']],
    named: 'the sender of any wrong partial signature is blamed',
  },
  {
    name: 'only the first signature is verified',
    ...session,
    edits: [['if (items.every(', 'if (items.slice(0, 1).every(']],
    named: 'the sender of any wrong partial signature is blamed',
  },
  {
    name: 'nobody is blamed for a wrong partial signature',
    ...session,
    edits: [["await run.check('partial signature',", "void ('partial signature',"]],
    named: 'the sender of any wrong partial signature is blamed',
  },
  {
    name: 'the digest is not in the descriptor of FROST',
    ...session,
    edits: [['[`digest ${b + 1}`, toHex(digest)],', '']],
    named: 'signers with other messages',
  },
  {
    name: 'the key is not in the descriptor of FROST',
    ...session,
    edits: [['[`public key ${b + 1}`, toHex(K.toBytes())],', '']],
    named: 'signers with other messages',
  },
  {
    name: 'stored partial signatures of two sessions are combined',
    ...session,
    edits: [['toHex(name)]', "'']"]],
    named: 'stored partial signatures of two sessions',
  },
  {
    name: 'Ed25519 signs a message that has the length of a hash',
    ...life,
    file: 'policy/content/content',
    edits: [['[32, 64].includes(message.length)', 'false']],
    named: 'refuses ECDSA formats, ECDSA message types and hash-sized messages before sending any',
  },
  {
    name: 'a message type that names no curves is allowed on all curves',
    ...life,
    file: 'policy/content/content',
    edits: [['curves = ECDSA_CURVES', "curves = [...ECDSA_CURVES, 'Ed25519']"]],
    named: 'refuses ECDSA formats, ECDSA message types and hash-sized messages before sending any',
  },
  {
    name: 'Ed25519 signs the claim as a part of the login',
    ...life,
    file: 'policy/content/ssh/login',
    edits: [['part: signed', 'part: message']],
    named: 'a login that names no server',
  },
  {
    name: 'an import call may contain a seed',
    ...life,
    file: 'signer/party/operations/import',
    edits: [['asked.isScalar !== true', 'false']],
    named: 'an import call must declare its key as a scalar, and takes no chain code',
  },
  {
    name: 'a key on Ed25519 accepts a chain code',
    ...life,
    file: 'signer/party/operations/import',
    edits: [["name === 'Ed25519' && chainCode !== null", 'false']],
    named: 'an import call must declare its key as a scalar, and takes no chain code',
  },
  {
    name: 'a Solana key pair signs any bytes',
    ...life,
    file: 'apps/cli/actions/import',
    edits: [['?? read.kinds', '']],
    named: 'keys of OpenSSL, OpenSSH and Solana',
  },
  {
    name: 'a Solana key pair is not compared with its public key',
    ...life,
    file: 'apps/cli/private-key-file',
    edits: [['equalBytes(publicKey, pair.bytes.subarray(32))', 'true']],
    named: 'keys of OpenSSL, OpenSSH and Solana',
  },
  {
    name: 'any share is accepted once the right one has been read',
    file: 'mpc/protocol/share-check',
    edits: [['equalBytes(known, digest)', 'true']],
    test: 'mpc/protocol/share-check',
    named: 'a wrong share is refused',
  },
  {
    name: "no presignatures: a peer's request for some is accepted",
    file: 'signer/party/signing/presign',
    edits: [['if (!isEcdsa(session.curve.name))', 'if (false)']],
    test: 'signer/daemon/presignatures/schnorr',
    named: ": refuses a peer's request for presignatures before opening a session",
  },
  {
    name: 'no presignatures: the pool tries to create some',
    file: 'signer/party/signing/schnorr',
    edits: [['hasPresignatures: false', 'hasPresignatures: true']],
    test: 'signer/daemon/presignatures/schnorr',
    named: ': creates no presignatures even if the settings ask for a pool',
  },
];
