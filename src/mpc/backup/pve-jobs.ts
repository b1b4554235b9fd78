/**
 * The proofs of backups as jobs for worker threads. This module must not load the file format: its libraries
 * take longer to load in a new thread than a job takes to run.
 */
import { Secret } from '../../core/bytes.js';
import { invariant } from '../../core/errors.js';
import { curveByName } from '../crypto/curve/curve.js';
import { defineJob } from '../protocol/compute/job.js';
import { type Ciphertext, encrypt, type Statement, verify } from './pve.js';
import { recipientOfPlain, recipientToPlain } from './trustees.js';

const MODULE = '#src/mpc/backup/pve-jobs.js';

export const statementToPlain = ({ curve, label, Q, recipient, subject }: Statement) => ({
  curve: curve.name,
  label,
  Q: Q.toBytes(),
  recipient: recipientToPlain(recipient),
  subject,
});

type PlainStatement = ReturnType<typeof statementToPlain>;

function statementOfPlain({ curve: name, label, Q: bytes, recipient, subject }: PlainStatement): Statement {
  const curve = curveByName(name);
  const Q = curve.point(bytes);
  invariant(Q !== undefined, 'a statement was garbled between threads');
  return { curve, label, Q, recipient: recipientOfPlain(recipient), subject };
}

export const encryptJob = defineJob(
  MODULE,
  'pve encrypt',
  (input: { readonly statement: PlainStatement; readonly secret: Uint8Array }, { random }): Ciphertext => {
    using x = Secret.own(input.secret);
    return encrypt(statementOfPlain(input.statement), x, random);
  },
);

export const verifyJob = defineJob(
  MODULE,
  'pve verify',
  (input: { readonly statement: PlainStatement; readonly ciphertext: Ciphertext }): boolean =>
    verify(statementOfPlain(input.statement), input.ciphertext),
);
