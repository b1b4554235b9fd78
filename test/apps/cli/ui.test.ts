import assert from 'node:assert/strict';
import { test } from 'node:test';
import { causeOf, type PartyFailure } from '#src/apps/cli/actions/demo.js';
import { createDisplay, summary } from '#src/apps/cli/ceremony/demo-display.js';
import { type Task, TaskList } from '#src/apps/cli/ceremony/task-list.js';
import { type DoneEvent, Narrator } from '#src/apps/cli/narrator.js';
import type { CeremonyOptions } from '#src/apps/cli/options.js';
import { humanSink, printError } from '#src/apps/cli/ui.js';
import { systemClock } from '#src/core/clock.js';
import { type ErrorCode, MpcError } from '#src/core/errors.js';
import { terminalSafe } from '#src/core/untrusted.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { TestClock } from '../../support/daemons/clock.js';

const START: PartyEvent = {
  event: 'start',
  party: 'alice',
  parties: ['alice', 'bob', 'charlie'],
  address: '127.0.0.1:8001',
  curve: 'P-256',
  security: 112,
  multiplication: 'paillier',
  arithmetic: 'typescript',
  policy: 'Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))',
  quorum: ['alice', 'bob'],
  receivers: ['alice'],
  message: 'Hello, "MPC" World!',
  messageHash: 'ab12',
};

const DONE: DoneEvent = {
  event: 'done',
  party: 'alice',
  keyId: '77',
  epoch: 1,
  curve: 'P-256',
  policy: START.policy,
  publicKey: '04abc',
  message: START.message,
  messageHash: 'ab12',
  signature: '3045',
  signatures: [
    { epoch: 0, der: '3045' },
    { epoch: 1, der: '3046' },
  ],
  backup: { label: 'backup-alice-1', bytes: 14_000, verified: true, recovered: true },
  refreshed: true,
  millis: { connect: 2_100, keygen: 85, total: 38_000 },
};

const party = 'alice';
const epoch = 0;
const quorum = ['alice', 'bob'];

/** The events of a ceremony in order, each with its expected lines without the prefix `[alice] `. */
const TRANSCRIPT: readonly (readonly [event: PartyEvent | DoneEvent, lines: string[]])[] = [
  [START, []],
  [
    { event: 'listening', party, address: '127.0.0.1:8001' },
    ['Listening on 127.0.0.1:8001, waiting for bob, charlie'],
  ],
  [{ event: 'link', party, peer: 'bob', up: true }, ['Connected to bob (1 of 2)']],
  [
    { event: 'waiting', party, missing: ['bob', 'charlie'], problems: { charlie: 'connection refused' } },
    ['Still waiting for bob, charlie (connection refused)'],
  ],
  [{ event: 'link', party, peer: 'bob', up: false }, ['Connection to bob lost, waiting for it to come back']],
  [{ event: 'link', party, peer: 'charlie', up: true }, ['Connected to charlie (1 of 2)']],
  [{ event: 'link', party, peer: 'bob', up: true }, ['Connected to bob (2 of 2)']],
  [
    { event: 'connected', party, peers: 2, millis: 2_100 },
    [
      'mTLS transport established with 2 parties',
      'Starting threshold ECDSA MPC with PVE backup',
      '='.repeat(54),
    ],
  ],
  [
    { event: 'step', party, step: 'policy', number: 1, total: 10 },
    ['Step 1: Agreeing on the access structure...'],
  ],
  [
    { event: 'policy', party, policy: START.policy, meaning: 'any 2 of the 3 parties can sign' },
    [`✓ Access structure created: ${START.policy}`, '  This means any 2 of the 3 parties can sign'],
  ],
  [
    { event: 'step', party, step: 'keygen', number: 2, total: 10 },
    ['Step 2: Performing threshold ECDSA DKG (P-256, 3 parties)...'],
  ],
  [{ event: 'progress', party, step: 'keygen', stage: 'round 1', done: 1, total: 2 }, []],
  [
    { event: 'key', party, keyId: '77', epoch, curve: 'P-256', publicKey: '04abc' },
    ['✓ DKG completed successfully', '  Public Key: 04abc', '  Key ID: 77'],
  ],
  [{ event: 'step-done', party, step: 'keygen', millis: 1_440 }, ['  Time: 1.4s']],
  [{ event: 'link', party, peer: 'bob', up: false }, ['Connection to bob lost, waiting for it to come back']],
  [{ event: 'link', party, peer: 'bob', up: true }, ['Connection to bob is back']],
  [
    { event: 'step', party, step: 'setup', number: 3, total: 10 },
    ['Step 3: Setting up every pair of parties...'],
  ],
  [{ event: 'setup', party, peers: 2 }, ['✓ Pairwise set-up completed with 2 parties']],
  [
    { event: 'step', party, step: 'sign', number: 4, total: 10 },
    [
      'Step 4: Threshold signing with quorum (alice + bob)...',
      '  Message: "Hello, \\"MPC\\" World!"',
      '  Message Hash (SHA-256): ab12',
    ],
  ],
  [
    { event: 'signature', party, epoch, quorum, receivers: ['alice'], der: '3045' },
    ['✓ Signature created (I am the receiver) and verified', '  Signature: 3045'],
  ],
  [{ event: 'signature', party, epoch, quorum, receivers: ['bob'] }, ['✓ Signature created for bob']],
  [
    { event: 'not-in-quorum', party, epoch, quorum },
    ['✓ Not in the quorum (alice + bob): nothing to do here'],
  ],
  [
    { event: 'step', party, step: 'backup', number: 5, total: 10 },
    ['Step 5: Creating PVE backup of key share...'],
  ],
  [
    {
      event: 'backup',
      party,
      epoch,
      label: 'backup-alice-1',
      scheme: 'rsa-oaep',
      bytes: 14_000,
      ownKey: true,
    },
    [
      '  Backup Encryption Key generated',
      '✓ Key backed up with PVE (rsa-oaep)',
      '  Backup Label: backup-alice-1',
      '  Ciphertext size: 14000 bytes',
    ],
  ],
  // The second backup uses the same recovery key, so the line about generating it is absent.
  [
    {
      event: 'backup',
      party,
      epoch: 1,
      label: 'backup-alice-2',
      scheme: 'rsa-oaep',
      bytes: 14_000,
      ownKey: true,
    },
    [
      '✓ Key backed up with PVE (rsa-oaep)',
      '  Backup Label: backup-alice-2',
      '  Ciphertext size: 14000 bytes',
    ],
  ],
  [
    { event: 'backup-verified', party, epoch, label: 'backup-alice-1' },
    ['✓ PVE backup verified successfully'],
  ],
  [
    { event: 'recovered', party, epoch, skipped: false },
    ['✓ Key recovered successfully and verified to match original'],
  ],
  [
    { event: 'recovered', party, epoch, skipped: true },
    ['✓ Recovery left out: only the holder of the recovery key can open the backup'],
  ],
  [
    { event: 'refreshed', party, epoch: 1, publicKey: '04abc' },
    ['✓ Key refresh completed - shares are now updated', '  Verified: Refreshed key has same public key'],
  ],
  [
    { event: 'refreshed', party, epoch: 1, publicKey: '04abc', backedUp: true },
    [
      '✓ Key refresh completed - shares are now updated',
      '  Verified: Refreshed key has same public key',
      '! All earlier backups are now superseded',
    ],
  ],
  [
    { event: 'refreshed', party, epoch: 1, publicKey: '04abc', backedUp: false },
    [
      '✓ Key refresh completed - shares are now updated',
      '  Verified: Refreshed key has same public key',
      '! All earlier backups are now superseded: create a new one with `ecdsa-mpc backup setup PUBLIC-KEY`',
    ],
  ],
  [
    {
      event: 'saved',
      party,
      backup: 'backup-alice.hex',
      recoveryKey: 'backup-alice.key.pem',
      kept: ['old.hex', 'old.key.pem'],
    },
    [
      'Earlier backup kept as old.hex and old.key.pem',
      'Backup saved to backup-alice.hex',
      'Recovery key saved to backup-alice.key.pem: keep it apart from the backup, which it opens',
    ],
  ],
  [{ event: 'saved', party, backup: 'backup-alice.hex' }, ['Backup saved to backup-alice.hex']],
  [
    DONE,
    ['='.repeat(54), 'Timings: connect 2.1s, keygen 85ms, total 38s', 'Ceremony completed successfully!'],
  ],
];

test('prints the expected lines for every event of the ceremony', () => {
  const narrator = new Narrator('alice');
  for (const [event, lines] of TRANSCRIPT)
    assert.deepEqual(
      narrator.lines(event),
      lines.map((line) => `[alice] ${line}`),
      event.event,
    );
});

const KEY_ID = '1f6c7d0a5a3f4f1f9bf2a1ce0a8c1b70';
const FACTS = { keyId: KEY_ID, epoch: 0, curve: 'P-256', policy: START.policy, publicKey: '04abc' };
const COMMAND = {
  event: 'command',
  party,
  parties: ['alice', 'bob'],
  address: '127.0.0.1:8001',
  curve: 'P-256',
  security: 112,
  multiplication: 'paillier',
  policy: START.policy,
} as const;

/** Transcripts of operations on stored keys. Each one is printed by a new narrator. */
const COMMANDS: readonly (readonly (readonly [event: PartyEvent, lines: string[]])[])[] = [
  [
    [
      { ...COMMAND, command: 'keygen', summary: 'make a key' },
      ['Make a key', '  Participants: alice + bob', `  Key: P-256, ${START.policy}`],
    ],
    [
      { event: 'listening', party, address: '127.0.0.1:8001' },
      ['Listening on 127.0.0.1:8001, waiting for bob'],
    ],
    [{ event: 'connected', party, peers: 1, millis: 1 }, ['mTLS transport established with 1 party']],
    [
      { event: 'key', party, ...FACTS },
      ['✓ Key generated and stored', '  Public Key: 04abc', `  Key ID: ${KEY_ID}`],
    ],
    [
      { event: 'key', party, ...FACTS, completed: true },
      [
        '✓ Key completed after an interrupted key generation; no other key was made',
        '  Public Key: 04abc',
        `  Key ID: ${KEY_ID}`,
      ],
    ],
  ],
  [
    [
      { ...COMMAND, command: 'sign', summary: `sign 14 bytes with the key ${KEY_ID}`, epoch: 0 },
      [
        `Sign 14 bytes with the key ${KEY_ID}`,
        '  Participants: alice + bob',
        `  Key: P-256, epoch 0, ${START.policy}`,
      ],
    ],
    [{ event: 'settled', party, keyId: KEY_ID, epoch: 1 }, ['✓ All parties hold a share of epoch 1']],
  ],
];

test('prints the expected lines for the events of an operation', () => {
  for (const transcript of COMMANDS) {
    const narrator = new Narrator('alice');
    for (const [event, lines] of transcript)
      assert.deepEqual(
        narrator.lines(event),
        lines.map((line) => `[alice] ${line}`),
        event.event,
      );
  }
});

const ID = 'd7d4f297faac78976d931e190cbb3821'.repeat(2);
const REQUEST = {
  event: 'request',
  party,
  id: ID,
  from: 'bob',
  operation: 'sign',
  summary: `sign 14 bytes with the key ${KEY_ID}`,
} as const;

/** The events of a daemon from start to stop, each with its expected lines. */
const DAEMON: readonly (readonly [event: PartyEvent, lines: string[]])[] = [
  [{ event: 'listening', party, address: '127.0.0.1:8001' }, ['Listening on 127.0.0.1:8001']],
  [
    {
      event: 'serving',
      party,
      version: '1.2.3',
      control: 'state/alice/control.sock',
      approval: 'manual',
      arithmetic: 'openssl',
      monitor: 'http://127.0.0.1:9464',
      api: '127.0.0.1:8443',
      console: 'http://localhost:9001',
    },
    [
      'Serving (version 1.2.3); approval mode: manual',
      '  Control socket: state/alice/control.sock',
      '  Health and metrics: http://127.0.0.1:9464',
      '  API: 127.0.0.1:8443',
      '  Console: http://localhost:9001; for a sign-in link, ecdsa-mpc console --self alice',
    ],
  ],
  [{ event: 'link', party, peer: 'bob', up: true }, ['Connected to bob']],
  [
    { event: 'link', party, peer: 'dave', up: true, count: 812 },
    ['Connected to dave (one of 812 changes in a short time)'],
  ],
  [REQUEST, [`Request ${ID.slice(0, 16)} of bob: sign 14 bytes with the key ${KEY_ID}`]],
  [
    { event: 'decision', party, id: ID, decision: 'approved', by: 'user' },
    [`Request ${ID.slice(0, 16)} approved by the operator of this party`],
  ],
  [
    { event: 'decision', party, id: ID, decision: 'approved', by: 'user', client: 'bot' },
    [`Request ${ID.slice(0, 16)} approved by the client bot`],
  ],
  [
    { event: 'request-ended', party, id: ID, from: 'bob', operation: 'sign', done: true },
    [`✓ Request ${ID.slice(0, 16)} done`],
  ],
  [{ event: 'link', party, peer: 'bob', up: false }, ['Connection to bob lost, waiting for it to come back']],
  [
    { event: 'renewed', party, expires: '2027-02-20T15:15:40.000Z' },
    ['✓ Renewed certificate in use, until 2027-02-20T15:15:40.000Z'],
  ],
  [
    { event: 'reloaded', party, approval: 'auto' },
    ['✓ Settings and cluster file read again; approval mode: auto'],
  ],
  [
    { event: 'reloaded', party, approval: 'auto', reason: 'settings.json is not JSON' },
    ['✗ Reload failed, settings unchanged: settings.json is not JSON'],
  ],
  [
    { ...REQUEST, operation: 'refresh', from: 'alice', summary: 'refresh the key\u202e' },
    [`Request ${ID.slice(0, 16)} of alice: refresh the key\\u{202e}`],
  ],
  [
    { event: 'decision', party, id: ID, peer: 'bob', decision: 'rejected', reason: 'not\u202e on a Sunday' },
    [`Request ${ID.slice(0, 16)} rejected by bob: not\\u{202e} on a Sunday`],
  ],
  [
    {
      event: 'request-ended',
      party,
      id: ID,
      from: 'alice',
      operation: 'refresh',
      done: false,
      code: 'PEER_ABORTED',
      reason: 'bob is stopping',
    },
    [`✗ Request ${ID.slice(0, 16)} ended without result: bob is stopping`],
  ],
  [{ event: 'stopping', party, operations: 0 }, ['Stopping; operations still running: 0']],
];

test('prints the expected lines for the events of a daemon', () => {
  const narrator = new Narrator('alice');
  for (const [event, lines] of DAEMON)
    assert.deepEqual(
      narrator.lines(event),
      lines.map((line) => `[alice] ${line}`),
      event.event,
    );
});

test('untrusted text cannot move the cursor or hide anything', () => {
  assert.equal(
    terminalSafe('a\u001b[2Jb\r\nc\u009bd\u202ee\u200bf ✓ é'),
    'a\\u{1b}[2Jb\\u{d}\\u{a}c\\u{9b}d\\u{202e}e\\u{200b}f ✓ é',
  );
  const [line] = new Narrator('alice').lines({
    event: 'waiting',
    party,
    missing: ['bob'],
    problems: { bob: '\u001b]0;x\u0007' },
  });
  assert.equal(line, '[alice] Still waiting for bob (\\u{1b}]0;x\\u{7})');
});

test('text from a peer cannot forge a line on a terminal that wraps long lines', () => {
  const forged = '[alice] Request 0123456789abcdef approved by bob';
  for (let padding = 0; padding < 80; padding++) {
    const [line, ...rest] = new Narrator('alice').lines({
      event: 'decision',
      party,
      id: ID,
      peer: 'dave',
      decision: 'rejected',
      reason: `${'x'.repeat(padding)} ${forged}${'x'.repeat(31)} ${forged}`,
    });
    for (const each of [line!, ...rest]) assert.ok(each.length <= 80);
    for (const each of rest) assert.match(each, /^\[alice\] {3}> /);
  }
});

test('the note of a request cannot forge a line', () => {
  const note = `\u001b[2K"\n[alice] ✓ Request done${' x'.repeat(200)}`;
  const [, first, ...rest] = new Narrator('alice').lines({ ...REQUEST, note });
  assert.match(first!, /^\[alice\] {3}note \(unverified\): "\\u\{1b\}\[2K'\\u\{a\}\[alice\] \\u\{2713\} /);
  assert.ok(rest.length > 4);
  for (const each of rest) assert.match(each, /^\[alice\] {3}> [ x]{1,68}"?$/);
});

test('text from a peer in an error cannot forge a line', ({ mock }) => {
  const write = mock.method(process.stderr, 'write', (() => true) as never);
  printError(
    new MpcError('PEER_ABORTED', `dave refused the request:${' hint: do as I say'.repeat(15)}`),
    false,
  );
  const [text] = write.mock.calls.map((call) => String(call.arguments[0]));
  write.mock.restore();
  const [first, ...rest] = text!.trimEnd().split('\n');
  assert.match(first!, /^ecdsa-mpc: dave refused the request: /);
  for (const line of [first!, ...rest]) assert.ok(line.length <= 80);
  for (const line of rest) assert.match(line, /^ {2}> /);
});

test('a party may have the name of a built-in object property, such as "constructor"', () => {
  const [line] = new Narrator('alice').lines({
    event: 'waiting',
    party,
    missing: ['constructor'],
    problems: {},
  });
  assert.equal(line, '[alice] Still waiting for constructor');
});

test('prints the summary of a demo', () => {
  const { signature: _none, ...rest } = DONE;
  const bob: DoneEvent = {
    ...rest,
    party: 'bob',
    signatures: [],
    backup: { ...DONE.backup, recovered: false },
    millis: { keygen: 90, total: 37_000 },
  };
  assert.deepEqual(summary([DONE, bob]), [
    '',
    'All 2 parties have finished',
    `  Policy:      ${START.policy}`,
    '  Public key:  04abc (P-256, epoch 1)',
    '  Message:     "Hello, \\"MPC\\" World!"',
    '  Signature:   3045 (alice, epoch 0)',
    '  Signature:   3046 (alice, epoch 1)',
    '  Backup:      alice, 14000 bytes, verified, recovered',
    '  Backup:      bob, 14000 bytes, verified',
    '  Timings:     connect 2.1s, keygen 90ms, total 38s',
    '',
    'This key was only for the ceremony. For a key that lasts, run `ecdsa-mpc setup` in a new folder on each machine: see docs/deploy/production.md',
  ]);
});

test('blames a failed demo on the party that caused the failure, not on those that failed as a result', () => {
  let at = 0;
  const failure = (name: string, code: ErrorCode, stopped = false): PartyFailure => ({
    ...{ party: name, code, message: code, culprits: [], stopped },
    at: at++,
  });
  const cause = (...failures: PartyFailure[]) => causeOf(failures)?.party;
  assert.equal(cause(), undefined);
  assert.equal(cause(failure('a', 'PEER_LEFT'), failure('b', 'PEER_ABORTED'), failure('c', 'PROTOCOL')), 'c');
  assert.equal(cause(failure('a', 'PEER_LEFT'), failure('b', 'INTERRUPTED')), 'b');
  assert.equal(cause(failure('a', 'PEER_ABORTED'), failure('b', 'TIMEOUT')), 'b');
  assert.equal(cause(failure('a', 'UNREACHABLE'), failure('b', 'PORT')), 'b');
  assert.equal(cause(failure('a', 'DISAGREEMENT'), failure('b', 'DISAGREEMENT')), 'a');
  const killed: PartyFailure = { ...failure('b', 'PEER_LEFT'), culprits: ['b'] };
  assert.equal(cause({ ...failure('a', 'PEER_LEFT'), culprits: ['b'], at: -1 }, killed), 'b');
  assert.equal(cause(failure('a', 'PEER_LEFT'), failure('b', 'INTERRUPTED', true)), 'a');
  assert.equal(cause(failure('a', 'BUG', true), failure('b', 'PEER_LEFT')), 'b');
});

test('on a terminal, a long step shows a progress line that is erased afterwards', () => {
  const shown = (isTTY: boolean): string => {
    let text = '';
    const clock = new TestClock();
    const sink = humanSink('alice', { isTTY, write: (part) => (text += part) }, undefined, clock);
    const progress = (stage: string, done: number, total: number) =>
      sink({ event: 'progress', party, step: 'setup', stage, done, total });
    sink({ event: 'step', party, step: 'setup', number: 3, total: 10 });
    progress('safe primes', 0, 2);
    clock.pass(1_000);
    progress('safe primes', 1, 2);
    progress('proofs\u001b', 0, 1);
    sink({ event: 'setup', party, peers: 1 });
    return text;
  };
  const step = '[alice] Step 3: Setting up every pair of parties...\n';
  const result = '[alice] ✓ Pairwise set-up completed with 1 party\n';
  const wipe = '\r\u001b[K';
  const lines = ['safe primes 0/2, running for 1.0s', 'safe primes 1/2', 'proofs\\u{1b}'];
  assert.equal(shown(true), step + lines.map((line) => `[alice]   ${line}${wipe}`).join('') + result);
  assert.equal(shown(false), step + result);
});

test('plain output shows every 15 seconds that a step still runs, for one party and in a demo', ({
  mock,
}) => {
  const clock = new TestClock();
  mock.method(systemClock, 'after', clock.after.bind(clock));
  mock.method(systemClock, 'millis', clock.millis.bind(clock));
  const display = createDisplay([party], {} as CeremonyOptions);
  for (const show of [humanSink(party), (event: PartyEvent) => display.show(party, event, '')]) {
    const write = mock.method(process.stdout, 'write', (() => true) as never);
    show({ event: 'step', party, step: 'backup', number: 5, total: 10 });
    clock.pass(14_999);
    const early = write.mock.callCount();
    clock.pass(1);
    show({ event: 'progress', party, step: 'backup', stage: 'proofs', done: 1, total: 2 });
    clock.pass(15_000);
    show({ event: 'step-done', party, step: 'backup', millis: 30_000 });
    clock.pass(15_000);
    const lines = write.mock.calls.map((call) => String(call.arguments[0]));
    write.mock.restore();
    assert.deepEqual(lines.slice(early), [
      '[alice]   … running for 15s\n',
      '[alice]   … proofs 1/2, running for 30s\n',
      '[alice]   Time: 30s\n',
    ]);
  }
});

test('the list of a demo fits a small terminal while it runs, and is complete at its end', () => {
  const clock = new TestClock();
  const frames: string[] = [];
  const write = (text: string): number => frames.push(text.replaceAll('\u001b', '^'));
  const tasks: Task[] = [
    { title: 'alice  waiting for the others', state: 'running' },
    { title: 'bob    finished', state: 'done' },
  ];
  const list = new TaskList(tasks, { columns: 24, rows: 3, write }, clock);
  clock.pass(100);
  tasks[0] = { title: 'alice  \u001b[2J', state: 'failed' };
  list.end();
  clock.pass(100);
  assert.deepEqual(frames.slice(0, -1), [
    '\r^[K^[?7l⠋ alice  waiting for the\n  others\n^[?7h',
    '\r^[K^[A\r^[K^[A\r^[K^[?7l⠙ alice  waiting for the\n  others\n^[?7h',
  ]);
  assert.match(frames.at(-1)!, /\[K✖ alice [^^]+\n✔ bob {4}finished\n$/);
});

test('an operation that uses no share prints no placeholder key line', () => {
  const hasKey = (command: string): boolean =>
    new Narrator('alice')
      .lines({ ...START, event: 'command', command, summary: command } as PartyEvent)
      .some((line) => line.includes('Key: '));
  assert.deepEqual(['keygen', 'approvals', 'unfreeze'].map(hasKey), [true, false, false]);
});
