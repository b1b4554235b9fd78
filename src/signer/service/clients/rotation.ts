/**
 * The rule by which a secret is replaced without an outage: the previous secret stays valid until a time that
 * the operator states. It applies to a client's secret access key, and to the secret of its webhook.
 */
import { z } from 'zod';
import { MpcError } from '../../../core/errors.js';

/** Several old secrets are kept, so that repeating a rotation whose output was lost locks nobody out. */
const MAX_OLD_SECRETS = 4;

export interface OldSecret<S> {
  readonly secret: S;
  /** The first moment at which the secret is invalid, in milliseconds since 1970. */
  readonly until: number;
}

export interface SecretHolder<S> {
  readonly secret: S;
  /** The replaced secrets, newest first. Some may have expired. */
  readonly oldSecrets: readonly OldSecret<S>[];
}

export const oldSecretsField = <S extends z.ZodType>(secret: S) =>
  z.array(z.strictObject({ secret, until: z.int() })).max(MAX_OLD_SECRETS);

const validAt = <S>(old: readonly OldSecret<S>[], now: Date): OldSecret<S>[] =>
  old.filter(({ until }) => now.getTime() < until);

/** Returns the secrets that are valid at `now`, newest first. */
export const validSecrets = <S>({ secret, oldSecrets }: SecretHolder<S>, now: Date): S[] => [
  secret,
  ...validAt(oldSecrets, now).map((old) => old.secret),
];

/** Returns the time at which only the newest secret is left, or undefined if that time has passed. */
export function oldSecretsEnd({ oldSecrets }: SecretHolder<unknown>, now: Date): string | undefined {
  const ends = validAt(oldSecrets, now).map(({ until }) => until);
  return ends.length === 0 ? undefined : new Date(Math.max(...ends)).toISOString();
}

/**
 * Returns the old secrets for a rotation at `now`. None outlasts `keepMillis`, and none is extended. Throws
 * `USAGE` if there would be too many.
 */
export function afterRotation<S>(holder: SecretHolder<S>, now: Date, keepMillis: number): OldSecret<S>[] {
  const end = now.getTime() + keepMillis;
  const earlier = holder.oldSecrets.map(({ secret, until }) => ({ secret, until: Math.min(until, end) }));
  const old = validAt([{ secret: holder.secret, until: end }, ...earlier], now);
  if (old.length > MAX_OLD_SECRETS)
    throw new MpcError('USAGE', `${MAX_OLD_SECRETS} old secrets are still valid, and no more can be kept`, {
      hint: 'when the application has the newest secret, run: ecdsa-mpc clients finish-rotation NAME',
    });
  return old;
}
