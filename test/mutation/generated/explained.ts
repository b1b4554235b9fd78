/** The generated mutants that no input can tell from the program, each under its reason. */

const BY_REASON: Readonly<Record<string, readonly string[]>> = {
  'The case needs a hash with a chosen value, which has a probability near 2^-256.': [
    'protocol/sign-schnorr makeShares: always false R.isIdentity',
    'protocol/sign rerandomise: always false R.isIdentity',
    'protocol/sign rerandomise: always false r === 0n',
    'protocol/backup/hpke derivePrivateKey: always true sk.some((byte) => byte !== 0)',
  ],
  'The decoder in the try block throws no other error, whatever its input.': [
    'protocol/backup/backup-file policyField: always true error instanceof UndecodableError',
    'protocol/backup/trustees-file keyOfTrustee: always true error instanceof MpcError',
    'protocol/multiplication/ot restore: always true cause instanceof UndecodableError',
    'protocol/session/frames asForeignHello: always true error instanceof UndecodableError',
  ],
  'The assertion narrows a type: the last hello sets the agreement, before any peer agrees or the wait for hellos ends.':
    [
      'protocol/session/channel put: always true this.#agreement',
      'protocol/session/channel open: always true agreement',
    ],
  'The assertion narrows a type: #receive hands control messages on before any frame is kept.': [
    "protocol/session/session-router decodeKept: always true frame.kind !== 'control'",
  ],
  'Backup and opening come from one entry of a map, so the other operand has the same value.': [
    'cli/actions/backup-trustees openAllWithTrustees: always false backup === undefined',
    'cli/actions/backup-trustees openAllWithTrustees: always false opening === undefined',
  ],
  'A peer is asked only if the folder was lost, and that record is never removed.': [
    'daemon/keys/recovery remembered: always false folder === null',
  ],
};

/** The reason, by the name of the mutant. */
export const EXPLAINED: ReadonlyMap<string, string> = new Map(
  Object.entries(BY_REASON).flatMap(([reason, names]) => names.map((name) => [name, reason] as const)),
);
