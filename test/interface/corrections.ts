/** Where today's product differs from a recorded one on purpose. A corrected wrong result is no break; anything else is. */

export interface Correction {
  /** Matches the differences that the test reports. */
  readonly difference: RegExp;
  readonly reason: string;
}

/** By the file in test/fixtures. */
export const CORRECTIONS: Readonly<Record<string, readonly Correction[]>> = {
  // Commit 674ad75.
  'interface.jsonl': [
    {
      difference: /^https: POST \/v1\/status: \.body\.(keys|backups\.keys|backups\.missing) was /,
      reason: 'A client saw the keys that it was not given.',
    },
    {
      difference: /^audit show: opened\.format was 2, and is \d+$/,
      reason: 'The number names the format of the audit log, which has further records.',
    },
    {
      difference: /^approvals check messages\.json --self alice: approvals-check\.warnings was /,
      reason: 'A rule that one console can meet gets a warning.',
    },
  ],
};
