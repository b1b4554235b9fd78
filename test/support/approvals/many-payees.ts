/** Payees for the tests and benchmarks of large approval policies. */
import { createHash } from 'node:crypto';
import { addr } from 'micro-eth-signer';

export interface ListedPayee {
  readonly address: string;
  readonly name: string;
  readonly notBefore: string;
}

/** The longest names that a policy allows, in scripts that take one, two and three bytes for a letter. */
const NAMES = ['Acme Trading Ltd ', 'Société Müller & Søn ', '株式会社東京商事'].map((text) =>
  text.repeat(8),
);

/** Returns the payee with this number. Its hold has ended long ago, at a time of its own. */
export const payeeAt = (at: number, name = NAMES[at % NAMES.length]!): ListedPayee => ({
  address: addr.addChecksum(`0x${createHash('sha256').update(`${at}`).digest('hex').slice(0, 40)}`),
  name: `${name.slice(0, 54).trim()} ${`${at}`.padStart(5, '0')}`,
  notBefore: new Date(Date.UTC(2020, 0, 1) + at * 60_000).toISOString().replace('.000', ''),
});

export const manyPayees = (count: number, name?: string): ListedPayee[] =>
  Array.from({ length: count }, (_, at) => payeeAt(at, name));
