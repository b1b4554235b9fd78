// The library in Chromium, under a Content-Security-Policy that allows WebAssembly and one that forbids it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { before, describe, type TestContext, test } from 'node:test';
import { installPackages } from '../../../scripts/wallet-example.js';
import { assertReport, programWith } from '../../../support/kernel/library-program.js';
import { NO_BROWSER, newBrowser, newPage } from '../../../support/programs/browser.js';
import { bundle } from '../../../support/programs/bundle.js';
import { REPOSITORY } from '../../../support/repository.js';

const POLICIES = [
  ["script-src 'self' 'wasm-unsafe-eval'", 'webassembly'],
  ["script-src 'self'", 'typescript'],
] as const;

/** The page runs the program by itself, because the policy does not apply to what a test evaluates there. */
async function scriptOfPage(): Promise<string> {
  const example = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-browser-'));
  try {
    cpSync(join(REPOSITORY, 'examples/wallet/package.json'), join(example, 'package.json'));
    installPackages(example);
    return `${await bundle(example, join(REPOSITORY, 'dist/mpc/library/protocol.js'))};
      ${programWith('bundled')}.then(JSON.stringify, String).then((text) => {
        document.body.appendChild(document.createElement('output')).textContent = text;
      });`;
  } finally {
    rmSync(example, { recursive: true });
  }
}

/** Returns the address of a page with this script. */
async function serve(t: TestContext, script: string, policy: string): Promise<string> {
  const server = createServer(({ url }, response) => {
    const isScript = url === '/page.js';
    response.setHeader('content-security-policy', policy);
    response.setHeader('content-type', `text/${isScript ? 'javascript' : 'html'}; charset=utf-8`);
    response.end(isScript ? script : '<!doctype html><script defer src="/page.js"></script>');
  });
  t.after(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

describe('the library in Chromium', { skip: NO_BROWSER }, () => {
  let script: string;
  before(async () => {
    script = await scriptOfPage();
  });

  for (const [policy, arithmetic] of POLICIES)
    test(`under ${policy} it creates a key and signs, with the arithmetic ${arithmetic}`, async (t) => {
      const faults: string[] = [];
      const page = await newPage(await newBrowser(), faults);
      await page.goto(await serve(t, script, policy), { waitUntil: 'commit' });
      const text = (await page.locator('output').textContent({ timeout: 300_000 }))!;
      assert.match(text, /^\{/);
      assertReport(JSON.parse(text), arithmetic);
      assert.deepEqual(faults, []);
    });
});
