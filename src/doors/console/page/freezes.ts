/** The freezes of a key, and the button with which a person freezes it. */
import type { ConsoleState } from '../state.js';
import { confirm } from './dialogue.js';
import { element, type Part } from './elements.js';
import { freeze } from './passkeys.js';
import { fact, list, time } from './words.js';

type Key = ConsoleState['status']['keys'][number];

const nameOf = ({ keyId, name }: Key): string => name ?? keyId.slice(0, 8);

/** Who has frozen the key, and whether it can still sign. */
export function frozenFacts({ keyId, name = keyId, frozen }: Key): Part {
  if (frozen === undefined) return undefined;
  const { operators, people, at, others, othersCanSign } = frozen;
  const effect = othersCanSign ? `${list(others)} can still sign` : 'nobody can sign';
  return [
    fact('frozen', element('strong', { class: 'warning' }, `at ${list(at)}: ${effect}`)),
    operators.map((party) => fact('frozen by', `the operator of ${party}`)),
    people.map(({ person, id, since }) =>
      fact('frozen by', [
        `${person}, `,
        time(since),
        '; to lift: ',
        element('code', {}, `ecdsa-mpc keys unfreeze ${name} --id ${id}`),
      ]),
    ),
  ];
}

/** Only people with passkeys can freeze. */
export const freezeButton = (key: Key, { people }: ConsoleState['approvals']): Part =>
  people.length === 0
    ? undefined
    : element(
        'div',
        { class: 'buttons' },
        element(
          'button',
          { 'data-do': 'freeze', value: key.keyId, 'aria-label': `Freeze ${nameOf(key)}` },
          'Freeze…',
        ),
      );

/** Asks a person whether to freeze the key with this id. `tell` says what was done. */
export function askToFreeze(
  keyId: string,
  { status, approvals }: ConsoleState,
  tell: (text: string) => void,
): Promise<void> | undefined {
  const key = status.keys.find((each) => each.keyId === keyId);
  if (key === undefined) return undefined;
  const before = key.frozen?.people.map(({ person }) => person) ?? [];
  return confirm({
    title: `Freeze the key ${nameOf(key)}?`,
    content: [
      element(
        'p',
        {},
        `${list(key.parties)} stop signing with the key as soon as they hear of the freeze, also for approved requests. ` +
          'Lifting the freeze needs the same approvals as a change of the approval policy.',
      ),
      before.length === 0
        ? undefined
        : element(
            'p',
            {},
            `The key is frozen by ${list([...new Set(before)])} already. Each freeze needs its own lifting.`,
          ),
    ],
    verb: 'Freeze with passkey',
    async act() {
      await freeze(keyId, approvals.people);
      tell(`Frozen: the key ${nameOf(key)}.`);
    },
  });
}
