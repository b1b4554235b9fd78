/**
 * The passkeys, recovery keys, approval policy and messages that all runs use. They are deterministic, so
 * they are the same in every process.
 */
import { createECDH, createHash, createPrivateKey, createPublicKey } from 'node:crypto';
import { Transaction } from 'micro-eth-signer';
import { Authenticator } from '../../support/approvals/approvals.js';
import { ed25519KeyOf } from '../certificates.js';
import type { ApprovalPolicy, Message } from './model/trace.js';
import { APPROVERS, foundersOf, PARTIES, type Setup, type Step } from './plan.js';

export const sha256 = (data: string | Uint8Array): Buffer => createHash('sha256').update(data).digest();

export const originOf = (party: string): string =>
  `http://localhost:${9001 + (PARTIES as readonly string[]).indexOf(party)}`;

/**
 * Derives an approver's passkey from their name. It uses Ed25519, because those signatures are deterministic.
 */
function passkeyOf(approver: string): Authenticator {
  const privateKey = ed25519KeyOf(approver);
  const key = createPublicKey(privateKey).export({ type: 'spki', format: 'der' }).toString('base64url');
  return Authenticator.restore({
    passkey: { id: sha256(key).toString('base64url'), algorithm: -8, key },
    pem: privateKey.export({ type: 'pkcs8', format: 'pem' }) as string,
  });
}

export const PASSKEYS = new Map<string, Authenticator>(APPROVERS.map((name) => [name, passkeyOf(name)]));

/** Derives the recovery key with this number. A party's recovery keys are numbered from 0. */
export function recoveryKeyOf(number: number): { readonly privatePem: string; readonly publicPem: string } {
  const pair = createECDH('prime256v1');
  pair.setPrivateKey(sha256(`recovery ${number}`));
  const point = pair.getPublicKey();
  const [d, x, y] = [
    pair.getPrivateKey('base64url'),
    point.toString('base64url', 1, 33),
    point.toString('base64url', 33),
  ];
  const key = createPrivateKey({ key: { kty: 'EC', crv: 'P-256', d, x, y }, format: 'jwk' });
  return {
    privatePem: key.export({ type: 'pkcs8', format: 'pem' }) as string,
    publicPem: createPublicKey(key).export({ type: 'spki', format: 'pem' }) as string,
  };
}

/** The keys with which a cluster begins. */
export const FIRST_KEYS = {
  treasury: { curve: 'secp256k1', kinds: ['ethereum'] },
  releases: { curve: 'Ed25519', kinds: ['text'] },
} as const;

/** The recipients of payments. Initially, only the first is on the approval policy's allowlist. */
export const PAYEES = [`0x${'35'.repeat(20)}`, `0x${'66'.repeat(20)}`] as const;

const consolesOf = (parties: readonly string[]): object =>
  Object.fromEntries(parties.map((party) => [party, originOf(party)]));

export function firstPolicy(setup: Setup): string {
  const { hasLargePayments, refreshesAllKeys } = setup;
  const ether = {
    operation: 'sign',
    key: 'treasury',
    kind: 'ethereum',
    chain: 1,
    asset: 'ETH',
    function: 'transfer',
    to: ['@payees', '@own'],
    fee: '0.01',
  };
  return JSON.stringify({
    version: 1,
    previous: null,
    rpId: 'localhost',
    consoles: consolesOf(foundersOf(setup)),
    people: Object.fromEntries(
      Array.from(PASSKEYS, ([name, { passkey }]) => [name, { passkeys: [passkey] }]),
    ),
    lists: { payees: [PAYEES[0]] },
    tokens: [],
    rules: [
      { name: 'small', ...ether, perDay: '1', approvals: 0 },
      ...(hasLargePayments ? [{ name: 'large', ...ether, amount: '5', approvals: 2 }] : []),
      { name: 'texts', operation: 'sign', key: 'releases', kind: 'text', approvals: 0 },
      { name: 'refresh', operation: 'refresh', key: refreshesAllKeys ? undefined : 'treasury', approvals: 0 },
      ...['keygen', 'reshare', 'terms', 'delete', 'approvals'].map((operation) => ({
        name: operation,
        operation,
        approvals: 2,
      })),
    ],
  });
}

/** Returns the next version of an approval policy, with `edit` applied. */
export function editPolicy(text: string, previous: string, edit: Step<'change-policy'>['edit']): string {
  const file: ApprovalPolicy & { tokens: object[] } = JSON.parse(text);
  const { tokens, lists, rules } = file;
  const scaled = (factor: number): object => ({
    rules: rules.map((rule) => ({
      ...rule,
      perDay: rule.perDay && String(Math.max(0.5, factor * Number(rule.perDay))),
    })),
  });
  const token = {
    chain: 10,
    address: `0x${String(11 + tokens.length).repeat(20)}`,
    symbol: `T${tokens.length}`,
    decimals: 6,
  };
  const changes = {
    'add a payee': { lists: { payees: PAYEES } },
    'swap the payee': { lists: { payees: PAYEES.filter((each) => each !== lists.payees[0]) } },
    'list a token': { tokens: [...tokens, token] },
    'remove cleo': { people: { ...file.people, cleo: undefined } },
    'halve the limit': scaled(0.5),
    'double the limit': scaled(2),
  };
  return JSON.stringify({ ...file, ...changes[edit], previous });
}

/**
 * Returns the next version of an approval policy, with the approver added if `isNamed` is true, and otherwise
 * removed.
 */
export function withApprover(text: string, previous: string, approver: string, isNamed: boolean): string {
  const file: ApprovalPolicy = JSON.parse(text);
  const entry = isNamed ? { passkeys: [PASSKEYS.get(approver)!.passkey] } : undefined;
  return JSON.stringify({ ...file, people: { ...file.people, [approver]: entry }, previous });
}

/** Returns the next version of an approval policy, with consoles for exactly these parties. */
export const withConsoles = (text: string, previous: string, parties: readonly string[]): string =>
  JSON.stringify({ ...JSON.parse(text), consoles: consolesOf(parties), previous });

export function bytesOf({ number, amount, payee }: Message): Buffer {
  if (payee === undefined) return Buffer.from(`release ${number}`);
  const fields = {
    to: payee,
    value: BigInt(amount) * 10n ** 17n,
    nonce: BigInt(number),
    maxFeePerGas: 10n ** 10n,
  };
  return Buffer.from(Transaction.prepare(fields).toBytes({ includeSignature: false }));
}
