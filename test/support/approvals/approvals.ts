/** Test approvers with passkeys of all supported algorithms, and an approval policy that lists them. */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Passkey } from '#src/policy/policy.js';
import { approvalChallenge, type PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import { either } from '../torture.js';

/** The WebAuthn data that the authenticator and the browser add to an approver's decision. */
export interface Ceremony {
  readonly origin: string;
  readonly rpId?: string;
  readonly flags?: number;
  /** Overrides fields of `clientData` before it is signed. */
  readonly clientData?: Readonly<Record<string, unknown>>;
  /** Extension data, which is appended to `authenticatorData`. */
  readonly extensions?: Uint8Array;
}

export interface SavedPasskey {
  readonly passkey: Passkey;
  readonly pem: string;
}

const PRESENT_AND_VERIFIED = 0x05;
const encoded = (bytes: Uint8Array | string): string => Buffer.from(bytes).toString('base64url');
const sha256 = (bytes: Uint8Array | string) => createHash('sha256').update(bytes).digest();

const newKey = (algorithm: Passkey['algorithm']): KeyObject =>
  algorithm === -7
    ? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
    : algorithm === -8
      ? generateKeyPairSync('ed25519').privateKey
      : generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;

/** Most test files import this module, and a new RSA key would cost each of them half a second. */
const STORED_RSA_KEY = createPrivateKey(
  readFileSync(new URL('../../../../test/fixtures/rsa-passkey.key.pem', import.meta.url)),
);

/** An authenticator with one passkey. */
export class Authenticator {
  readonly passkey: Passkey;
  readonly privateKey: KeyObject;

  constructor(algorithm: Passkey['algorithm'] = -7, privateKey: KeyObject = newKey(algorithm)) {
    this.privateKey = privateKey;
    const key = encoded(createPublicKey(privateKey).export({ type: 'spki', format: 'der' }));
    this.passkey = { id: encoded(randomBytes(32)), algorithm, key };
  }

  /** Exports the passkey with its private key, so that a fixture can store it. */
  save(): SavedPasskey {
    return { passkey: this.passkey, pem: this.privateKey.export({ type: 'pkcs8', format: 'pem' }) as string };
  }

  static restore({ passkey, pem }: SavedPasskey): Authenticator {
    return Object.assign(new Authenticator(), { passkey, privateKey: createPrivateKey(pem) });
  }

  /** Signs an approver's decision on the request `id`. */
  approve(
    id: string,
    decided: Pick<PasskeyApproval, 'person' | 'decision' | 'until' | 'policy'>,
    ceremony: Ceremony,
    liftings: readonly string[] = [],
  ): PasskeyApproval {
    return { ...decided, ...this.sign(encoded(approvalChallenge(id, decided, liftings)), ceremony) };
  }

  /** Signs an arbitrary challenge, given in base64url. */
  sign(
    challenge: string,
    { origin, rpId = 'localhost', flags = PRESENT_AND_VERIFIED, clientData, extensions }: Ceremony,
  ): Pick<PasskeyApproval, 'credential' | 'authenticatorData' | 'clientData' | 'signature'> {
    const client = JSON.stringify({
      type: 'webauthn.get',
      challenge,
      origin,
      crossOrigin: false,
      ...clientData,
    });
    const counter = [0, 0, 0, 7];
    const data = Buffer.concat([
      sha256(rpId),
      Buffer.from([flags, ...counter]),
      extensions ?? Buffer.alloc(0),
    ]);
    const signed = Buffer.concat([data, sha256(client)]);
    const signature = sign(this.passkey.algorithm === -8 ? null : 'sha256', signed, this.privateKey);
    return {
      credential: this.passkey.id,
      authenticatorData: encoded(data),
      clientData: encoded(client),
      signature: encoded(signature),
    };
  }
}

export const CONSOLES = {
  alice: 'http://localhost:9001',
  bob: 'http://localhost:9002',
  charlie: 'http://localhost:9003',
};
/** One authenticator for each approver. */
export const PEOPLE = {
  ann: new Authenticator(-7),
  bea: new Authenticator(-257, either(STORED_RSA_KEY, undefined)),
  cleo: new Authenticator(-8),
};
export const PAYEE = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';

/** Returns the contents of a valid approval policy file. */
export const policyFile = () => ({
  version: 1,
  previous: null as string | null,
  rpId: 'localhost',
  consoles: { ...CONSOLES } as Record<string, string>,
  people: Object.fromEntries(
    Object.entries(PEOPLE).map(([name, { passkey }]) => [name, { passkeys: [{ ...passkey }] }]),
  ) as Record<string, { passkeys: Record<string, unknown>[]; asks?: string | string[] }>,
  groups: { treasury: ['ann', 'bea', 'cleo'] } as Record<string, string[]>,
  lists: { payees: [PAYEE] } as Record<string, string[]>,
  tokens: [{ chain: 1, address: `0x${'11'.repeat(20)}`, symbol: 'USDC', decimals: 6 }],
  rules: [
    {
      name: 'payments to known payees',
      operation: 'sign',
      key: 'treasury',
      kind: 'ethereum',
      chain: 1,
      asset: 'USDC',
      function: 'transfer',
      to: '@payees',
      amount: '250000',
      fee: '0.05',
      approvals: 2,
      of: '@treasury',
      consoles: 2,
    },
    { name: 'changes of this file', operation: 'approvals', approvals: 2, consoles: 2 },
  ] as Record<string, unknown>[],
  tests: [] as Record<string, unknown>[],
});
export type PolicyFile = ReturnType<typeof policyFile>;
