// A machine of a 2-of-2 cluster is lost together with its backup folder. `setup` brings it back from the folder
// of its peer, with real daemons, until it signs again.
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect } from '#src/apps/sdk/connect.js';
import { MpcError } from '#src/core/errors.js';
import { freePort, HOST } from '../../../signer/network/node.js';
import { Operator } from '../../../support/programs/operators.js';
import {
  approvingAt,
  createRecoveryKeys,
  inTurn,
  interrupt,
  newMachine,
  onceReady,
} from '../../../support/programs/setup-scripts.js';
import { NO_TERMINAL } from '../../../support/programs/terminal.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { until } from '../../../support/until.js';

const { folder: root, remove } = temporaryFolder();
const team: Operator[] = [];
after(async () => {
  await Promise.all([...team].map((operator) => operator.leave()));
  remove();
});

test("a lost machine of 2 of 2 comes back from its peer's folder, and signs", {
  skip: NO_TERMINAL,
}, async () => {
  createRecoveryKeys(root, ['alice', 'bob', 'next']);
  const bob = new Operator('bob', join(root, 'bob'), team);
  const lost = new Operator('alice', join(root, 'lost'), team);
  const api = `${HOST}:${await freePort()}`;
  const application = { 'The API listens on': api, 'Keys with which shop': '', 'URL at which shop': '' };
  const founded = await approvingAt(
    team,
    lost.setup({
      ...(await newMachine(lost, '2')),
      ...application,
      'Name of an application': inTurn('shop', ''),
    }),
    bob.setup({
      ...(await newMachine(bob, '1')),
      'Names of all': 'alice bob',
      'Address of alice': `${HOST}:${await freePort()}`,
      'Address of bob': `${HOST}:${await freePort()}`,
      'How many': '',
      'To create it here': onceReady(lost, 'treasury'),
      'Paste your copy': '',
    }),
  );
  const { pem } = await bob.call('public-key', { key: 'treasury' });
  /** Has the client, whose secret `shown` has, sign a text at alice. */
  const assertSigns = async (shown: string, message: string): Promise<void> => {
    const [, id, secret] = /access key id: +(\S+)\nsecret access key: +(\S+)/.exec(shown)!;
    const ca = readFileSync(join(bob.folder, 'certs/rootCA.pem'), 'utf8');
    const service = await connect({ url: `https://${api}`, secret: `${id}.${secret}`, ca });
    const signing = async (): Promise<void> => {
      const key = await service.key('treasury');
      let der: Uint8Array | undefined;
      // `setup` has just restarted alice for her API, so she may not be connected to bob yet.
      await until(async () => {
        try {
          ({ der } = await key.sign({ kind: 'text', message }));
        } catch (error) {
          if (!(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
        }
        return der !== undefined;
      }, 'the text is signed');
      assert.ok(verify('sha256', Buffer.from(message), createPublicKey(pem), der!));
    };
    await approvingAt(team, signing());
  };
  await assertSigns(founded, 'before');

  await lost.leave();
  const alice = new Operator('alice', join(root, 'alice'), team);
  cpSync(join(root, 'offline/alice.key.pem'), join(alice.folder, 'alice.key.pem'));
  const sendFolder = (): string | undefined => {
    const [, folder] = /send\s+its\s+operator\s+the\s+whole\s+folder\s+(\S+),/.exec(bob.text) ?? [];
    if (folder !== undefined)
      cpSync(join(bob.folder, folder), join(alice.folder, 'from-bob'), { recursive: true });
    return folder && 'from-bob';
  };
  const script = {
    ...(await newMachine(alice, '3')),
    ...application,
    'Folder with the backups': sendFolder,
    'File with the private recovery key': 'alice.key.pem',
    'Paste the public recovery key': '../public/next.pub.pem',
    'Compare these with your own records': () =>
      /Key \w+: treasury, signs /.test(bob.text) ? 'yes' : undefined,
    'To do that here': 'refresh',
    'Has every operator': 'yes',
    'If your safe has another copy': 'delete',
    'Name of an application': inTurn('shop', ''),
  };
  const leading = bob.setup({
    'Your choice': '2',
    'Which parties are lost': 'alice',
    'Address of alice': '',
  });
  // The restore is not forgotten if `setup` is interrupted before it.
  await assert.rejects(alice.setup({ ...script, 'Folder with the backups': interrupt }), /interrupted/);
  await alice.hangUp();
  const shown = await approvingAt(team, leading, alice.setup(script));

  assert.doesNotMatch(shown, /reshared|^next:/m);
  assert.match(shown, /shop had or needs a client here/);
  for (const file of ['alice.key.pem', 'setup-notes.json'])
    assert.ok(!existsSync(join(alice.folder, file)), file);
  const [key] = (await alice.call('keys', {})).keys;
  assert.deepEqual([key!.name, key!.epoch, key!.share], ['treasury', 1, 'complete']);
  await assertSigns(shown, 'after');
});
