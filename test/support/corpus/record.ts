/**
 * Records the verdicts of version 0.2.1 (commit 674ad75) on the corpus, for
 * test/approvals/older-judge.test.ts. Run this script after you change the corpus, and pass it a built
 * checkout of that commit:
 *
 *     node dist/test/support/corpus/record.js CHECKOUT
 */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { DecodedMessage } from '#src/policy/content/message-type.js';
import { refusal } from '#src/policy/content/message-type.js';
import { VERDICTS_FILE, verdictsOf } from './verdicts.js';

const [checkout] = process.argv.slice(2);
if (checkout === undefined) throw new Error('name the checkout of commit 674ad75');
const load = (name: string) => import(pathToFileURL(resolve(checkout, 'dist', `${name}.js`)).href);

const { readContent, isKindName } = await load('content/content');
const auto = (await load('daemon/approvals/approval')).approvalOf({ by: 'rule' }, {});
const verdicts = await verdictsOf({
  readContent: (kind, ...rest) =>
    isKindName(kind) ? readContent(kind, ...rest) : Promise.reject(refusal('no such kind', 'upgrade')),
  parseApprovalPolicy: (await load('config/approval-policy')).parseApprovalPolicy,
  judge: (await load('daemon/approvals/rules')).judge,
  async askProgram(request: { readonly messages: readonly DecodedMessage[] }) {
    const { decision } = await auto(request, new AbortController().signal);
    return decision === 'approved' ? request.messages[0]!.facts : undefined;
  },
});
const lines = Object.entries(verdicts).map((entry) => entry.map((part) => JSON.stringify(part)).join(': '));
writeFileSync(VERDICTS_FILE, `{\n${lines.join(',\n')}\n}\n`);
