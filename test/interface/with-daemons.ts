/**
 * The part of the interface script that covers a daemon's operator: commands, API calls on the control
 * socket, and the input of approval hooks.
 */
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { type Daemons, eventually } from './daemons.js';
import { type Answer, linesOf } from './product.js';

export const base64 = (text: string): string => Buffer.from(text).toString('base64');

/**
 * With this signing policy, only bob can sign with alice. So if bob rejects a request, alice cannot try
 * another quorum.
 */
const PAIR = { threshold: 2, of: ['alice', 'bob'] };

/** An unsigned payment of 0.05 ETH. */
const PAYMENT = `02ef0180843b9aca008506fc23ac0082520894${'35'.repeat(20)}87b1a2bc2ec5000080c0`;

/** Creates the keys. The imported keys have the same public keys and addresses in every run. */
export async function makeKeys(daemons: Daemons): Promise<void> {
  const { product } = daemons;
  const named = (name: string, { keyId }: Answer): void => {
    product.name(keyId, `<key ${name}>`);
    product.name(keyId.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'), `<key ${name}> as UUID`);
  };
  const imported = (name: string, curve: string, byte: string, kinds: readonly string[]) => {
    const params = {
      do: 'import',
      name,
      curve,
      kinds,
      policy: PAIR,
      privateKey: byte.repeat(32),
      chainCode: '07'.repeat(32),
    };
    return daemons.call(params, `import ${name}`);
  };
  named(
    'wallet',
    await imported('wallet', 'secp256k1', '11', [
      'ethereum',
      'ethereum-message',
      'ethereum-typed-data',
      'bitcoin',
    ]),
  );
  named(
    'authority',
    await imported('authority', 'P-256', '22', ['certificate', 'certificate-request', 'jwt']),
  );
  product.write('private.hex', '33'.repeat(32));
  named(
    'main',
    await daemons.run(`import private.hex --name main --curve P-256 --policy ${JSON.stringify(PAIR)}`),
  );
  daemons.noteHookInput('import');
  named('spare', await daemons.run('keygen --name spare --kinds digest'));
  daemons.noteHookInput('keygen');
  named('note', await daemons.call({ do: 'keygen', name: 'note', kinds: ['text'], policy: PAIR }));
}

export async function signing(daemons: Daemons): Promise<void> {
  const { product } = daemons;
  await daemons.run('sign --key main --message hello --out hello.der');
  daemons.noteHookInput('sign');
  product.write('a.txt', 'first');
  product.write('b.txt', 'second');
  await daemons.run('sign --key note --message-file a.txt --message-file b.txt --format compact --out two');
  daemons.noteHookInput('sign two texts');
  await daemons.run('sign --key main --message hello --receiver bob');
  await daemons.run(`sign --key spare --digest ${'44'.repeat(32)} --quorum alice,charlie --format ethereum`);
  await daemons.run('sign --key main --message no');
  await daemons.run('sign --key wallet --kind ethereum --message hello');
  const payment = { kind: 'ethereum', message: Buffer.from(PAYMENT, 'hex').toString('base64'), path: '0/5' };
  await daemons.call({ do: 'sign', key: 'wallet', items: [payment], receiver: 'all' }, 'sign a payment');
  daemons.noteHookInput('sign a payment');
  await daemons.call(
    { do: 'sign', key: 'main', items: [{ message: base64('no') }] },
    'sign what bob rejects',
  );
  await daemons.call({ do: 'sign', key: 'main' }, 'sign nothing');
  await daemons.call({ do: 'no-such-order' });
  await product.call('alice', 'no JSON', 'no JSON');
}

export const askAlice =
  ({ product }: Daemons, name: string) =>
  () =>
    product.call(
      'bob',
      { do: 'sign', key: 'main', items: [{ message: base64('by hand') }] },
      `sign, ${name}`,
    );

export async function decidingByHand(daemons: Daemons): Promise<void> {
  const { product } = daemons;
  const run = (line: string) => product.run(`${line} --self alice`);
  const callAlice = (fields: object, name?: string) => product.call('alice', fields, name);
  await daemons.deciding(askAlice(daemons, 'approved by a command'), async (id) => {
    // Drop the field `event`. The comparison matches lines by that field, and the recorded releases did not
    // send it.
    const [{ event: _event, ...notification } = {}] = linesOf(product.read('told.json'));
    product.note('notify program', [notification]);
    await run('requests');
    await run(`requests ${id}`);
    await callAlice({ do: 'requests', from: 'bob' });
    await callAlice({ do: 'request', id });
    await run(`approve ${id}`);
  });
  await daemons.deciding(askAlice(daemons, 'approved by an order'), (id) => callAlice({ do: 'approve', id }));
  await daemons.deciding(askAlice(daemons, 'rejected by a command'), (id) => run(`reject ${id} --reason no`));
  await daemons.deciding(askAlice(daemons, 'rejected by an order'), (id) => callAlice({ do: 'reject', id }));
  await daemons.deciding(askAlice(daemons, 'rejected with all'), () => run('reject --from bob'));
  await run(`approve ${'0'.repeat(64)}`);
}

export async function lifeOfKeys(daemons: Daemons): Promise<void> {
  const { product } = daemons;
  await daemons.run('backup create --key main --to recovery.pub.pem --out main.backup');
  const backup = (file: string) => ({
    to: product.read('recovery.pub.pem'),
    file: `${product.folder}/${file}`,
  });
  await daemons.call({ do: 'backup', key: 'note', backup: backup('note.backup') });
  await daemons.run('refresh --key main');
  daemons.noteHookInput('refresh');
  await daemons.call({ do: 'refresh', key: 'note', backup: backup('note-1.backup') });
  await daemons.run('keys terms spare --name reserve');
  daemons.noteHookInput('terms');
  await daemons.run('keys disable reserve');
  await daemons.run(`sign --key reserve --digest ${'44'.repeat(32)}`);
  await daemons.run('keys archive reserve');
  await daemons.run('keys --all');
  await daemons.run('keys enable reserve');
  await daemons.call({ do: 'terms', key: 'reserve', name: 'spare' });
  await daemons.call({ do: 'reshare', key: 'spare' });
  await daemons.withoutCharlie(() =>
    product.run(`reshare --key spare --policy ${JSON.stringify(PAIR)} --self alice`),
  );
  daemons.noteHookInput('reshare');
  await daemons.settled(product.run('keys forget spare --self charlie'));
  await daemons.call({ do: 'forget', key: 'other' });
  await daemons.run('keys delete spare --days 7');
  daemons.noteHookInput('delete');
  await daemons.call({ do: 'delete', key: 'note' });
  await daemons.run('keys --key wallet --derive 0/5');
  await daemons.run('keys export-public main');
  await daemons.call({ do: 'keys' });
  await daemons.call({ do: 'public-key', key: 'wallet', path: '0/5' });
}

export async function statusAndMetrics(daemons: Daemons): Promise<void> {
  const { product, ports } = daemons;
  await daemons.reload('alice', { presignatures: 1 });
  await daemons.call({ do: 'sign', key: 'main', items: [{ message: base64('hello') }] });
  await daemons.settled(
    eventually(async () => {
      const { presignatures, links } = await daemons.status('alice');
      return (
        presignatures.some(({ ready }: Answer) => ready === 1) &&
        links.every((link: Answer) => 'roundTripMillis' in link)
      );
    }, 'a presignature is ready'),
  );
  await daemons.run('status');
  await daemons.call({ do: 'status' });
  for (const path of ['/healthz', '/other']) {
    const { status, type } = await product.fetch(ports.monitor, path);
    product.note(`monitor: ${path}`, [{ type }], status);
  }
  const { status, type, text } = await product.fetch(ports.monitor, '/metrics');
  const metrics: Record<string, Record<string, unknown>> = {};
  for (const [, name, kind] of text.matchAll(/^# TYPE (ecdsa_mpc_\w+) (\w+)/gm)) metrics[name!] = { kind };
  for (const [, name, labels] of text.matchAll(/^(ecdsa_mpc_\w+?)(?:_bucket|_sum|_count)?\{(.*)\}/gm))
    for (const [, label, value] of labels!.matchAll(/(\w+)="([^"]*)"/g))
      metrics[name!]![['key', 'version'].includes(label!) ? label! : `${label}=${value}`] = true;
  product.note('monitor: /metrics', [{ type, metrics }], status);
  await daemons.reload('alice', {});
}

const sha256 = (bytes: string | Uint8Array): Buffer => createHash('sha256').update(bytes).digest();

/**
 * Creates an approver with a passkey, who is signed in at alice's console. `decide` gets a challenge from the
 * console, and signs it with the passkey.
 */
async function approverAt({ product, ports }: Daemons, link: string) {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = publicKey.export({ type: 'spki', format: 'der' }).toString('base64url');
  const passkey = { id: sha256(key).toString('base64url'), algorithm: -7, key };
  const post = async (path: string, body: object, headers = {}) =>
    JSON.parse((await product.fetch(ports.console, path, { body, headers })).text);
  const { origin, hash } = new URL(link);
  const { session } = await post('/session', { link: hash.slice(1) });
  const decide = async (person: string, about: object) => {
    const { challenge, rpId, ...decided } = await post('/challenge', about, {
      authorization: `Bearer ${session}`,
    });
    const client = JSON.stringify({ type: 'webauthn.get', challenge, origin, crossOrigin: false });
    const data = Buffer.concat([sha256(rpId), Buffer.of(5, 0, 0, 0, 1)]);
    return {
      ...decided,
      person,
      credential: passkey.id,
      authenticatorData: data.toString('base64url'),
      clientData: Buffer.from(client).toString('base64url'),
      signature: sign('sha256', Buffer.concat([data, sha256(client)]), privateKey).toString('base64url'),
    };
  };
  return { origin, passkey, decide };
}

export async function approvalPolicy(daemons: Daemons): Promise<void> {
  const { product } = daemons;
  const { link } = await daemons.run('console');
  await daemons.call({ do: 'console' });
  const [ann, bea] = [
    await approverAt(daemons, link),
    await approverAt(daemons, (await product.ask('alice', { do: 'console' }))[0].link),
  ];
  await daemons.run('approvals init draft.json');
  const policy = (previous: string | null, rule: string): string => {
    const text = JSON.stringify({
      version: 1,
      previous,
      rpId: 'localhost',
      consoles: { alice: ann.origin },
      people: { ann: { passkeys: [ann.passkey] } },
      rules: [
        { name: rule, operation: 'sign', kind: 'bytes', approvals: 1 },
        { name: 'changes', operation: 'approvals', approvals: 1 },
      ],
    });
    product.name(JSON.stringify(text).slice(1, -1), `<policy for ${rule}>`);
    product.write(`${rule}.json`, text);
    return text;
  };
  const text = policy(null, 'messages');
  await daemons.run('approvals check messages.json');
  await daemons.run('approvals check cluster.json');
  const { hash } = await daemons.run('approvals install messages.json');
  for (const self of ['bob', 'charlie']) await product.call(self, { do: 'install-approvals', text });
  for (const self of ['alice', 'bob', 'charlie'] as const) {
    await eventually(
      async () => (await daemons.status(self)).approvalPolicy.otherAt.length === 0,
      'one policy',
    );
    await daemons.reload(self, { approval: 'policy' });
  }
  const enrolment = { person: 'bea', passkey: bea.passkey };
  await daemons.call({ do: 'enrol', ...enrolment, proof: await bea.decide('bea', enrolment) });
  await daemons.run('approvals show');
  await daemons.call({ do: 'approval-policy' });

  const approve = async (id: string, name: string) =>
    product.call(
      'alice',
      { do: 'give-approval', id, approval: await ann.decide('ann', { id, decision: 'approved' }) },
      name,
    );
  await daemons.deciding(askAlice(daemons, 'approved by a person'), async (id) => {
    await product.run(`approvals explain ${id} --self alice`);
    await product.call('alice', { do: 'explain', id });
    await approve(id, 'give-approval');
  });
  policy(hash, 'texts');
  await daemons.deciding(
    () => product.run('approvals propose texts.json --self alice'),
    (id) => approve(id, 'give-approval for a policy'),
  );
  await daemons.run('approvals suspend ann');
  await daemons.call({ do: 'suspend', person: 'ann', on: false });
  await daemons.run('console --invite cleo');
  await daemons.run('reload');
}

export async function auditLogs({ product }: Daemons): Promise<void> {
  await product.ended('audit show', product.start('audit show --self alice --json'), false);
  await product.run('audit verify --self alice');
  await product.run(`audit verify --self alice --contains ${'0'.repeat(64)}`);
}
