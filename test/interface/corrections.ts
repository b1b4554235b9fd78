/**
 * The intended differences between the current version and the recorded releases. Only the correction of a
 * wrong result may be listed here. Any other difference is a breaking change.
 */

export interface Correction {
  /** Matches the differences that the test reports. */
  readonly difference: RegExp;
  readonly reason: string;
}

const OLD_BACKUPS: Correction = {
  difference: /^approval program: reshare: .* was "all backups of epoch /,
  reason: 'Old backups may be destroyed only once the new ones are verified and off the machines.',
};

const AUTOMATIC_BACKUPS: Correction = {
  difference:
    /\.(backups|voided) was \[.*, and is .*"<folder><random>\.backup"|\.backedUp was false, and is true$|\.missing\[\d\]\.parties was \["alice","bob"\], and is \["bob"\]$/,
  reason: 'A party with `backup.to` got no backups of its new shares.',
};

const AUDIT_FORMAT: Correction = {
  difference: /^audit show: opened\.format was [24567], and is \d+$/,
  reason: 'The number names the format of the audit log, which has further records.',
};

const PAYMENT_REQUESTS: readonly Correction[] = [
  {
    difference: /^payments: (GET .*state=waiting|POST .* that waits): .*\.nonce is missing$/,
    reason:
      'The nonce of a waiting payment was a guess, which could change. The field has always been optional.',
  },
  {
    difference: /^payments: .*(dry.run|dryRun).*\.(maxFee|transaction|facts\.fee|summary) was /,
    reason: 'A dry run shows what approvers get: the payment with its id, and its fee ceiling.',
  },
  {
    difference: /^payments: .*balances.*\[0\]\.amount was /,
    reason: 'The script has paid other fees, because a speed-up estimates them anew.',
  },
];

const WHOLE_ID: Correction = {
  difference: /^notify program: \.chatText was "(.*)<hex 16>(.*)", and is "\1<hex 64>\2"$/,
  reason: 'The chat showed only the beginning of a request id, which `approve` refuses.',
};

const SIMPLE_TRANSFER: Correction = {
  difference: /^payments: pay .*--dry-run.*\.description was /,
  reason: 'The sentence of a rule spoke of a function, although a payment of the coin calls none.',
};

/** The corrections, indexed by the name of the file in test/fixtures. */
export const CORRECTIONS: Readonly<Record<string, readonly Correction[]>> = {
  'interface-0.6.0.jsonl': [AUDIT_FORMAT, WHOLE_ID, SIMPLE_TRANSFER],
  'interface-0.5.0.jsonl': [AUDIT_FORMAT, WHOLE_ID, SIMPLE_TRANSFER, ...PAYMENT_REQUESTS],
  'interface-0.4.0.jsonl': [
    AUDIT_FORMAT,
    WHOLE_ID,
    {
      difference:
        /^backup verify stored\/backups\/alice stored\/backups\/bob .*\.keys\[0\]\.warnings was \[\]/,
      reason: 'The drill did not warn that one recovery key opens the shares of a quorum.',
    },
  ],
  'interface-0.3.0.jsonl': [OLD_BACKUPS, AUTOMATIC_BACKUPS, AUDIT_FORMAT],
  // This fixture was recorded from commit 674ad75.
  'interface.jsonl': [
    OLD_BACKUPS,
    AUTOMATIC_BACKUPS,
    {
      difference: /^https: POST \/v1\/status: \.body\.(keys|backups\.keys|backups\.missing) was /,
      reason: 'A client saw the keys that it was not given.',
    },
    AUDIT_FORMAT,
    {
      difference: /^approvals check messages\.json --self alice: approvals-check\.warnings was /,
      reason: 'A rule that one console can meet gets a warning.',
    },
  ],
};
