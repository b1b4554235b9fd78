/** The generated mutants that no input can tell from the program, each under its reason. */

const BY_REASON: Readonly<Record<string, readonly string[]>> = {
  'The case needs a hash with a chosen value, which has a probability near 2^-256.': [
    'mpc/protocol/sign-schnorr makePartials: always false R.isIdentity',
    'mpc/protocol/sign rerandomise: always false R.isIdentity',
    'mpc/protocol/sign rerandomise: always false r === 0n',
  ],
  'The decoder in the try block throws no other error, whatever its input.': [
    'mpc/backup/backup-file policyField: always true error instanceof UndecodableError',
    'mpc/backup/trustees-file keyOfTrustee: always true error instanceof MpcError',
    'mpc/protocol/multiplication/ot restore: always true cause instanceof UndecodableError',
    'mpc/protocol/session/frames asForeignHello: always true error instanceof UndecodableError',
  ],
  'The assertion narrows a type: the last hello sets the agreement, before any peer agrees or the wait for hellos ends.':
    [
      'mpc/protocol/session/channel put: always true this.#agreement',
      'mpc/protocol/session/channel open: always true agreement',
    ],
  'The assertion narrows a type: #receive hands control messages on before any frame is kept.': [
    "mpc/protocol/session/session-router decodeKept: always true frame.kind !== 'control'",
  ],
  'Backup and opening come from one entry of a map, so the other operand has the same value.': [
    'apps/cli/actions/backup-trustees openAllWithTrustees: always false backup === undefined',
    'apps/cli/actions/backup-trustees openAllWithTrustees: always false opening === undefined',
  ],
  'Opening.take refuses the line "next", too, since it holds no ciphertext.': [
    "apps/cli/actions/backup-open openWithTrustees: always false line === 'next'",
  ],
  'The record holds the shid, so the other operand compares it, too.': [
    'mpc/protocol/stored-sharing isSameSharing: always true equalBytes(a.shid, b.shid)',
  ],
  'The operand narrows a type: without bytes there is no key, which the next operand tests.': [
    'mpc/backup/opening requestFromText: always true bytes !== undefined',
  ],
  'The operand narrows a type: the catch block gives the same result.': [
    'mpc/backup/recipient parseSpki: always true recipient !== undefined',
  ],
  'The assertion narrows a type: the compiler checks which parts a round has, and checkShape refuses a message without them.':
    [
      'mpc/protocol/session/session-run present: always true part',
      'mpc/protocol/session/session-run encodePart: always true schema',
      'mpc/protocol/session/session-run decodePart: always true schema',
    ],
  'The assertion narrows a type: the calling thread has just encoded this value.': [
    'mpc/backup/pve-jobs statementOfPlain: always true Q !== undefined',
    'mpc/backup/trustees recipientOfPlain: always true recipient !== undefined',
  ],
};

/** The reason, by the name of the mutant. */
export const EXPLAINED: ReadonlyMap<string, string> = new Map(
  Object.entries(BY_REASON).flatMap(([reason, names]) => names.map((name) => [name, reason] as const)),
);
