// Tests the names, labels and values of all metrics of a daemon.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Metrics, type MetricsSnapshot } from '#src/apps/endpoints/metrics.js';

const KEY = 'ab'.repeat(16);
const KEYS: MetricsSnapshot['allKeys'] = [
  { keyId: KEY, share: 'complete', epoch: 7, ageSeconds: 90, backedUp: '2030-01-02T00:00:00.000Z' },
];
const CHECK = { chain: 1, chainName: 'Ethereum', checked: '2030-01-01T00:00:00.000Z' };
const STATUS: MetricsSnapshot = {
  event: 'status',
  party: 'alice',
  running: true,
  version: '1.2.3',
  approval: 'manual',
  outboxProblems: ['a gap'],
  nodes: [
    { ...CHECK, number: 1, url: 'https://*.example.com/*', inUse: true, block: 9 },
    { ...CHECK, number: 2, url: 'http://127.0.0.1:8545', inUse: false, problem: 'cannot be reached' },
  ],
  accounts: [
    {
      ...{ ...CHECK, key: KEY, keyName: 'treasury', address: '0x', paymentsLeft: 3, isGasLow: true },
      balances: [
        { asset: 'ETH', amount: '0.002' },
        { asset: 'USDC', problem: 'there is no token' },
      ],
    },
  ],
  limitProblems: ['an old copy', 'figures differ'],
  paymentIdProblems: [{ kind: 'lost', message: '' }],
  differentAttributes: [{ key: '00', parties: ['bob'], message: '', hint: '' }],
  approvalPolicy: { otherAt: ['bob', 'charlie'], consolesElsewhere: [] },
  since: '2030-01-01T00:00:00.000Z',
  address: '127.0.0.1:9001',
  certificateExpires: '2031-01-01T00:00:00.000Z',
  links: [
    {
      peer: 'bob',
      up: true,
      version: '1.2.3',
      roundTripMillis: 12,
      certificateExpires: '2032-01-01T00:00:00.000Z',
    },
    { peer: 'charlie', up: false, problem: 'no connection yet' },
  ],
  operations: [
    {
      id: 'cd'.repeat(32),
      operation: 'sign',
      key: KEY,
      since: '2030-01-01T00:00:01.000Z',
      stage: 'presign',
      done: 1,
      total: 2,
    },
  ],
  reservations: [],
  requests: 3,
  waitingHere: 2,
  keys: [],
  allKeys: KEYS,
  frozen: 1,
  isDiskStalled: true,
  damaged: 1,
  backups: { keys: 1, complete: 1, missing: [] },
  presignatures: [{ key: KEY, quorum: ['alice', 'bob'], ready: 4, wanted: 8 }],
  audit: { n: 42, hash: 'ef'.repeat(32) },
};

/** The expected type of every metric. `GAUGES` below lists the expected samples for `STATUS`. */
const TYPES = {
  requests_total: 'counter',
  decisions_total: 'counter',
  requests_ended_total: 'counter',
  void_setups_total: 'counter',
  api_responses_total: 'counter',
  decoder_refusals_total: 'counter',
  operation_seconds: 'histogram',
  info: 'gauge',
  started_timestamp_seconds: 'gauge',
  link_up: 'gauge',
  link_round_trip_seconds: 'gauge',
  clock_difference_seconds: 'gauge',
  certificate_expiry_timestamp_seconds: 'gauge',
  ssh_certificate_expiry_timestamp_seconds: 'gauge',
  capacity_used: 'gauge',
  capacity_limit: 'gauge',
  notifications_failing: 'gauge',
  webhooks_pending: 'gauge',
  requests_waiting_here: 'gauge',
  requests_open: 'gauge',
  operations_running: 'gauge',
  presignatures_ready: 'gauge',
  keys: 'gauge',
  keys_backed_up: 'gauge',
  keys_needing_backup_copies: 'gauge',
  keys_with_shared_recovery_key: 'gauge',
  backup_state: 'gauge',
  backup_problems: 'gauge',
  approval_policy_differences: 'gauge',
  key_attribute_differences: 'gauge',
  disk_stalled: 'gauge',
  outbox_problems: 'gauge',
  node_up: 'gauge',
  node_block: 'gauge',
  balance: 'gauge',
  gas_payments_left: 'gauge',
  limit_problems: 'gauge',
  payment_id_problems: 'gauge',
  keys_frozen: 'gauge',
  key_epoch: 'gauge',
  key_backup_timestamp_seconds: 'gauge',
  key_share_age_seconds: 'gauge',
  refresh_every_seconds: 'gauge',
  refresh_problems: 'gauge',
  audit_records: 'gauge',
};
const GAUGES = [
  'info{version="1.2.3"} 1',
  'started_timestamp_seconds 1893456000',
  'link_up{peer="bob"} 1',
  'link_up{peer="charlie"} 0',
  'link_round_trip_seconds{peer="bob"} 0.012',
  'certificate_expiry_timestamp_seconds{name="alice"} 1924992000',
  'certificate_expiry_timestamp_seconds{name="bob"} 1956528000',
  'notifications_failing 0',
  'webhooks_pending 0',
  'requests_waiting_here 2',
  'requests_open 3',
  'operations_running 1',
  `presignatures_ready{key="${KEY}",quorum="alice,bob"} 4`,
  'keys{state="complete"} 1',
  'keys{state="pending"} 0',
  'keys{state="recovered"} 0',
  'keys{state="damaged"} 1',
  'keys_backed_up 1',
  'keys_needing_backup_copies 0',
  'keys_with_shared_recovery_key 0',
  ...['ready', 'failing', 'declined', 'undecided'].map((state) => `backup_state{state="${state}"} 0`),
  'backup_problems 0',
  'approval_policy_differences 2',
  'key_attribute_differences 1',
  'disk_stalled 1',
  'outbox_problems 1',
  'node_up{chain="1",node="1"} 1',
  'node_up{chain="1",node="2"} 0',
  'node_block{chain="1",node="1"} 9',
  `balance{key="${KEY}",name="treasury",chain="1",asset="ETH"} 0.002`,
  `gas_payments_left{key="${KEY}",name="treasury",chain="1"} 3`,
  'limit_problems 2',
  'payment_id_problems 1',
  'keys_frozen 1',
  `key_epoch{key="${KEY}"} 7`,
  `key_backup_timestamp_seconds{key="${KEY}"} 1893542400`,
  `key_share_age_seconds{key="${KEY}"} 90`,
  'refresh_every_seconds 0',
  'refresh_problems 0',
  'audit_records 42',
];

/** Returns the samples in a metrics text, after checking that every other line is a HELP or TYPE line. */
function samplesIn(text: string): string[] {
  const lines = text.split('\n').filter((line) => line !== '');
  for (const line of lines)
    assert.match(
      line,
      /^(# (HELP|TYPE) ecdsa_mpc_[a-z_]+ .+|ecdsa_mpc_[a-z_]+(\{[a-z]+="[^"\\]*"(,[a-z]+="[^"\\]*")*\})? [0-9.e+-]+|.*le="\+Inf".* [0-9]+)$/,
    );
  return lines.filter((line) => !line.startsWith('#')).map((line) => line.replace('ecdsa_mpc_', ''));
}

test('every metric has a type and a help text, and every gauge has the expected values and labels', async () => {
  const metrics = new Metrics(() => STATUS);
  assert.match(metrics.contentType, /^text\/plain; version=0\.0\.4/);
  const text = await metrics.text();
  const types = [...text.matchAll(/^# TYPE ecdsa_mpc_(\S+) (\S+)$/gm)].map(([, name, type]) => [name, type]);
  assert.deepEqual(Object.fromEntries(types), TYPES);
  const helps = [...text.matchAll(/^# HELP ecdsa_mpc_(\S+) (.+)$/gm)].map(([, name]) => name);
  assert.deepEqual(helps, Object.keys(TYPES));
  assert.deepEqual(samplesIn(text), GAUGES);
});

test('a key without a valid backup has the timestamp 0, which an alert can test for', async () => {
  const metrics = new Metrics(() => ({ ...STATUS, allKeys: [{ ...KEYS[0]!, backedUp: undefined }] }));
  assert.ok(samplesIn(await metrics.text()).includes(`key_backup_timestamp_seconds{key="${KEY}"} 0`));
});

test("the metrics tell the state of this party's backups, and count the keys that need attention", async () => {
  const backups: MetricsSnapshot['backups'] = {
    ...STATUS.backups,
    parties: [
      { party: 'alice', state: 'undecided' },
      { party: 'bob', state: 'ready' },
    ],
    needRefresh: 2,
    sharedRecoveryKeys: [{ recoveryKey: '', parties: ['bob', 'charlie'], keys: 3 }],
  };
  const samples = samplesIn(await new Metrics(() => ({ ...STATUS, backups })).text());
  for (const sample of [
    'backup_state{state="undecided"} 1',
    'backup_state{state="ready"} 0',
    'keys_needing_backup_copies 2',
    'keys_with_shared_recovery_key 3',
  ])
    assert.ok(samples.includes(sample), sample);
});

test('a skipped refresh counts as a problem', async () => {
  const problems = ['not refreshed, since bob is down: treasury'];
  const metrics = new Metrics(() => ({ ...STATUS, refresh: { everySeconds: 60, due: 1, problems } }));
  assert.ok(samplesIn(await metrics.text()).includes('refresh_problems 1'));
});

test('a gauge drops the series that have disappeared from the status', async () => {
  let status = STATUS;
  const metrics = new Metrics(() => status);
  await metrics.text();
  status = { ...STATUS, allKeys: [], presignatures: [], links: [], operations: [] };
  const samples = samplesIn(await metrics.text());
  assert.ok(samples.includes('operations_running 0'));
  assert.deepEqual(
    samples.filter((line) => /^(link|key_epoch|presignatures)|bob|charlie/.test(line)),
    [],
  );
});

test('counts events by type', async () => {
  const metrics = new Metrics(() => STATUS);
  const id = 'cd'.repeat(32);
  const party = 'alice';
  const asked = { event: 'request', party, id, operation: 'sign', summary: 'sign it' } as const;
  const ended = { event: 'request-ended', party, id, from: 'bob' } as const;
  for (const event of [
    { ...asked, from: 'bob' },
    { ...asked, from: 'bob' },
    { ...asked, from: 'alice' },
    { event: 'decision', party, id, decision: 'approved', by: 'user' },
    { event: 'decision', party, id, decision: 'rejected', by: 'rule' },
    // This is a peer's decision, so the peer counts it and this party does not.
    { event: 'decision', party, id, peer: 'bob', decision: 'approved' },
    { ...ended, operation: 'sign', done: true },
    { ...ended, operation: 'refresh', done: false, code: 'TIMEOUT', reason: 'late' },
    { event: 'link', party, peer: 'bob', up: true },
  ] as const)
    metrics.count(event);
  metrics.took('sign', 70);
  metrics.took('sign', 700);
  const samples = samplesIn(await metrics.text()).filter((line) => !GAUGES.includes(line));
  const buckets = samples.filter((line) => line.includes('bucket'));
  assert.deepEqual(
    samples.filter((line) => !buckets.includes(line)),
    [
      'requests_total{operation="sign",asker="bob"} 2',
      'requests_total{operation="sign",asker="alice"} 1',
      'decisions_total{decision="approved"} 1',
      'decisions_total{decision="rejected"} 1',
      'requests_ended_total{operation="sign",result="done"} 1',
      'requests_ended_total{operation="refresh",result="failed"} 1',
      'operation_seconds_sum{operation="sign"} 0.77',
      'operation_seconds_count{operation="sign"} 2',
    ],
  );
  assert.deepEqual(
    buckets.map((line) => /le="([^"]+)".* (\d+)$/.exec(line)!.slice(1).join(' ')),
    [
      ...['0.02 0', '0.05 0', '0.1 1', '0.25 1', '0.5 1', '1 2'],
      ...['2.5 2', '5 2', '10 2', '30 2', '60 2', '+Inf 2'],
    ],
  );
});

test('an invalidated pairwise setup is counted for the peer whose check failed', async () => {
  const metrics = new Metrics(() => STATUS);
  metrics.count({ event: 'setup-void', party: 'alice', keyId: KEY, peer: 'bob', erased: true });
  assert.ok(samplesIn(await metrics.text()).includes('void_setups_total{peer="bob"} 1'));
});
