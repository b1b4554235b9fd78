// Runs the commands of docs/integrations/treasury.md in order in one bash shell, while two approvers approve
// in a browser. Only the ports differ from the guide.
import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { after, test } from 'node:test';
import { NO_BROWSER } from '../support/programs/browser.js';
import { assertShows, blocksOf, enrol, Shell } from '../support/programs/guide.js';
import { foundryProgram } from '../support/programs/installed.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';
import { TORTURE } from '../support/torture.js';

const { folder, remove } = temporaryFolder();
after(remove);

test('the guide docs/integrations/treasury.md works, from setup to a swap and a payment from a Safe', {
  skip: (!TORTURE && 'runs only in the long form') || NO_BROWSER,
}, async (context) => {
  const { blocks, next } = await blocksOf('integrations/treasury.md');
  const shell = new Shell(folder, [dirname(foundryProgram('anvil')), dirname(foundryProgram('cast'))]);
  context.after(() => shell.end());

  // Skip `make build`, because other tests are using the built files.
  await shell.run(next('make build\n').replace('make build\n', ''));
  for (const words of ['keygen', 'anvil', 'serve', 'rules.json']) await shell.run(next(words));

  const faults: string[] = [];
  const [ann, bea] = await enrol(shell, next('approvals setup'), next(), faults);
  await shell.run(next('clients add'));

  for (const words of ['swapExactETHForTokens', 'execTransaction']) {
    const sent = shell.run(next(words));
    const shown = next();
    for (const { page } of [ann, bea]) {
      // Also wait for the approval count, because a console shows a request a moment before its party has
      // evaluated it.
      const request = page
        .getByRole('listitem')
        .filter({ hasText: new RegExp(`${words}.*of 2 approvals`, 's') });
      await Promise.race([request.waitFor(), sent.then(assert.fail)]);
      assertShows(await request.innerText(), shown);
    }
    for (const person of [ann, bea]) await person.decide('Approve', /on Anvil/);
    assert.match(await sent, /^status +(1|true)/m);
    assert.equal(await shell.run(next('balanceOf')), next());
  }

  const refusal = await shell.type(next('pay 0x'));
  assert.match(refusal, /^failed: /m);
  assertShows(refusal, next());
  assert.deepEqual(faults, []);
  await shell.type(next('kill'));
  assert.deepEqual(blocks, []);
});
