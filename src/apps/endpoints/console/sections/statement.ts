/** The routes and CSS of the Statement page, which is reached from the Payments page. */
import { z } from 'zod';
import { escapeKeepingLetters } from '../../../../core/untrusted.js';
import type { StatementAnswer } from '../../../../signer/public-types/account-statement.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { parse } from '../../../../signer/service/parse.js';
import { statementCsv } from '../../../../treasury/account-statement/csv.js';
import { type Poll, WAIT_MILLIS, wholeStatement } from '../../../../treasury/account-statement/pages.js';
import { referenceOfId } from '../../../../treasury/ledger/invoice-numbers.js';
import { type ConsoleSection, csvDownload, type Download, EVERYBODY } from './section.js';

const text = z.string().optional();
const number = z.coerce.number().optional();
/** The command checks the values. */
const querySchema = z.strictObject({
  key: text,
  since: text,
  until: text,
  chain: number,
  job: text,
  after: number,
});

async function poll({ service, input, user, check }: ConsoleCall, more?: Poll): Promise<StatementAnswer> {
  const answer = await service.run(
    'statement',
    { ...parse(querySchema, input), wait: WAIT_MILLIS, ...more },
    user,
  );
  // The session may have ended during the wait.
  check();
  user.signal.throwIfAborted();
  return answer;
}

/** The job keeps its statement for the CSV, which has the ids, so the page gets a copy. */
async function page(call: ConsoleCall): Promise<StatementAnswer> {
  const answer = structuredClone(await poll(call));
  for (const { assets } of answer.statement?.chains ?? [])
    for (const row of assets.flatMap(({ rows }) => rows))
      if (row.payment !== undefined)
        Object.assign(row, {
          payment: escapeKeepingLetters(referenceOfId(call.service.daemon, row.payment)),
        });
  return answer;
}

async function csv(call: ConsoleCall): Promise<Download> {
  const { job } = parse(querySchema, call.input);
  return csvDownload(statementCsv(await wholeStatement((more) => poll(call, more), undefined, job)));
}

export const STATEMENT: ConsoleSection = {
  routes: {
    'GET /statement': [EVERYBODY, page],
    'GET /statement.csv': [EVERYBODY, csv],
  },
  style: `
#page-statement { max-width: 72rem; padding-top: 1.5rem; }
#statement-period { margin-bottom: 1rem; }
#statement-period > .field { flex: 0 1 11rem; }
.statement h2 { margin: 1.5rem 0 0.5rem; }
.statement .amount { font-variant-numeric: tabular-nums; }
.statement .amount .small { font-size: 0.6875rem; font-weight: 400; }
.statement .badge { margin: 0.125rem 0.25rem 0.125rem 0; }
.statement .hash { display: block; color: var(--quiet); font-size: 0.75rem; }
.statement p { margin: 0; }
@media (min-width: 40.01rem) {
  .statement table { table-layout: fixed; }
  .statement th:first-child { width: 20%; }
  .statement th:nth-child(n + 3) { width: 21%; }
  .statement :is(th, td):nth-child(n + 3) { text-align: right; }
}
@media (max-width: 40rem) {
  #statement-period > .field { flex: 1 1 9rem; }
  #statement-period > button { flex: 1 0 100%; }
  .statement td { grid-template-columns: 4.25rem minmax(0, 1fr); }
}
`,
};
