/** Requests as people need to see them. */
import type { CommandResult } from '../../../service/schemas.js';
import type { ConsoleState } from '../state.js';
import { element, type Part } from './elements.js';
import { capital, count, fact, list, time } from './words.js';

export type Request = ConsoleState['requests'][number];
export type Messages = CommandResult<'request'>['messages'];

/** What a request says: each message as this daemon has read it, and who asks for it. */
export function content(request: Request, messages: Messages | undefined): Part {
  const { from, client, note, key, keyName, since } = request;
  const [only] = messages ?? [];
  return [
    request.warnings.map((words) => element('p', { class: 'warning grave' }, words)),
    earlierRejections(request),
    messages === undefined
      ? element('p', { class: 'quiet' }, 'Reading…')
      : messages.length === 1
        ? element('dl', {}, messageFacts(only!))
        : messages.map((each) =>
            element(
              'section',
              {},
              element('h4', {}, capital(each.summary)),
              each.grave && element('p', { class: 'warning' }, `Grave: ${each.grave.join(', ')}`),
              element('dl', {}, messageFacts(each)),
            ),
          ),
    element(
      'dl',
      {},
      fact('asked by', [`${from}${client === undefined ? '' : ` (client ${client})`}, `, time(since)]),
      key === undefined ? undefined : fact('key', keyName ?? element('code', {}, key)),
      signers(request),
      note === undefined
        ? undefined
        : fact('note', [
            element('span', { class: 'quiet' }, 'The asker’s own word, which nobody has checked:'),
            element('blockquote', {}, note),
          ]),
    ),
  ];
}

const earlierRejections = (request: Request): Part =>
  request.earlierRejections?.map(({ id, person, time: when, reason }) =>
    element(
      'p',
      { class: 'warning' },
      element('strong', {}, person),
      ` rejected the same message in the request ${id.slice(0, 16)}, `,
      time(when),
      reason === undefined ? '.' : [': ', element('q', {}, reason)],
    ),
  );

/** Who is to sign. This party may be outside the proposed quorum: what people decide here counts all the same. */
function signers({ quorum, receivers = [], isAnyQuorum }: Request): Part {
  if (quorum === undefined) return undefined;
  const named = `${list(quorum)}, for ${list(receivers)}`;
  return fact('to be signed by', isAnyQuorum ? `any quorum that has approved; proposed: ${named}` : named);
}

const messageFacts = ({ kind, path, fields }: Messages[number]): Part => [
  fact('kind', path === undefined ? kind : `${kind}, signed by the derived key ${path}`),
  fields.map(({ name, value }) => fact(name, value)),
];

/** One line that says what is asked for. */
export const title = ({ contents: [first], more = 0, contents, summary }: Request): string =>
  capital(first === undefined || contents.length + more > 1 ? summary : first);

export function stateText({ state, waitingFor, until, explanation }: Request): Part {
  if (state === 'running') return 'The request is running.';
  if (state === 'waiting')
    return `${explanation?.decision === 'approved' ? 'Approved here. ' : ''}Not approved yet by ${list(waitingFor)}.`;
  return until === undefined ? 'Approved.' : ['Approved until ', time(until), '.'];
}

/** What the rules say of a request, and who has decided. */
export function explanation({ explanation, waitingFor }: Request): Part {
  if (explanation === undefined) return undefined;
  const { verdicts, given } = explanation;
  const refusing = verdicts.filter(({ state }) => state === 'refuses');
  const all = refusing.length === verdicts.length;
  return [
    verdicts
      .filter(({ state }) => state !== 'refuses')
      .map(({ rule, state, reasons }) =>
        element(
          'p',
          {},
          `${state === 'waits' ? 'Possible' : reasons.length === 0 ? 'Allowed' : 'Allowed in part'} by the rule `,
          element('strong', {}, rule),
          reasons.length === 0 ? '.' : `: ${reasons.join(', ')}.`,
        ),
      ),
    given.map(({ person, console, decision, until }) =>
      element(
        'p',
        {},
        element('strong', {}, person),
        ` has ${decision} the request at the console of ${console}, until `,
        time(until),
        '.',
      ),
    ),
    all && waitingFor.length > 0
      ? element('p', { class: 'warning' }, 'No rule allows the request.')
      : undefined,
    refusing.length === 0
      ? undefined
      : element(
          'details',
          {},
          element('summary', {}, `Why ${count(refusing.length, 'rule')} cannot allow the request`),
          element(
            'ul',
            {},
            refusing.map(({ rule, reasons }) => element('li', {}, `${rule}: ${reasons.join(', ')}`)),
          ),
        ),
  ];
}
