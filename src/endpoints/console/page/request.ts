/** An open request as people need to see it. */
import type { CommandResult } from '../../../service/schemas.js';
import type { Progress } from '../progress.js';
import type { ConsoleState } from '../state.js';
import { badge, buttons, notice } from './components.js';
import { element, type Part } from './elements.js';
import { askerOf, graveNotices, headingOf, inWords, keyOf, messagesOf, noteFact } from './messages.js';
import { addressOf } from './page.js';
import { plainOf, type Segment } from './segments.js';
import { drawn, readable } from './text.js';
import { count, fact, list, shortId, time } from './words.js';

export type Request = ConsoleState['requests'][number];
export type Messages = CommandResult<'request'>['messages'];

function titleSegments(request: Request): Segment[] {
  const { contents, more = 0, summary, kind, isSpelt, operation } = request;
  const only = contents.length + more === 1 ? contents[0] : undefined;
  // Only a message to sign, and a change of the policy, have texts of others.
  const isOurs = only === undefined || (operation !== 'sign' && operation !== 'approvals');
  return headingOf(isOurs ? inWords(only ?? summary, request) : only, isOurs ? { kind } : request, isSpelt);
}

/** One line that says what is asked for. */
export const title = (request: Request): string => plainOf(titleSegments(request));

/** The key, the asker and the time, and the title below them. */
export const heading = (request: Request): Part => [
  element(
    'p',
    { class: 'about' },
    request.key === undefined ? undefined : badge(['key ', element('strong', {}, keyOf(request))]),
    element('span', {}, `Requested by ${askerOf(request)}, `, time(request.since)),
    shortId(request.id),
  ),
  element('h3', {}, drawn(titleSegments(request))),
];

/** What a request says: what is grave about it, each message as this daemon has read it, and the asker's note. */
export function content(request: Request, messages: Messages | undefined): Part {
  const facts = [noteFact(request.note), signers(request)].filter((each) => each !== undefined);
  return [
    graveNotices(request.warnings),
    earlierRejections(request),
    request.predecessors?.map((id) =>
      notice(
        'plain',
        `${request.from} has moved this payment to another nonce, from `,
        element('a', { href: addressOf(`history/${id}`) }, `the request ${id.slice(0, 8)}`),
        '.',
      ),
    ),
    messages === undefined
      ? element('p', { class: 'quiet' }, 'Decoding…')
      : messagesOf(messages, request.isSpelt),
    facts.length === 0 ? undefined : element('dl', {}, facts),
  ];
}

const earlierRejections = (request: Request): Part =>
  request.earlierRejections?.map(({ id, person, time: when, reason }) =>
    notice(
      'caution',
      element('strong', {}, person),
      ' rejected the same message in ',
      element('a', { href: addressOf(`history/${id}`) }, `the request ${id.slice(0, 8)}`),
      ', ',
      time(when),
      reason === undefined ? '.' : [': ', element('q', {}, readable(reason))],
    ),
  );

/** Who is to sign. This party may be outside the proposed quorum: what people decide here counts all the same. */
function signers({ quorum, receivers = [], isAnyQuorum }: Request): Part {
  if (quorum === undefined) return undefined;
  const named = `${list(quorum)}, for ${list(receivers)}`;
  return fact('signers', isAnyQuorum ? `any quorum that has approved; proposed: ${named}` : named);
}

function stateText({ state, waitingFor, until, explanation }: Request): Part {
  if (state === 'running') return 'The request is running.';
  if (state !== 'waiting') return until === undefined ? 'Approved.' : ['Approved until ', time(until), '.'];
  // While people are missing, the names of the parties that wait for them say nothing more.
  if (explanation?.decision === 'waiting') return undefined;
  return `${explanation?.decision === 'approved' ? 'Approved here. ' : ''}Not approved yet by ${list(waitingFor)}.`;
}

/** Who has decided, what the request waits for, and what the rules say of it. */
export function standing(request: Request): Part {
  const text = stateText(request);
  const { verdicts = [], given = [] } = request.explanation ?? {};
  const open = verdicts.filter(({ state }) => state !== 'refuses');
  const explained = verdicts.filter(({ reasons }) => reasons.length > 0);
  return [
    given.map(({ person, console, decision, until }) =>
      element(
        'p',
        {},
        badge(person, decision === 'approved' ? 'good' : 'bad'),
        ` ${decision} on ${console}`,
        decision === 'approved'
          ? element('span', { class: 'quiet' }, ', valid until ', time(until))
          : undefined,
      ),
    ),
    text === undefined ? undefined : element('p', {}, text),
    open.map(({ rule, state, reasons }) => {
      const progress = request.progress.find((each) => each.rule === rule);
      const rest = progress === undefined ? reasons.join('; ') : missingText(progress);
      return element(
        'p',
        {},
        state === 'waits' ? 'Rule ' : `${reasons.length === 0 ? 'Allowed' : 'Allowed in part'} by the rule `,
        element('strong', {}, rule),
        rest === '' ? '.' : `: ${rest}.`,
      );
    }),
    verdicts.length > 0 && open.length === 0 && request.waitingFor.length > 0
      ? element('p', { class: 'warning' }, 'No rule allows the request.')
      : undefined,
    explained.length === 0
      ? undefined
      : element(
          'details',
          { class: 'small', id: `rules-${request.id}` },
          element('summary', {}, 'Result of each rule'),
          element(
            'ul',
            {},
            explained.map(({ rule, reasons }) =>
              element('li', {}, element('strong', {}, rule), `: ${reasons.join(', ')}`),
            ),
          ),
        ),
  ];
}

/** A rule that waits names everybody who could approve. Of a large team, the first few are enough. */
function missingText({ given, needed, people }: Progress): string {
  if (given === needed) return 'needs an approval on one more console';
  const few = people.length > 8 ? [...people.slice(0, 6), `${people.length - 6} others`] : people;
  return `needs ${needed - given} more from ${needed - given < people.length ? 'any of ' : ''}${list(few)}`;
}

/** The progress of the nearest rule, with links to the request at other consoles if it needs one. */
export function progressLine({ id, progress: [nearest] }: Request): Part {
  if (nearest === undefined) return undefined;
  const { given, needed, elsewhere } = nearest;
  const links = elsewhere.map(({ party, origin }) =>
    element('a', { class: 'button', href: `${origin}/${addressOf(`requests/${id}`)}` }, `Open on ${party}`),
  );
  const why =
    links.length > 0
      ? 'One must come from another console:'
      : given === needed
        ? 'One must be repeated here.'
        : '';
  return element(
    'div',
    { id: `progress-${id}`, class: 'progress' },
    element('p', {}, element('strong', {}, `${given} of ${count(needed, 'approval')}.`), ` ${why}`),
    links.length === 0 ? undefined : buttons(links),
  );
}
