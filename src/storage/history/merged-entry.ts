/** Combines what several parties have recorded of one request. */
import type { PartyName } from '../../core/errors.js';
import type { NewLine } from './ends.js';
import type { EndState, Entry } from './entry.js';

/** An end of the request at a party, or a new state of its transaction. With neither, the request is still open there. */
export interface Report {
  readonly party: PartyName;
  readonly line?: NewLine | undefined;
  readonly transaction?: Entry['transaction'];
}

export interface Comparison {
  /** The state of the request in each log that has it. */
  readonly states: Readonly<Record<PartyName, EndState | 'open'>>;
  readonly disagreements?: readonly ('state' | 'amount')[] | undefined;
  /** The requester and the parties of the quorum whose records were not given. */
  readonly missingLogs?: readonly PartyName[] | undefined;
}

/** A signature outweighs a possible one, and both outweigh every refusal. A signer knows more than a party that was told. */
const weightOf = (line: NewLine | undefined): number =>
  line?.state === 'done' || line?.state === 'undecided'
    ? (line.state === 'done' ? 4 : 2) - (line.unneeded ? 1 : 0)
    : 0;

const hasFacts = ({ messages }: NewLine): boolean => messages?.some(({ facts }) => facts) === true;

/** `audit verify` does not compare these, because they depend on each party's list of tokens. */
const amountsOf = ({ messages = [] }: NewLine): string =>
  JSON.stringify(
    messages
      .flatMap((each) => each.calls ?? [{ facts: each.facts }])
      .map(({ facts }) => [facts?.amount, facts?.asset]),
  );

/** `reports` are the newest first. Returns nothing for a request that has ended nowhere. */
export function mergedLine(reports: readonly Report[]): (NewLine & Comparison) | undefined {
  const last = new Map<PartyName, NewLine | undefined>();
  for (const { party, line, transaction } of reports)
    if (!transaction && (!last.has(party) || weightOf(line) > weightOf(last.get(party))))
      last.set(party, line);
  const parties = [...last.keys()].sort();
  const rank = (line: NewLine): number => 2 * weightOf(line) + (last.get(line.from) === line ? 1 : 0);
  const lines = parties
    .flatMap((party) => last.get(party) ?? [])
    .sort((one, other) => rank(other) - rank(one));
  const [main] = lines;
  if (main === undefined) return undefined;
  const first = <F extends keyof NewLine>(field: F): NewLine[F] | undefined =>
    lines.find((line) => line[field] !== undefined)?.[field];
  const complete = lines.filter((line) => hasFacts(line) && !line.lacksFacts);
  const { messages, payees, lacksFacts, hasAllPayees } =
    complete[0] ?? lines.find(hasFacts) ?? lines.find((line) => !line.lacksFacts) ?? main;
  const equals = lines.filter((line) => weightOf(line) === weightOf(main));
  const { by, rule, rules } = equals.find((line) => line.rule !== undefined) ?? main;
  // Only the signers know which approvals have counted.
  const people = lines
    .flatMap(
      (line) =>
        line.people?.filter(
          ({ decision }) => decision === 'rejected' || rule === undefined || equals.includes(line),
        ) ?? [],
    )
    .filter(
      (one, at, all) =>
        at === all.findIndex(({ person, decision }) => person === one.person && decision === one.decision),
    );
  const states: Comparison['states'] = Object.fromEntries(
    parties.map((party) => [party, last.get(party)?.state ?? 'open']),
  );
  const compared = { state: Object.values(states), amount: complete.map(amountsOf) };
  const unlessEmpty = <T>(list: T[]): T[] | undefined => (list.length > 0 ? list : undefined);
  return {
    ...main,
    ...{ messages, payees, lacksFacts, hasAllPayees, by, rule, rules, states },
    ...{ key: first('key'), keyName: first('keyName'), note: first('note'), signatures: first('signatures') },
    people: unlessEmpty(people),
    transaction: reports.find(({ transaction }) => transaction)?.transaction,
    disagreements: unlessEmpty(
      (['state', 'amount'] as const).filter((name) => new Set(compared[name]).size > 1),
    ),
    missingLogs: unlessEmpty(
      [...new Set([main.from, ...(main.quorum ?? [])])].filter((party) => !last.has(party)),
    ),
  };
}
