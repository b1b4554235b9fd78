/** The page Keys: who holds each key, what it signs, and its backups. */
import type { ConsoleState } from '../state.js';
import { card, empty, head, rows } from './components.js';
import { element, type Part } from './elements.js';
import { askToFreeze, freezeButton, frozenFacts } from './freezes.js';
import type { Page } from './page.js';
import { count, fact, list, time } from './words.js';

type Status = ConsoleState['status'];
type Key = Status['keys'][number];

export const KEYS: Page = {
  name: 'keys',
  title: 'Keys',
  icon: 'M8 20a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9m3.2-7.7L20 3.5M16.5 7l3 3',
  draw({ state: { status, approvals } }) {
    const items = [
      ...(status.damagedKeys ?? []).map((fault) => element('li', { class: 'warning' }, fault)),
      ...(status.staleShares ?? []).map(({ message, hint }) =>
        element('li', { class: 'warning' }, `${message}: ${hint}`),
      ),
      ...status.keys.map((key) => keyItem(key, status.presignatures, approvals)),
      ...(status.moreKeys === undefined
        ? []
        : [element('li', {}, `${count(status.moreKeys, 'other key')}: ecdsa-mpc keys`)]),
      ...(status.backups.keys === 0 ? [] : [coverage(status.backups)]),
    ];
    return [head('Keys'), items.length === 0 ? empty('No keys yet.') : card(rows(items))];
  },
  actions: { freeze: (keyId, { state, tell }) => askToFreeze(keyId, state, tell) },
};

/** Whether all parties have backups of their shares. */
const coverage = ({ keys, complete, missing }: Status['backups']): HTMLElement =>
  element(
    'li',
    {},
    `All shares of ${complete} of ${count(keys, 'key')} have a verified backup`,
    missing.map(
      ({ key, name = key.slice(0, 8), parties }, index) =>
        `${index === 0 ? '; missing: ' : ', '}${name} (${list(parties)})`,
    ),
  );

function keyItem(key: Key, pool: Status['presignatures'], approvals: ConsoleState['approvals']): HTMLElement {
  const { keyId, name, parties, policy, epoch, share, backedUp, backups } = key;
  const ready = pool.filter((level) => level.key === keyId);
  return element(
    'li',
    { id: `key-${keyId}` },
    element('h3', {}, name ?? `Key ${keyId.slice(0, 8)}`),
    element(
      'dl',
      {},
      frozenFacts(key),
      fact('signs', signs(key)),
      key.network === undefined || key.network === 'mainnet'
        ? undefined
        : fact('network', `Bitcoin's ${key.network}`),
      fact('held by', list(parties)),
      fact('can sign', policy.replaceAll(/Leaf\((.+?)\)/g, '$1')),
      fact('shares', `of epoch ${epoch}${share === 'complete' ? '' : `, ${share}`}`),
      fact(
        'backup',
        backedUp === undefined
          ? element('strong', { class: 'warning' }, 'none that is valid')
          : time(backedUp),
      ),
      ready.map(({ quorum, ready, wanted }) =>
        fact('ready', `${ready} of ${wanted} presignatures with ${list(quorum)}`),
      ),
      fact('id', element('code', {}, keyId)),
    ),
    backups.length === 0
      ? undefined
      : element(
          'details',
          {},
          element('summary', {}, count(backups.length, 'backup')),
          element('ul', {}, backups.map(backup)),
        ),
    freezeButton(key, approvals),
  );
}

function signs({ state, deletedAt, kinds, curve }: Key): Part {
  if (state === 'enabled') return `${list(kinds)}, on ${curve}`;
  if (deletedAt === undefined) return element('strong', { class: 'warning' }, 'nothing: it is disabled');
  return element('strong', { class: 'warning' }, 'nothing: it is deleted for good on ', time(deletedAt));
}

const backup = ({ label, file, madeAt, void: isVoid }: Key['backups'][number]): HTMLElement =>
  element(
    'li',
    {},
    `${label}, `,
    time(madeAt),
    `, ${isVoid ? 'void since a refresh' : 'valid'}: `,
    element('code', {}, file),
  );
