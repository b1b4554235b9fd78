/** A passkey in software, for the approvers of a throw-away cluster (WebAuthn Level 3, §6.3.3). */
import { createHash, generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import type { Passkey } from '../../policy/policy.js';
import type { Assertion } from '../../signer/approvals/people/assertion.js';

const ES256 = -7;
/** The flags for a user who is present and verified, followed by a signature counter of 0. */
const FLAGS_AND_COUNTER = Uint8Array.of(0x05, 0, 0, 0, 0);

const sha256 = (data: string | Uint8Array): Buffer => createHash('sha256').update(data).digest();

export class SoftwarePasskey {
  readonly #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  /** The public part, as the approval policy lists it. */
  readonly listed: Passkey = {
    id: randomBytes(16).toString('base64url'),
    algorithm: ES256,
    key: this.#keys.publicKey.export({ type: 'spki', format: 'der' }).toString('base64url'),
  };

  /** Signs `challenge` as a browser does on a page of `origin`. */
  sign(challenge: string, rpId: string, origin: string): Omit<Assertion, 'person'> {
    const clientData = Buffer.from(JSON.stringify({ type: 'webauthn.get', challenge, origin }));
    const authenticatorData = Buffer.concat([sha256(rpId), FLAGS_AND_COUNTER]);
    const signed = Buffer.concat([authenticatorData, sha256(clientData)]);
    return {
      credential: this.listed.id,
      authenticatorData: authenticatorData.toString('base64url'),
      clientData: clientData.toString('base64url'),
      signature: sign('sha256', signed, this.#keys.privateKey).toString('base64url'),
    };
  }
}
