/** What the daemon has and does: operations, keys, links, and the newest records of its audit log. */

import type { ConsoleState } from '../state.js';
import { element, type Part } from './elements.js';
import { freezeButton, frozenFacts } from './freezes.js';
import { capital, count, fact, list, shortId, time } from './words.js';

type Status = ConsoleState['status'];
type Words = ConsoleState['words'];
type Key = Status['keys'][number];
type AuditRecord = ConsoleState['records'][number];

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

export const overview = ({ status, approvals, records, words }: ConsoleState): readonly HTMLElement[] => [
  section(
    'Running now',
    status.operations.map((each) => operation(each, words)),
    'Nothing.',
  ),
  section(
    'Keys',
    [
      ...(status.damagedKeys ?? []).map((fault) => element('li', { class: 'warning' }, fault)),
      ...(status.staleShares ?? []).map(({ message, hint }) =>
        element('li', { class: 'warning' }, `${message}: ${hint}`),
      ),
      ...status.keys.map((key) => keyItem(key, status.presignatures, approvals)),
      ...(status.moreKeys === undefined
        ? []
        : [element('li', {}, `${count(status.moreKeys, 'other key')}: ecdsa-mpc keys`)]),
      ...(status.backups.keys === 0 ? [] : [coverage(status.backups)]),
    ],
    'No keys yet.',
  ),
  section('Links to the other parties', status.links.map(link), 'There are no other parties.'),
  section(
    'Audit log',
    records.toReversed().map((each) => record(each, words)),
    'Empty.',
  ),
];

/** A list under a heading. `none` stands for an empty one. */
const section = (title: string, items: readonly HTMLElement[], none: string): HTMLElement => {
  const id = title.toLowerCase().replaceAll(' ', '-');
  return element(
    'section',
    { 'aria-labelledby': id },
    element('h2', { id }, title),
    items.length === 0 ? element('p', { class: 'quiet' }, none) : element('ul', {}, items),
  );
};

const operation = (
  { id, operation, stage, done, total }: Status['operations'][number],
  words: Words,
): HTMLElement =>
  element(
    'li',
    { id: `running-${id}` },
    element(
      'label',
      {},
      `${capital(words[operation] ?? operation)}: ${stage}`,
      element('progress', { max: String(total), value: String(done) }),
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

const link = ({ peer, up, version, certificateExpires, problem }: Status['links'][number]): HTMLElement =>
  element(
    'li',
    { id: `link-${peer}` },
    element('strong', {}, peer),
    up
      ? ` is connected${version === undefined ? '' : `, version ${version}`}`
      : ` is not connected: ${problem ?? 'no connection yet'}`,
    certificateExpires === undefined ? undefined : [', certificate until ', time(certificateExpires)],
  );

const record = (each: AuditRecord, words: Words): HTMLElement =>
  element(
    'li',
    { id: `record-${each.n}` },
    time(each.time),
    ' ',
    'id' in each ? [shortId(each.id), ' '] : undefined,
    sentence(each, words),
  );

const DECIDERS = {
  asker: 'who asked',
  user: 'the user of this party',
  rule: 'the settings of this party',
  command: 'the program of this party',
  policy: 'the approval policy',
};

function sentence(record: AuditRecord, words: Words): string {
  switch (record.event) {
    case 'opened':
      return `the daemon started, version ${record.version}`;
    case 'closed':
      return 'the daemon stopped';
    case 'requested':
      return `${record.from} asked to ${words[record.operation] ?? record.operation}`;
    case 'decided':
      return `${record.decision} here by ${record.rule === undefined ? DECIDERS[record.by] : `the rule ${(record.rules ?? [record.rule]).join(' and the rule ')}`}${because(record)}`;
    case 'approval':
      return `${record.person} has ${record.decision} the request`;
    case 'approval-policy':
      return 'another approval policy is in force';
    case 'suspension':
      return record.suspended
        ? `${record.by} has suspended ${record.person}`
        : `${record.by} has lifted the suspension of ${record.person}${because(record)}`;
    case 'freeze':
      return `${record.person ?? 'the operator'} has frozen the key ${record.key.slice(0, 8)}`;
    case 'unfreeze':
      return `the freeze of the key ${record.key.slice(0, 8)} by ${record.person ?? 'the operator'} is lifted`;
    case 'signing':
      return 'this party gives out its share of the signature';
    case 'done':
      if (record.unneeded) return 'done without this party';
      return record.signatures === undefined ? 'done' : 'done, and signed';
    case 'failed':
      return `ended without result${because(record)}`;
    case 'undecided':
      return `perhaps signed${because(record)}`;
    case 'settings':
      return `the approval mode is ${record.approval}, and facts are ${record.facts ? '' : 'not '}recorded`;
    case 'facts':
      return 'this party has read the request';
    case 'lasting':
      return 'the request outlives restarts';
    case 'proposed':
      return record.quorum === undefined ? 'asked again' : `asked again, for ${list(record.quorum)}`;
    case 'rejection':
      return `${record.person} has rejected the request${because(record)}`;
    case 'holders':
      return `the key ${record.name ?? record.key.slice(0, 8)} is held by ${list(record.holders)}`;
    case 'terms':
      return `the key ${record.name ?? record.key.slice(0, 8)} has new terms, and is ${record.state}`;
    case 'client-added':
      return `the client ${record.client} was added`;
    case 'client-removed':
      return `the client ${record.client} was removed`;
    case 'backup':
      return 'backs up its share';
    case 'share-erased':
      return `erases its share of epoch ${record.epoch}`;
    case 'erased':
      return `erases its share of ${record.why === 'left' ? 'a key that others hold' : 'a deleted key'}`;
    case 'setup-void':
      return `${record.peer} has failed a check, which makes a set-up void`;
    case 'presigned':
      return `${count(record.count, 'presignature')} made with ${list(record.quorum)}`;
    default:
      return record.event;
  }
}

const because = ({ reason }: { readonly reason?: string | undefined }): string =>
  reason === undefined ? '' : `: ${reason}`;
