/**
 * Tests that an upgrade never makes a rule, an approval hook or the mode "auto" allow more than before. One
 * corpus of messages and rules is evaluated by this version, and compared with the recorded verdicts of
 * version 0.2.1 (see support/corpus/record.ts). Every expected difference is listed in this file.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { decodeMessage, MESSAGE_TYPES } from '#src/policy/content/content.js';
import { parseApprovalPolicy } from '#src/policy/parse.js';
import { evaluatePolicy } from '#src/policy/rules/rules.js';
import { approvalOf, withBasicFacts } from '#src/signer/daemon/approvals/approval.js';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { NEW_DEFAULTS, withAny } from '../../support/approvals/any.js';
import { WALLETS } from '../../support/corpus/bitcoin.js';
import { CATALOG } from '../../support/corpus/ethereum.js';
import {
  CORPUS,
  VERDICTS_FILE,
  type Verdict,
  type Version,
  verdictsOf,
} from '../../support/corpus/verdicts.js';

/**
 * Messages that more rules allow than in version 0.2.1. Each is listed with an equivalent message that the
 * old version already allowed, and with the reason why this is safe.
 */
const SPELLINGS: Readonly<Record<string, readonly [like: string, reason: string]>> = {
  'a permit with hex numbers': ['a permit', 'wallets write numbers so'],
  'a permit with a value that is not signed': ['a permit', 'the digest is the same'],
  'a type with a colon': ['a note', 'applications name their types so'],
  'a PSBT with the paths of an account': ['a PSBT', 'a path counts if its end fits the key'],
  'a PSBT whose change has the path of an account': ['a PSBT', 'that output is change, and no payment'],
  'a PSBT with witnessUtxo alone': ['a PSBT', 'the signature of one SegWit input covers its amount'],
  'a PSBT with the sequence 0': ['a PSBT', 'that sequence delays nothing'],
  'a token with a thumbprint': ['a token without an end', 'the claims and the key are the same'],
  'an attestation': ['a text', 'a new kind; no rule for names allows it'],
  'an envelope of the type Mail': ['a text', 'a new kind; no rule for types allows it'],
  'a login with a certificate': ['a login', 'key, user and server are the same'],
  'an SSH certificate of a user': ['a text', 'a new kind; no rule for names or days allows it'],
  'an SSH certificate of a host': ['a text', 'a new kind; no rule allows it without its type'],
  'a certificate with a second name': ['a certificate', '`names` has both'],
  'a precertificate': ['a certificate', 'the mark gives no right'],
  'a certificate for a server of Netscape': ['a certificate', 'the type adds no purpose'],
  'a certificate with a foreign common name': [
    'a certificate for another name',
    'a rule with names must list the name',
  ],
  'a certificate with a UPN': ['a certificate for another name', 'a rule with names must list the name'],
  'a certificate with a directory name': [
    'a certificate for another name',
    'a rule with names must list the name',
  ],
  'a certificate with a SID': ['a certificate for another name', 'a rule with names must list the name'],
  'a certificate for a CA of Netscape': ['a certificate of a CA', 'a rule must allow a CA'],
  'a certificate of a CA by its key usage': ['a certificate of a CA', 'a rule must allow a CA'],
  'a certificate of version 1': ['a certificate of a CA', 'a rule must allow a CA'],
  'a certificate for code of Netscape': [
    'a certificate for code',
    'only "auto" allows more than TLS by itself',
  ],
  'a certificate for code of Microsoft': [
    'a certificate for code',
    'only "auto" allows more than TLS by itself',
  ],
  'a certificate that nobody checks': [
    'a certificate for code',
    'only "auto" allows more than TLS by itself',
  ],
  'a revocation list': ['a text', 'a new kind; no rule for names or days allows it'],
  'an OCSP answer': ['a text', 'a new kind; no rule for names or days allows it'],
  'a message for Bitcoin': ['a personal message', 'a new kind, which a key signs only if its terms name it'],
};

/**
 * Messages that fewer rules allow than in version 0.2.1. Each is listed with the rules that refuse it in this
 * version, and with the reason.
 */
type Losses = Readonly<Record<string, readonly [rules: string, reason: string]>>;

const [OF_SAFE, OF_ACCOUNT] = ['auto all typed chain contracts types', 'auto all typed chain types'];

const STRICTER: Losses = {
  'a payment by an unlisted Safe': [OF_ACCOUNT, 'no rule can judge its calls'],
  'a permit of another owner': [
    'all typed chain payees permissions contracts usdc usdc-small',
    'a rule must name the owner',
  ],
  'a transferFrom': [
    'all transactions chain payees permissions usdc usdc-small',
    'a rule must name the owner',
  ],
  'a certificate for a wildcard': ['names', 'a rule must allow wildcards'],
  'a certificate for code': ['all names days cas', 'a rule must name purposes other than TLS'],
  'a certificate for any purpose': ['all names days cas', 'a rule must name purposes other than TLS'],
  'a certificate that begins in a year': ['days', 'the time until its end counts'],
};

/** Further messages that fewer rules allow, if the catalog lists their contracts. */
const STRICTER_IF_LISTED: Losses = {
  'a deposit by a Safe': [OF_SAFE, 'a call is grave'],
  'an unknown call by a Safe': [OF_SAFE, 'a call is grave'],
  'a transfer with trailing bytes by a Safe': [OF_SAFE, 'unread bytes are grave'],
  'a batch of a Safe': [OF_SAFE, 'a delegatecall is grave'],
  'a delegatecall of a Safe to a stranger': [OF_SAFE, 'a delegatecall is grave'],
  'a new owner of a Safe': [OF_SAFE, 'a self-call is grave'],
  'a refund by a Safe': [OF_SAFE, 'the refund pays an amount that nobody can read'],
  'a user operation': [OF_ACCOUNT, 'a call of the account is grave'],
  'a user operation with initCode': [OF_ACCOUNT, 'a delegation is grave'],
};

/** Without a catalog, every Safe and EntryPoint is unlisted, so even a plain payment has a risk flag. */
const STRICTER_IF_UNLISTED: Losses = {
  ...STRICTER_IF_LISTED,
  'a payment by a Safe': [OF_SAFE, 'unlisted'],
  'a payment by a Safe with hex numbers': [OF_SAFE, 'unlisted'],
  'a transfer by a Safe': [OF_SAFE, 'unlisted'],
};

/**
 * The decoded fields that approval hooks get in this version but did not get in 0.2.1. Both changes are safe:
 * a new `type` has a name of its own, and the coin of a listed chain is named by the catalog's author, just
 * like a listed token.
 */
const NEW_FACTS = {
  'a type with a colon': 'type',
  'an attestation': 'type',
  'an envelope of the type Mail': 'type',
  'an SSH certificate of a user': 'type',
  'an SSH certificate of a host': 'type',
};
const NEW_FACTS_IF_LISTED = { ...NEW_FACTS, 'a payment on a listed chain': 'asset' };

/** Messages that no version can decode. */
const UNREAD = [
  'a transfer with coin',
  'a transfer of an unlisted token',
  'a PSBT with witnessUtxo alone for two inputs',
  'a PSBT with a delay',
];

/** The decoded fields on which an approval hook for version 0.2.1 can base its approval of a payment. */
const KNOWN = ['chain', 'asset', 'function', 'to', 'amount', 'fee', 'contract', 'type'] as const;

const auto = approvalOf({ by: 'auto' }, { manualApprovals: new ManualApprovals() });
const THIS_VERSION: Version = {
  readContent: decodeMessage,
  // only-narrower.test.ts is about what the defaults of omitted fields take away.
  parseApprovalPolicy(text, shown) {
    const file = JSON.parse(text);
    const rules = file.rules.map((rule: object) => withAny(rule, NEW_DEFAULTS));
    return parseApprovalPolicy(JSON.stringify({ ...file, rules }), shown);
  },
  judge: evaluatePolicy,
  async askProgram(request: ApprovalRequest) {
    const { decision } = await auto(request, new AbortController().signal);
    return decision === 'approved' ? withBasicFacts(request).messages[0]!.facts : undefined;
  },
};

const OLD: Readonly<Record<string, Verdict>> = JSON.parse(readFileSync(VERDICTS_FILE, 'utf8'));
const bare = await verdictsOf(THIS_VERSION);
const listed = await verdictsOf(THIS_VERSION, { ...CATALOG, wallets: WALLETS });

const onlyIn = (one: Verdict, other: Verdict): string =>
  one.allowedBy.filter((rule) => !other.allowedBy.includes(rule)).join(' ');

/** Maps the name of each message to the result of `tell`, and omits empty results. */
const each = (tell: (name: string) => string): Record<string, string> =>
  Object.fromEntries(Object.keys(CORPUS).flatMap((name) => (tell(name) === '' ? [] : [[name, tell(name)]])));

test('the recorded verdicts belong to this corpus, which covers every message type', () => {
  assert.deepEqual(
    each((name) => bare[name]!.hash),
    each((name) => OLD[name]?.hash ?? 'not recorded'),
  );
  const read = Object.entries(CORPUS).filter(([name]) => listed[name]!.digests !== undefined);
  // Solana is excluded, because version 0.2.1 has no Ed25519 keys. test/policy/content/solana.test.ts checks Solana
  // messages against rules written for that version.
  const kinds = Object.keys(MESSAGE_TYPES).filter((kind) => kind !== 'solana');
  assert.deepEqual(new Set(read.map(([, { kind }]) => kind)), new Set(kinds));
  assert.deepEqual(
    Object.keys(each((name) => (listed[name]!.digests === undefined ? 'refused' : ''))),
    UNREAD,
  );
});

for (const [title, verdicts, losses, newFacts] of [
  ['without a catalog', bare, { ...STRICTER, ...STRICTER_IF_UNLISTED }, NEW_FACTS],
  ['with a catalog', listed, { ...STRICTER, ...STRICTER_IF_LISTED }, NEW_FACTS_IF_LISTED],
] as const) {
  const before = (name: string): Verdict => OLD[SPELLINGS[name]?.[0] ?? name]!;

  test(`${title}, the only newly allowed messages are equivalents of messages that were already allowed`, () => {
    assert.deepEqual(
      each((name) => onlyIn(verdicts[name]!, before(name))),
      {},
    );
    assert.deepEqual(
      Object.keys(each((name) => onlyIn(verdicts[name]!, OLD[name]!))).sort(),
      Object.keys(SPELLINGS).sort(),
    );
  });

  test(`${title}, the only newly refused messages are the listed ones`, () => {
    assert.deepEqual(
      each((name) => onlyIn(OLD[name]!, verdicts[name]!)),
      each((name) => losses[name]?.[0] ?? ''),
    );
  });

  test(`${title}, approval hooks get the same decoded fields as before, and the same digests are signed`, () => {
    const otherFacts = (name: string): string => {
      const [{ facts }, old] = [verdicts[name]!, before(name).facts];
      const isOther = (fact: (typeof KNOWN)[number]): boolean =>
        String(facts?.[fact]) !== String(old?.[fact]);
      return facts === undefined ? '' : KNOWN.filter(isOther).join(' ');
    };
    assert.deepEqual(each(otherFacts), newFacts);
    assert.deepEqual(
      each((name) => (OLD[name]!.digests && verdicts[name]!.digests) ?? ''),
      each((name) => OLD[name]!.digests ?? ''),
    );
  });
}
