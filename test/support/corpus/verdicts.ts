/**
 * Runs the corpus through the decoder and the rule evaluation of a given version of ecdsa-mpc. It uses only
 * rules that version 0.2.1 supports.
 */
import { createHash } from 'node:crypto';
import { toHex } from '#src/core/bytes.js';
import type { DecodedFields, DecodedMessage } from '#src/policy/content/message-type.js';
import { policyFile } from '../approvals/approvals.js';
import { BITCOIN, BITCOIN_PAYEE } from './bitcoin.js';
import { ETHEREUM, PAYEE, SAFE, TOKENS, USDC, VAULT } from './ethereum.js';
import { keyFor, type Message } from './message.js';
import { NOW, OTHERS } from './others.js';

export const CORPUS: Readonly<Record<string, Message>> = { ...ETHEREUM, ...BITCOIN, ...OTHERS };

export const VERDICTS_FILE = new URL('../../../../test/fixtures/verdicts-0.2.1.txt', import.meta.url);

const ETH = { chain: 1, asset: 'ETH' };
const TOKEN = { chain: 1, asset: 'USDC' };

/**
 * The rules by name, from broad to narrow. Each is evaluated in an approval policy that has no other rule.
 */
const RULES: Readonly<Record<string, object>> = {
  all: {},
  digests: { kind: 'digest' },
  transactions: { kind: 'ethereum' },
  typed: { kind: 'ethereum-typed-data' },
  psbts: { kind: 'bitcoin' },
  chain: { chain: 1 },
  payees: { to: '@payees' },
  transfers: { function: 'transfer' },
  permissions: { function: ['approve', 'permit', 'transferFrom'] },
  contracts: { contract: [USDC, SAFE, VAULT] },
  types: { type: ['SafeTx', 'PackedUserOperation', 'PermitSingle', 'TransferWithAuthorization', 'Mail'] },
  eth: ETH,
  'eth-small': { ...ETH, function: 'transfer', to: '@payees', amount: '1', perDay: '1', fee: '0.01' },
  'eth-fee': { ...ETH, fee: '0.01' },
  usdc: TOKEN,
  'usdc-small': { ...TOKEN, to: '@payees', amount: '10' },
  'usdc-daily': { ...TOKEN, function: 'transfer', perDay: '10' },
  btc: { asset: 'BTC' },
  'btc-small': { asset: 'BTC', to: '@payees', amount: '0.002', fee: '0.0001' },
  names: { names: '*.example.com' },
  days: { days: 90 },
  cas: { kind: 'certificate', ca: true },
  git: { namespace: 'git' },
  issuer: { issuer: 'shop', audience: 'api' },
};

/**
 * The functions of a version that decide on a request. The types are loose, because each version has its own
 * types for policies and requests.
 */
export interface Version {
  readonly readContent: (kind: never, message: Uint8Array, context: never) => Promise<DecodedMessage>;
  readonly parseApprovalPolicy: (text: string, shown: string) => object;
  readonly judge: (
    policy: never,
    request: never,
    given: [],
    circumstances: never,
  ) => { readonly decision: string };
  /**
   * Returns the decoded fields that an approval hook would receive. Returns undefined if the request is
   * rejected before a hook or `"auto"` can decide on it.
   */
  readonly askProgram: (request: never) => Promise<DecodedFields | undefined>;
}

export interface Verdict {
  /** The first digits of the SHA-256 of the message. */
  readonly hash: string;
  /** The first 8 bytes of each digest to sign, in hex. Missing if the decoder rejects the message. */
  readonly digests?: string | undefined;
  /** The names of the rules that allow the message, and `auto` if automatic approval allows it. */
  readonly allowedBy: readonly string[];
  readonly facts?: DecodedFields | undefined;
}

/**
 * Returns the verdict of `version` on each message of the corpus. `catalog` adds fields to the approval
 * policy.
 */
export async function verdictsOf(version: Version, catalog: object = {}): Promise<Record<string, Verdict>> {
  const file = { ...policyFile(), lists: { payees: [PAYEE, BITCOIN_PAYEE] }, tokens: TOKENS, ...catalog };
  const policies = Object.entries(RULES).map(([name, conditions]) => {
    const rules = [{ name, operation: 'sign', approvals: 0, ...conditions }];
    return [name, version.parseApprovalPolicy(JSON.stringify({ ...file, rules }), name)] as const;
  });
  const verdicts: Record<string, Verdict> = {};
  for (const [name, { kind, message, path = [] }] of Object.entries(CORPUS)) {
    const hash = createHash('sha256').update(message).digest('hex').slice(0, 8);
    const context = { ...policies[0]![1], key: keyFor(kind), path };
    const decoded = await version.readContent(kind as never, message, context as never).catch((error) => {
      if (error.code !== 'CONTENT') throw error;
    });
    verdicts[name] = { hash, allowedBy: [] };
    if (decoded === undefined) continue;
    const request = {
      id: '',
      from: 'alice',
      operation: 'sign',
      messages: [{ kind, path, message, ...decoded }],
    } as never;
    const facts = await version.askProgram(request);
    const circumstances = { now: NOW, spent: () => '0' } as never;
    const allowing = policies.filter(
      ([, policy]) => version.judge(policy as never, request, [], circumstances).decision === 'approved',
    );
    verdicts[name] = {
      hash,
      digests: decoded.digests.map(({ digest }) => toHex(digest.subarray(0, 8))).join(' '),
      allowedBy: [...(facts === undefined ? [] : ['auto']), ...allowing.map(([rule]) => rule)],
      facts,
    };
  }
  return verdicts;
}
