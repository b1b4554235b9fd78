// Uses Prometheus's promtool to check the alert rules and the configuration from the documentation.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { REPOSITORY } from '../../support/repository.js';

/** Runs promtool in `cwd`, and asserts that it succeeds. Skips the test if promtool is not installed. */
function promtool(context: TestContext, cwd: string, ...args: readonly string[]): void {
  const { error, status, stdout, stderr } = spawnSync('promtool', args, { cwd, encoding: 'utf8' });
  if (error !== undefined) context.skip('promtool is not on PATH');
  else assert.equal(status, 0, `${stdout}${stderr}`);
}

test('the alert rules fire when they should', (context) => {
  const folder = join(REPOSITORY, 'test/fixtures/alerts');
  promtool(context, folder, 'test', 'rules', ...readdirSync(folder));
});

test('Prometheus accepts the configuration in docs/operate/monitoring.md', (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-prometheus-'));
  context.after(() => rmSync(folder, { recursive: true }));
  const [, configuration = ''] = /^```yaml\n(.*?)^```/ms.exec(
    readFileSync(join(REPOSITORY, 'docs/operate/monitoring.md'), 'utf8').split('\n## Prometheus\n')[1]!,
  )!;
  writeFileSync(join(folder, 'prometheus.yml'), configuration);
  cpSync(join(REPOSITORY, 'docs', 'alerts.yml'), join(folder, 'alerts.yml'));
  for (const name of ['monitor.token', 'rootCA.pem']) writeFileSync(join(folder, name), '');
  promtool(context, folder, 'check', 'config', 'prometheus.yml');
});
