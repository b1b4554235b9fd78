/** The approval policy in force, whether all parties have the same, and the people in it with their passkeys. */
import type { ConsoleState } from '../state.js';
import { element, type Part } from './elements.js';
import type { Enrolment } from './passkeys.js';
import { count, fact, list } from './words.js';

export function people({ status, approvals }: ConsoleState): HTMLElement {
  const { hash, rules, peers } = approvals;
  const known = new Set(approvals.people.flatMap(({ passkeys }) => passkeys.map((each) => each.id)));
  const enrolments = approvals.enrolments.filter(({ passkey }) => !known.has(passkey.id));
  const id = 'people';
  const heading = element('h2', { id }, 'People and rules');
  if (hash === undefined)
    return element(
      'section',
      { 'aria-labelledby': id },
      heading,
      element('p', { class: 'quiet' }, 'There is no approval policy. To write one: ecdsa-mpc approvals init'),
    );
  const others = peers.filter((peer) => peer.hash !== hash);
  const different = others.filter((peer) => peer.hash !== undefined).map(({ peer }) => peer);
  const unknown = others.filter((peer) => peer.hash === undefined).map(({ peer }) => peer);
  return element(
    'section',
    { 'aria-labelledby': id },
    heading,
    different.length === 0
      ? undefined
      : element(
          'p',
          { class: 'warning' },
          `Another approval policy is in force at ${list(different)}: find out why.`,
        ),
    element(
      'dl',
      {},
      fact('policy', [
        element('code', { title: hash }, hash.slice(0, 16)),
        others.length === 0 ? ', the same at all parties' : '',
        unknown.length === 0 ? '' : `, not known of ${list(unknown)}`,
      ]),
      fact('rules', list(rules)),
      approvals.people.map(({ name, passkeys, suspended }) =>
        fact(
          name,
          `${count(passkeys.length, 'passkey')}${suspended ? ', suspended: no approval counts' : ''}`,
        ),
      ),
    ),
    enrolments.length === 0
      ? undefined
      : element(
          'ul',
          {},
          enrolments.map((each) => enrolment(each, status.party)),
        ),
    element(
      'form',
      { class: 'enrol' },
      element('label', { for: 'person' }, 'New passkey for'),
      element('input', {
        id: 'person',
        name: 'person',
        required: '',
        pattern: '[a-z][a-z0-9\\-]{0,39}',
        title: 'small letters, digits and hyphens',
        autocomplete: 'off',
        autocapitalize: 'none',
        spellcheck: 'false',
        placeholder: 'ann',
      }),
      element('button', {}, 'Make a passkey'),
    ),
  );
}

function enrolment({ person, fingerprint, offeredAt, confirmedAt }: Enrolment, self: string): HTMLElement {
  const isSeenHere = offeredAt === self || confirmedAt.includes(self);
  return element(
    'li',
    { id: `enrolment-${fingerprint}` },
    element(
      'p',
      {},
      element('strong', {}, person),
      confirmedAt.length === 0
        ? ` has a new passkey, made at the console of ${offeredAt}.`
        : ` has a new passkey, used at the consoles of ${list([offeredAt, ...confirmedAt])}.`,
    ),
    element('p', { class: 'quiet' }, 'Fingerprint ', element('code', {}, fingerprint)),
    next({ confirmedAt, isSeenHere, fingerprint, person }),
  );
}

const next = ({
  confirmedAt,
  isSeenHere,
  fingerprint,
  person,
}: Pick<Enrolment, 'confirmedAt' | 'fingerprint' | 'person'> & { readonly isSeenHere: boolean }): Part =>
  confirmedAt.length > 0
    ? element('p', {}, 'Put the passkey into the approval policy now.')
    : isSeenHere
      ? element('p', {}, 'Now confirm the passkey at the console of another party.')
      : element(
          'div',
          { class: 'buttons' },
          element('button', { 'data-do': 'confirm', value: fingerprint }, `Confirm as ${person}`),
        );
