/**
 * The commands of AWS's Key Management Service for signing keys, in its JSON protocol. So programs that know that service use
 * the keys of this daemon unchanged. Region and account mean nothing here.
 *
 * https://docs.aws.amazon.com/kms/latest/APIReference/
 */
import type { ClientSession } from '../../service/clients/session.js';
import { CreateAlias, CreateKey } from './kms/create.js';
import { KmsError } from './kms/errors.js';
import { LABEL_COMMANDS } from './kms/labels.js';
import * as reading from './kms/read.js';
import type { Attempt } from './kms/retries.js';
import { Sign, Verify } from './kms/sign.js';

export { describeKmsError } from './kms/errors.js';
export { attemptOf } from './kms/retries.js';

/** The header that names the command. */
export const TARGET_HEADER = 'x-amz-target';
const SERVICE = 'TrentService.';

type Handler = (session: ClientSession, input: unknown, attempt: Attempt) => object | Promise<object>;

const HANDLERS: Readonly<Record<string, Handler>> = {
  ...reading,
  ...LABEL_COMMANDS,
  CreateAlias,
  CreateKey,
  Sign,
  Verify,
};

/** An attempt that no signature proves, and that repeats no other. */
const SINGLE: Attempt = {
  invocation: undefined,
  isGone: () => false,
  noteUse: () => {},
  checkFresh: async () => {},
  once: (ask) => ask(),
};

/** Carries out the command that the header names. `describeKmsError` answers what it throws. */
export async function answerKms(
  session: ClientSession,
  target: string,
  body: unknown,
  attempt: Attempt = SINGLE,
): Promise<object> {
  const name = target.startsWith(SERVICE) ? target.slice(SERVICE.length) : '';
  if (Object.hasOwn(HANDLERS, name)) return await HANDLERS[name]!(session, body, attempt);
  const known = Object.keys(HANDLERS).sort().join(', ');
  throw new KmsError(
    'UnsupportedOperationException',
    `there is no command ${JSON.stringify(target.slice(0, 80))}: X-Amz-Target is ${SERVICE} and one of ${known}`,
  );
}
