/**
 * The names of the message types. They are in a separate file so that the help and the schemas can use them
 * without loading the decoders, which would slow the start.
 */
export const KIND_NAMES = [
  'bytes',
  'text',
  'jwt',
  'dsse',
  'certificate',
  'certificate-request',
  'crl',
  'ocsp',
  'ssh',
  'ssh-certificate',
  'ethereum',
  'ethereum-message',
  'ethereum-typed-data',
  'ethereum-authorization',
  'bitcoin',
  'bitcoin-message',
  'solana',
  'digest',
] as const;

export type KindName = (typeof KIND_NAMES)[number];

export const isKindName = (name: string): name is KindName =>
  (KIND_NAMES as readonly string[]).includes(name);
