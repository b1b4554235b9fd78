/**
 * The generation of the ceremony's recovery key, as a job for worker threads. That key protects only a
 * throw-away share. OpenSSL generates the recovery keys of stored keys (`generateRecipientKey`).
 */
import { createPublicKey } from 'node:crypto';
import { generateRsaKey } from '../crypto/math/rsa-key.js';
import { defineJob } from '../protocol/compute/job.js';
import { RSA_BITS } from './recipient.js';

/** An RSA recovery key: the public key in PEM, and the bytes of the private key's file in PKCS #8. */
export const rsaRecoveryKey = defineJob(
  '#src/mpc/backup/recovery-key-job.js',
  'rsa recovery key',
  (_: undefined, { random, aborted }) => {
    const key = generateRsaKey(RSA_BITS, random, aborted);
    const privatePem = key.export({ format: 'pem', type: 'pkcs8' }).toString();
    return {
      publicPem: createPublicKey(key).export({ format: 'pem', type: 'spki' }).toString(),
      secret: { privatePem: new TextEncoder().encode(privatePem) },
    };
  },
);
