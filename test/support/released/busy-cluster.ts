/** Describes the keys, payments and requests in test/fixtures/cluster-9091e883. */
import { join } from 'node:path';
import type { Answer } from '../../interface/product.js';
import type { SavedPasskey } from '../approvals/approvals.js';
import { ether, signing } from './old-cluster.js';
import { FIXTURES } from './released-formats.js';

export const BUSY_CLUSTER = join(FIXTURES, 'cluster-9091e883');

/** One key on each curve. Bob's operator has frozen `login`, and the approver cleo has frozen `notes`. */
export const KEYS = {
  treasury: { curve: 'secp256k1', kinds: ['ethereum'] },
  login: { curve: 'P-256', kinds: ['text'] },
  notes: { curve: 'Ed25519', kinds: ['text'] },
  taproot: { curve: 'BIP-340', kinds: ['bitcoin'] },
} as const;

/** The client's transactions, by their idempotency keys. The daily limit is 1 ETH. */
export const PAYMENTS = {
  paid: ether('0.7'),
  waiting: ether('0.2', { nonce: 1 }),
  excessive: ether('0.100001', { nonce: 2 }),
  remainder: ether('0.1', { nonce: 2 }),
} as const;

export const payment = (idempotencyKey: keyof typeof PAYMENTS, detach?: true): object => ({
  ...signing('treasury', PAYMENTS[idempotencyKey]),
  idempotencyKey,
  detach,
});

/**
 * The fixture's file outside.json: the data that approvers and applications have kept outside the state
 * folders.
 */
export interface BusyOutside {
  readonly passkeys: Readonly<Record<'ann' | 'bea' | 'cleo', SavedPasskey>>;
  /** The client's bearer token. */
  readonly token: string;
  /** The ids of the open requests. Each has ann's approval, and needs one more. */
  readonly open: Readonly<Record<'payment' | 'unfreeze', string>>;
  /** The result that the client received for the payment `paid`. */
  readonly paid: Answer;
  /** Commands that were sent to alice, each with its parameters and its result. */
  readonly answers: readonly (readonly [string, object, Answer])[];
}
