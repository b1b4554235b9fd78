/** Tests the approval modes. Approval hooks are real shell scripts. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as textOf } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import type { ApproveAlsoValue } from '#src/policy/operations.js';
import type { ApprovalCommand } from '#src/signer/config/settings.js';
import { type ApprovalOptions, approvalOf } from '#src/signer/daemon/approvals/approval.js';
import type { ApprovalRequest, Decision } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { FirstLine } from '#src/signer/daemon/approvals/program.js';
import type { DecodedItem } from '#src/signer/party/operation.js';
import { displayPath } from '#src/signer/storage/files/files.js';
import { PASSPHRASE_VARIABLE } from '#src/signer/storage/keystore/passphrase.js';

const folder = mkdtempSync(join(tmpdir(), 'mpc-approval-'));
after(() => rmSync(folder, { recursive: true }));

const quiet = new AbortController().signal;
const manualApprovals = () => new ManualApprovals();
/** Creates a decoded message. */
const decodedMessageOf = (message: Uint8Array, kind = 'text'): DecodedItem => ({
  ...{ kind, path: [0, 5], message },
  summary: 'a text',
  fields: [{ name: 'text', value: 'pay 1' }],
  facts: { asset: 'ETH' },
  digests: [],
});
const REQUEST: ApprovalRequest = {
  id: '0f'.repeat(16),
  from: 'bob',
  operation: 'sign',
  key: 'ab'.repeat(32),
  quorum: ['alice', 'bob'],
  receivers: ['bob'],
  summary: 'sign a message',
  messages: [decodedMessageOf(Buffer.from('pay 1 €'))],
};

let scripts = 0;

/** Writes a shell script, and returns the setting that makes it the approval hook. */
function script(text: string, more: Partial<ApprovalCommand> = {}): ApprovalCommand {
  const program = join(folder, `approve-${++scripts}`);
  writeFileSync(program, `#!/bin/sh\n${text}\n`);
  chmodSync(program, 0o700);
  return { by: 'command', program, args: [], folder, timeoutMillis: 600_000, ...more };
}

const decide = (
  command: ApprovalCommand,
  request: ApprovalRequest = REQUEST,
  options: Partial<ApprovalOptions> = {},
): Promise<Decision> =>
  approvalOf(command, { manualApprovals: manualApprovals(), ...options })(request, quiet);

const APPROVED: Decision = { decision: 'approved', by: 'command', reason: undefined };
const rejected = (reason: string): Decision => ({ decision: 'rejected', by: 'command', reason });

/**
 * Creates a named pipe that shows whether the hook's processes are still running. The script opens the pipe
 * with `exec 9>"$0.pipe"` or a similar redirection. `ended` resolves when no process has the pipe open.
 */
function pipe(command: ApprovalCommand): { readonly begun: Promise<void>; readonly ended: Promise<string> } {
  const path = `${command.program}.pipe`;
  execFileSync('mkfifo', [path]);
  const stream = createReadStream(path);
  const begun = new Promise<void>((resolve) => stream.once('open', () => resolve()));
  return { begun, ended: textOf(stream) };
}

test('"auto" approves at once, and "manual" waits for the operator', async () => {
  assert.deepEqual(await approvalOf({ by: 'auto' }, { manualApprovals: manualApprovals() })(REQUEST, quiet), {
    decision: 'approved',
    by: 'rule',
  });
  const before = manualApprovals();
  const waiting = approvalOf({ by: 'manual' }, { manualApprovals: before })(REQUEST, quiet);
  before.approve(REQUEST.id);
  assert.deepEqual(await waiting, { decision: 'approved', by: 'user' });
});

test("sensitive operations need a human's approval unless approveAlso lists them", async () => {
  const digests = [decodedMessageOf(new Uint8Array(4)), decodedMessageOf(new Uint8Array(32), 'digest')];
  const marker = join(folder, 'was-asked');
  for (const [name, request, what] of [
    ['digests', { ...REQUEST, messages: digests }, 'raw digests need'],
    ['reshare', { ...REQUEST, operation: 'reshare' }, 'reshare needs'],
    ['import', { ...REQUEST, operation: 'import' }, 'import needs'],
    ['delete', { ...REQUEST, operation: 'delete' }, 'delete needs'],
  ] as const) {
    for (const rule of [{ by: 'auto' } as const, script(`touch ${marker}`)]) {
      const by = (...also: ApproveAlsoValue[]) =>
        approvalOf(rule, { manualApprovals: manualApprovals(), also });
      const { decision, reason } = await by()(request, quiet);
      assert.deepEqual([decision, reason], ['rejected', `${what} human approval here`]);
      assert.throws(() => readFileSync(marker), { code: 'ENOENT' });
      assert.equal((await by(name)(request, quiet)).decision, 'approved');
      rmSync(marker, { force: true });
    }
    const byHand = manualApprovals();
    const waiting = approvalOf({ by: 'manual' }, { manualApprovals: byHand })(request, quiet);
    byHand.approve(request.id);
    assert.equal((await waiting).decision, 'approved');
  }
});

test('makes no decision on a request that is already withdrawn', async () => {
  const gone = new MpcError('PEER_LEFT', 'bob has gone');
  const marker = join(folder, 'was-run');
  for (const rule of [{ by: 'auto' } as const, { by: 'manual' } as const, script(`touch ${marker}`)])
    await assert.rejects(
      approvalOf(rule, { manualApprovals: manualApprovals() })(REQUEST, AbortSignal.abort(gone)),
      gone,
    );
  assert.throws(() => readFileSync(marker), { code: 'ENOENT' });
});

test('the hook gets the request on standard input, and its arguments unchanged', async () => {
  const command = script('cat > input.json; printf "%s\\n" "$@" > arguments', {
    args: ['$HOME', '; exit 1', ''],
  });
  assert.deepEqual(await decide(command), APPROVED);
  const input = () => JSON.parse(readFileSync(join(folder, 'input.json'), 'utf8'));
  const message = {
    ...{ kind: 'text', path: '0/5', message: Buffer.from('pay 1 €').toString('base64') },
    summary: 'a text',
    fields: [{ name: 'text', value: 'pay 1' }],
    facts: { asset: 'ETH' },
  };
  assert.deepEqual(input(), { ...REQUEST, messages: [message] });
  assert.equal(readFileSync(join(folder, 'arguments'), 'utf8'), '$HOME\n; exit 1\n\n');
  assert.match(readFileSync(join(folder, 'input.json'), 'utf8'), /^[^\n]+\n$/);

  const refresh: ApprovalRequest = {
    ...{ id: REQUEST.id, from: 'bob', operation: 'refresh', key: 'ab' },
    summary: 'refresh a key',
    messages: [],
  };
  await decide(command, refresh);
  assert.deepEqual(input(), refresh);
});

test("the hook's exit status is the decision, and its first output line is the reason", async () => {
  const cases: readonly (readonly [text: string, decision: Decision])[] = [
    ['exit 0', APPROVED],
    ['echo fine; echo more', { ...APPROVED, reason: 'fine' }],
    ['exit 3', rejected('the command ended with status 3')],
    ['kill -TERM $$', rejected('the command ended with SIGTERM')],
    ['echo; echo "  too much "; echo more; exit 1', rejected('too much')],
    ['echo on errors >&2; exit 1', rejected('on errors')],
    ['echo errors >&2; echo output; exit 1', rejected('output')],
    ['printf "\\033[2Jno\\303\\274\\tend"; exit 1', rejected('\\u{1b}[2Jnoü\\u{9}end')],
    ['head -c 5000000 /dev/zero | tr "\\0" x; exit 1', rejected(`${'x'.repeat(197)}...`)],
    ['head -c 5000000 /dev/zero >&2; exit 0', { ...APPROVED, reason: '\\u{0*3200}...' }],
  ];
  for (const [text, decision] of cases) assert.deepEqual(await decide(script(text)), decision, text);
});

test("keeps only the first 4096 bytes of a hook's output", () => {
  const line = new FirstLine();
  for (let count = 0; count < 1_000; count++) line.push(new Uint8Array(10_000).fill(0x61));
  assert.equal(line.text.length, 4096);
});

test('a hook does not have to read its input', async () => {
  const messages = [decodedMessageOf(new Uint8Array(2 * 1024 * 1024))];
  assert.equal((await decide(script('exit 0'), { ...REQUEST, messages })).decision, 'approved');
  assert.equal((await decide(script('exec 0<&-; echo ok'), { ...REQUEST, messages })).decision, 'approved');
});

test('rejects the request if the hook cannot be run', async () => {
  const gone = script('exit 0');
  rmSync(gone.program);
  assert.deepEqual(
    await decide(gone),
    rejected(`the command cannot be run: ${displayPath(gone.program)} does not exist`),
  );
  const open = script('exit 0');
  chmodSync(open.program, 0o722);
  assert.deepEqual(
    await decide(open),
    rejected(`the command cannot be run: ${displayPath(open.program)} can be changed by other users`),
  );
  const strange = script('');
  writeFileSync(strange.program, '#!/nowhere/interpreter\n');
  assert.deepEqual(await decide(strange), rejected('the command cannot be run: ENOENT'));
  const homeless = script('exit 0', { folder: join(folder, 'nowhere') });
  assert.deepEqual(await decide(homeless), rejected('the command cannot be run: ENOENT'));
  const large = script('exit 0', { args: ['x'.repeat(20_000_000)] });
  assert.deepEqual(await decide(large), rejected('the command cannot be run: E2BIG'));
});

test('a hook that times out is killed with its child processes, and the request is rejected', async () => {
  const command = script('trap "" TERM; echo fine; sleep 1000 9>"$0.pipe" & exec 9>"$0.pipe"; wait; exit 0', {
    timeoutMillis: 300,
  });
  const held = pipe(command);
  assert.deepEqual(await decide(command), rejected('the command took longer than 300ms and was ended'));
  // Open the pipe once from here, in case the hook was killed before it opened the pipe.
  execFileSync('sh', ['-c', `exec 9<>"${command.program}.pipe"`]);
  await held.ended;
});

test('kills the processes that a hook leaves running', async () => {
  const command = script('exec 9>"$0.pipe"; sleep 1000 & exit 0');
  const held = pipe(command);
  // The background process also keeps the hook's standard output open.
  assert.deepEqual(await decide(command), APPROVED);
  await held.ended;
});

test("a process that has left the hook's process group does not delay the decision", async (context) => {
  try {
    execFileSync('setsid', ['true']);
  } catch {
    context.skip('there is no setsid here');
    return;
  }
  const command = script(
    'setsid sh -c \'echo $$ > "$0.pid"; mv "$0.pid" "$0.left"; exec sleep 1000\' "$0" &\nwhile [ ! -e "$0.left" ]; do sleep 0.01; done; echo why',
  );
  assert.deepEqual(await decide(command), { decision: 'approved', by: 'command', reason: 'why' });
  process.kill(Number(readFileSync(`${command.program}.left`, 'utf8')), 'SIGKILL');
});

test('kills the hook when its request is withdrawn', async () => {
  const command = script('case "$(cat)" in *charlie*) exit 0;; esac; exec 9>"$0.pipe"; sleep 1000; exit 0');
  const held = pipe(command);
  const controller = new AbortController();
  const approval = approvalOf(command, { manualApprovals: manualApprovals(), maxCommands: 1 });
  const running = approval(REQUEST, controller.signal);
  const stopped = new MpcError('INTERRUPTED', 'stopped');
  const impatient = new AbortController();
  const queued = approval(REQUEST, impatient.signal);
  await held.begun;
  // Abort the queued request first. Its hook has not started, and must not occupy a slot afterwards.
  impatient.abort(stopped);
  await assert.rejects(queued, stopped);
  controller.abort(stopped);
  await assert.rejects(running, stopped);
  await held.ended;
  assert.equal((await approval({ ...REQUEST, from: 'charlie' }, quiet)).decision, 'approved');
});

test('limits the number of concurrent hook processes per peer, and runs every queued request', async () => {
  const command = script('mkdir running || exit 9; sleep 0.02; rmdir running');
  const approval = approvalOf(command, { manualApprovals: manualApprovals(), maxCommands: 1 });
  const decisions = await Promise.all(Array.from({ length: 8 }, () => approval(REQUEST, quiet)));
  for (const decision of decisions) assert.deepEqual(decision, APPROVED);

  // A slow hook for one peer does not delay the requests of another peer.
  const held = script('case "$(cat)" in *charlie*) exit 0;; esac; sleep 1000');
  const other = approvalOf(held, { manualApprovals: manualApprovals(), maxCommands: 1 });
  const enough = new AbortController();
  const waiting = other(REQUEST, enough.signal);
  assert.equal((await other({ ...REQUEST, from: 'charlie' }, quiet)).decision, 'approved');
  enough.abort(new MpcError('INTERRUPTED', 'enough'));
  await assert.rejects(waiting, /enough/);

  // The default limit is four. Each script waits until four scripts are running.
  mkdirSync(join(folder, 'four'));
  const four = script('touch "four/$$"; while [ "$(ls four | wc -l)" -lt 4 ]; do sleep 0.01; done');
  const together = approvalOf(four, { manualApprovals: manualApprovals() });
  await Promise.all(Array.from({ length: 4 }, () => together(REQUEST, quiet)));
});

test("removes the variables that give access to the passphrase from the hook's environment", async () => {
  const environment = {
    PATH: process.env.PATH,
    LANG: 'C',
    [PASSPHRASE_VARIABLE]: '/secret/file',
    CREDENTIALS_DIRECTORY: '/run/credentials',
    NOTIFY_SOCKET: '/run/notify',
    ECDSA_MPC_X: 'x',
  };
  const command = script('env > environment');
  assert.equal((await decide(command, REQUEST, { environment })).decision, 'approved');
  const seen = readFileSync(join(folder, 'environment'), 'utf8');
  assert.match(seen, /^LANG=C$/m);
  assert.doesNotMatch(seen, /ECDSA_MPC|CREDENTIALS|NOTIFY|secret/);
  process.env[PASSPHRASE_VARIABLE] = '/secret/file';
  try {
    await decide(command);
    assert.doesNotMatch(readFileSync(join(folder, 'environment'), 'utf8'), /secret/);
  } finally {
    delete process.env[PASSPHRASE_VARIABLE];
  }
});

test('a hook and "auto" can approve a high-risk message only if approveAlso lists all its risk flags', async () => {
  const messages: DecodedItem[] = [
    { ...decodedMessageOf(new Uint8Array(4)), riskFlags: ['self-calls', 'calls'] },
    { ...decodedMessageOf(new Uint8Array(4)), riskFlags: ['unread-bytes'] },
  ];
  for (const rule of [{ by: 'auto' } as const, script('exit 0')]) {
    const by = (...also: ApproveAlsoValue[]) =>
      approvalOf(rule, { manualApprovals: manualApprovals(), also })({ ...REQUEST, messages }, quiet);
    const { decision, reason } = await by('calls', 'digests');
    assert.equal(decision, 'rejected');
    assert.match(reason!, /adds "self-calls", "unread-bytes" to approveAlso/);
    assert.equal((await by('calls', 'self-calls', 'unread-bytes')).decision, 'approved');
  }
});

test('a hook gets only the basic decoded fields unless approveAlso lists a risk flag', async () => {
  const calls = [{ facts: { amount: '5' }, riskFlags: [] }];
  const messages = [{ ...decodedMessageOf(new Uint8Array(4)), basicFacts: { chain: 1 }, calls }];
  const file = join(folder, 'input');
  const inputWith = async (...also: ApproveAlsoValue[]) => {
    await approvalOf(script(`cat > ${file}`), { manualApprovals: manualApprovals(), also })(
      { ...REQUEST, messages },
      quiet,
    );
    return JSON.parse(readFileSync(file, 'utf8')).messages[0];
  };
  assert.deepEqual((await inputWith('digests')).facts, { chain: 1 });
  const whole = await inputWith('calls');
  assert.deepEqual([whole.facts, whole.calls], [{ asset: 'ETH' }, [{ facts: { amount: '5' }, grave: [] }]]);
});
