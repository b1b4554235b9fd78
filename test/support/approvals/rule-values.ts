/**
 * Sample values for each field of a rule. The values of a field all differ in meaning, and none has the same
 * meaning as omitting the field.
 */
import type { Rule } from '#src/policy/policy.js';
import { PAYEE } from './approvals.js';

const TEXTS = ['a', ['a', 'b'], 'a or b', '@payees'];
const ADDRESSES = [PAYEE, '@payees', [PAYEE, '@payees']];
const AMOUNTS = ['1000', '1000.5', '0'];
const HOURS = { from: '08:00', to: '18:00', zone: 'UTC' };

export const RULE_VALUES = {
  operation: ['keygen', 'import', 'refresh', 'reshare', 'terms', 'delete', 'approvals'],
  approvals: [0, 1, 2],
  of: ['ann', '@treasury', ['ann', 'bea', 'cleo']],
  including: ['ann', '@treasury', ['ann', 'bea'], ['@treasury', '@treasury']],
  excludeSender: [true],
  consoles: [1, 3],
  from: ['alice', ['alice', 'bob']],
  client: ['shop', 'payroll'],
  key: ['treasury', ['treasury', 'hot']],
  hours: [
    HOURS,
    { ...HOURS, from: '09:00' },
    { ...HOURS, to: '24:00' },
    { ...HOURS, zone: 'Europe/Zurich' },
    { ...HOURS, days: ['sat', 'sun'] },
  ],
  kind: ['text', 'digest'],
  path: ['7/*', 'm'],
  allow: [[], 'calls', ['calls', 'delegatecalls']],
  any: ['fee', ['fee', 'names'], 'value'],
  chain: [1, 777],
  asset: ['ETH', 'USDC'],
  account: [...ADDRESSES, '@own', '*'],
  function: ['transfer', 'approve'],
  to: ADDRESSES,
  amount: AMOUNTS,
  perFile: AMOUNTS,
  perDay: AMOUNTS,
  perMonth: AMOUNTS,
  monthZone: ['Europe/Zurich', 'Asia/Tokyo'],
  fee: AMOUNTS,
  feesPerFile: AMOUNTS,
  feesPerDay: AMOUNTS,
  value: AMOUNTS,
  contract: ADDRESSES,
  arguments: [{ a: '1' }, { b: '1' }, { a: { min: 1 } }, { a: { max: 1 } }, { a: { min: 0, max: 1 } }],
  codeHash: ['*', `0x${'ab'.repeat(32)}`],
  domain: TEXTS,
  type: TEXTS,
  names: TEXTS,
  wildcards: [true],
  purposes: ['serverAuth', 'codeSigning'],
  ca: [true],
  weakKey: [true],
  days: [0, 90],
  statuses: ['good', 'revoked'],
  user: TEXTS,
  host: TEXTS,
  minutes: [1, 60],
  criticalOptions: TEXTS,
  forceCommand: TEXTS,
  sourceAddress: ['10.0.0.0/8', '@payees'],
  extensions: [[], ...TEXTS],
  claimedHost: TEXTS,
  namespace: TEXTS,
  issuer: TEXTS,
  subject: TEXTS,
  audience: TEXTS,
  totals: ['old name', 'older name'],
} satisfies Record<Exclude<keyof Rule, 'name'>, readonly unknown[]>;
