/** The approval policy in force, whether all parties have the same, and the people in it with their passkeys. */
import type { ConsoleState } from '../state.js';
import { card, head } from './components.js';
import { confirm } from './dialogue.js';
import { element, type Part } from './elements.js';
import type { Page } from './page.js';
import { type Enrolment, enrol, useFirst } from './passkeys.js';
import { count, fact, list } from './words.js';

export const PEOPLE: Page = {
  name: 'people',
  title: 'People and rules',
  icon: 'M9 11a4 4 0 1 0 0-8 4 4 0 0 0 0 8m-7 10v-1a6 6 0 0 1 6-6h2a6 6 0 0 1 6 6v1m0-17.5a4 4 0 0 1 0 7M19 14.5a6 6 0 0 1 3 5.5v1',
  draw: ({ state }) => [head('People and rules'), people(state)],
  actions: {
    confirm(fingerprint, { state: { approvals, status } }) {
      const enrolment = approvals.enrolments.find((each) => each.fingerprint === fingerprint);
      if (enrolment === undefined) return undefined;
      const { person, offeredAt } = enrolment;
      return confirm({
        title: `Is this your passkey, ${person}?`,
        content: element(
          'p',
          {},
          `Confirm the passkey if you are ${person} and have made it at the console of ${offeredAt}. Then ${status.party} tells all ` +
            'parties that it is yours.',
        ),
        verb: 'Confirm with passkey',
        act: () => useFirst(enrolment),
      });
    },
  },
  forms: {
    enrol(_, { state: { approvals } }) {
      const field = document.getElementById('person') as HTMLInputElement;
      const person = field.value;
      return confirm({
        title: `Make a passkey for ${person}`,
        content: element(
          'p',
          {},
          'Use a device that only you have. It asks twice: to make the passkey, and to use it for the first time.',
        ),
        verb: 'Make the passkey',
        async act() {
          await enrol(person, approvals);
          field.value = '';
        },
      });
    },
  },
};

function people({ status, approvals }: ConsoleState): HTMLElement {
  const { hash, rules, peers } = approvals;
  const known = new Set(approvals.people.flatMap(({ passkeys }) => passkeys.map((each) => each.id)));
  const enrolments = approvals.enrolments.filter(({ passkey }) => !known.has(passkey.id));
  if (hash === undefined)
    return card(
      element('p', { class: 'quiet' }, 'There is no approval policy. To write one: ecdsa-mpc approvals init'),
    );
  const others = peers.filter((peer) => peer.hash !== hash);
  const different = others.filter((peer) => peer.hash !== undefined).map(({ peer }) => peer);
  const unknown = others.filter((peer) => peer.hash === undefined).map(({ peer }) => peer);
  return card(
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
      { class: 'inline', 'data-do': 'enrol' },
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
