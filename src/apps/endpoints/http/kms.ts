/**
 * Implements the signing-key commands of AWS Key Management Service (KMS) in its JSON protocol, so that
 * applications written for KMS can use this daemon's keys unchanged. The AWS region and account are ignored.
 *
 * https://docs.aws.amazon.com/kms/latest/APIReference/
 */
import type { ClientSession } from '../../../signer/service/clients/session.js';
import { CreateAlias, CreateKey } from './kms/create.js';
import { KmsError } from './kms/errors.js';
import { LABEL_COMMANDS } from './kms/labels.js';
import * as reading from './kms/read.js';
import type { KmsAttempt } from './kms/retries.js';
import { Sign, Verify } from './kms/sign.js';

/** The header that names the command. */
export const TARGET_HEADER = 'x-amz-target';
const SERVICE = 'TrentService.';

type KmsHandler = (session: ClientSession, input: unknown, attempt: KmsAttempt) => object | Promise<object>;

const HANDLERS: Readonly<Record<string, KmsHandler>> = {
  ...reading,
  ...LABEL_COMMANDS,
  CreateAlias,
  CreateKey,
  Sign,
  Verify,
};

/**
 * The default for the parameter `attempt` of {@link answerKms}. It describes an HTTP request that is not a
 * retry and needs no replay protection.
 */
const SINGLE: KmsAttempt = {
  invocation: undefined,
  isGone: () => false,
  noteUse: () => {},
  checkFresh: async () => {},
  once: (ask) => ask(),
};

/**
 * Executes the command named by `target`, which is the value of the `X-Amz-Target` header. Use
 * `describeKmsError` to convert a thrown error to a response.
 */
export async function answerKms(
  session: ClientSession,
  target: string,
  body: unknown,
  attempt: KmsAttempt = SINGLE,
): Promise<object> {
  const name = target.startsWith(SERVICE) ? target.slice(SERVICE.length) : '';
  if (Object.hasOwn(HANDLERS, name)) return await HANDLERS[name]!(session, body, attempt);
  const known = Object.keys(HANDLERS).sort().join(', ');
  throw new KmsError(
    'UnsupportedOperationException',
    `there is no command ${JSON.stringify(target.slice(0, 80))}: X-Amz-Target is ${SERVICE} and one of ${known}`,
  );
}
