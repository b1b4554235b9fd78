/**
 * The names of the message types. They are in a separate file, so that the command-line help and the
 * validation schemas can use them without loading the decoders. Loading the decoders would slow the start.
 */
export const MESSAGE_TYPE_NAMES = [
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

export type MessageTypeName = (typeof MESSAGE_TYPE_NAMES)[number];

export const isMessageTypeName = (name: string): name is MessageTypeName =>
  (MESSAGE_TYPE_NAMES as readonly string[]).includes(name);
