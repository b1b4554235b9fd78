/** Which of the open requests stand on a page of the console. Askers take turns, so that nobody can hide the requests of another. */

import type { AnyRequest } from '../../daemon/requests/validate-request.js';
import type { ListedRequest } from '../../service/open-requests.js';
import { searchForm } from './escapes.js';

export const PAGE_SIZE = 20;

/** What a person wants to see. */
export interface View {
  /** The first page is 1. */
  readonly page: number;
  /** A text to look for; empty for all requests. */
  readonly find: string;
  /** Who has signed in. */
  readonly person?: string | undefined;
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

/** `all` has the oldest request first. First come those that wait for this person, then others that wait, then the rest. */
export function pageOf(
  all: readonly ListedRequest[],
  view: View,
  isForMe: (listed: ListedRequest) => boolean = () => false,
): Page {
  const wanted = searchForm(view.find);
  const isFound = (listed: ListedRequest): boolean => searchForm(textOf(listed)).includes(wanted);
  // A link names its request by the whole id. Requests that quote that id must not push it off the page.
  const linked = all.find(({ request }) => request.id === view.find);
  const found = linked ? [linked] : view.find === '' ? all : all.filter(isFound);
  const pages = Math.max(1, Math.ceil(found.length / PAGE_SIZE));
  const page = Math.min(view.page, pages);
  const rankOf = (listed: ListedRequest): number =>
    isForMe(listed) ? 0 : listed.state === 'waiting' ? 1 : 2;
  const ordered = [0, 1, 2].flatMap((rank) => inTurns(found.filter((each) => rankOf(each) === rank)));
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
