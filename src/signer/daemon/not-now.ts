/**
 * A party can be connected, and still unable to sign for the time being. It then counts as down: the
 * initiator turns to another quorum, or waits.
 */

/** The reasons with which a party answers `not-now`. */
export const DELAYS = ['recovery', 'policy', 'totals'] as const;
export type Delay = (typeof DELAYS)[number];

/** The initiator finds the last two reasons out by itself. */
export type Trouble = Delay | 'disk' | 'silence';

const TEXTS: Readonly<Record<Trouble, string>> = {
  recovery: 'is still recovering the key',
  policy: 'is catching up with the approval policy',
  totals: 'is waiting for the spend totals of its peers',
  disk: 'has a disk that hangs',
  silence: 'does not answer',
};

export const troubleText = (party: string, trouble: Trouble): string => `${party} ${TEXTS[trouble]}`;
