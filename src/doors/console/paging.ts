/** Which of the open requests stand on a page of the console. Askers take turns, so that nobody can hide the requests of another. */
import type { AnyRequest } from '../../daemon/requests/validate-request.js';
import type { ListedRequest } from '../../service/open-requests.js';

export const PAGE_SIZE = 20;

/** What a person wants to see. */
export interface View {
  /** The first page is 1. */
  readonly page: number;
  /** A text to look for; empty for all requests. */
  readonly find: string;
}

export interface Page {
  /** The oldest first. */
  readonly shown: readonly ListedRequest[];
  /** The page that was wanted, or the last one. */
  readonly page: number;
  readonly pages: number;
}

/** Parties take turns. Within a party its clients and its operator do, and within those the operations and keys. */
const LEVELS: readonly ((request: AnyRequest) => string | undefined)[] = [
  ({ from }) => from,
  ({ facts }) => facts.client,
  ({ operation, facts }) => `${operation.name} ${facts.key}`,
];

/** `all` has the oldest request first. Requests that wait for a decision come before the others. */
export function pageOf(all: readonly ListedRequest[], view: View): Page {
  const find = view.find.toLowerCase();
  const found = find === '' ? all : all.filter((each) => textOf(each).toLowerCase().includes(find));
  const pages = Math.max(1, Math.ceil(found.length / PAGE_SIZE));
  const page = Math.min(view.page, pages);
  const ordered = inTurns(found.filter(({ state }) => state === 'waiting')).concat(
    inTurns(found.filter(({ state }) => state !== 'waiting')),
  );
  const chosen = new Set(ordered.slice((page - 1) * PAGE_SIZE, page * PAGE_SIZE));
  return { shown: found.filter((each) => chosen.has(each)), page, pages };
}

const textOf = ({ request: { id, from, facts }, valid }: ListedRequest): string =>
  [id, from, facts.client, facts.note, facts.summary]
    .concat(valid?.messages.map(({ summary }) => summary))
    .join('\n');

function inTurns(requests: readonly ListedRequest[], level = 0): readonly ListedRequest[] {
  const groupOf = LEVELS[level];
  if (groupOf === undefined || requests.length < 2) return requests;
  const groups = new Map<string | undefined, ListedRequest[]>();
  for (const each of requests) {
    const name = groupOf(each.request);
    const group = groups.get(name);
    if (group === undefined) groups.set(name, [each]);
    else group.push(each);
  }
  let queues = Array.from(groups.values(), (group) => inTurns(group, level + 1));
  const ordered: ListedRequest[] = [];
  let turn = 0;
  while (queues.length > 1) {
    for (const queue of queues) ordered.push(queue[turn]!);
    turn += 1;
    queues = queues.filter(({ length }) => length > turn);
  }
  return ordered.concat(queues[0]?.slice(turn) ?? []);
}
