/** The lines of `status` about locked keys, two machines under one name, and the CA's key. */
import type { Status } from '../../signer/api/schemas.js';
import { field, type StatusLine } from './status-brief.js';

export const tlsKeyLines = ({
  locks = [],
  twoMachines = [],
  caKey,
}: Pick<Status, 'locks' | 'twoMachines' | 'caKey'>): StatusLine[] => [
  ...twoMachines.map(({ message }) => field('Two machines', message)),
  ...locks.map(({ peer, publicKey, since, isPresent }) => {
    const key = `the ${isPresent ? '' : 'former '}key ${publicKey?.slice(0, 16)}…`;
    return field(
      'Locked',
      `${publicKey === undefined ? 'every key' : key} of ${peer}, since ${since.slice(0, 10)}`,
    );
  }),
  ...(caKey === undefined
    ? []
    : [
        field(
          'CA key',
          `${caKey} is on this machine: move it offline, because it admits parties to the cluster`,
        ),
      ]),
];
