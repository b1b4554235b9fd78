/** The comparisons and checks of `ecdsa-mpc setup`. */
import type { Mutant } from '../mutant.js';

/** Without its check, `setup` asks the next question, while the test waits for the error. */
const ANSWERS = {
  test: 'cli/setup/answers',
  named: 'each answer and each pasted text is checked',
  hangs: true,
} as const;

export const mutants: readonly Mutant[] = [
  {
    name: 'setup goes on although a fingerprint is not confirmed',
    file: 'cli/setup/dialog',
    edits: [['!(await this.confirm(question))', '(await this.confirm(question), false)']],
    ...ANSWERS,
  },
  {
    name: 'keys that were pressed earlier answer a question',
    file: 'cli/setup/keyboard',
    edits: [['await discardEarlierInput(signal)', 'void 0']],
    ...ANSWERS,
  },
  {
    name: 'an invitation brings fields that nobody is shown',
    file: 'cli/setup/invitation',
    edits: [['cluster: z.strictObject(', 'cluster: z.looseObject(']],
    ...ANSWERS,
  },
  {
    name: 'pasted text needs no checksum',
    file: 'cli/pasted-text',
    edits: [['!checksumOf(packed).equals(bytes.subarray(0, CHECKSUM_BYTES))', 'false']],
    test: 'cli/setup/pasted-text',
    named: 'a changed, lost or repeated part is noticed',
  },
  {
    name: 'setup removes a party that still holds a key',
    file: 'cli/setup/bundles',
    edits: [['parties.includes(leaver)', 'false']],
    test: 'cli/setup/changes',
    named: 'parties are added, replaced and removed',
    hangs: true,
  },
  {
    name: 'setup offers a bundle that pins a replaced key',
    file: 'certificates/bundle',
    edits: [['returning !== undefined', 'false']],
    test: 'cli/setup/changes',
    named: 'parties are added, replaced and removed',
    hangs: true,
  },
  {
    name: 'bundles pin the leftover certificate of an earlier party',
    file: 'certificates/bundle',
    edits: [['isLeftOver(cluster, party, key)', 'false']],
    test: 'cli/certs',
    named: 'sign does not pin the certificate of a party that has left',
  },
];
