/** Runs the `completion` scripts in real shells. A shell that is not installed is skipped. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { command } from '../../support/processes/command.js';

const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-completion-'));
after(() => rmSync(folder, { recursive: true }));
const cwd = join(folder, 'work');
mkdirSync(join(cwd, 'post'), { recursive: true });
writeFileSync(join(cwd, 'payment.hex'), '');

/** Each case is the text typed after `ecdsa-mpc`, and the expected line after one tab. */
const CASES: readonly (readonly [typed: string, completed: string])[] = [
  ['resh', 'reshare'],
  ['keys export-p', 'keys export-public'],
  ['--self keys statu', '--self keys status'],
  ['--json backup --self alice insp', '--json backup --self alice inspect'],
  ['sign --dig', 'sign --digest'],
  ['sign --verb', 'sign --verbose'],
  ['--thre', '--threads'],
  ['backup verify --passph', 'backup verify --passph'],
  ['sign --format comp', 'sign --format compact'],
  ['sign --format=comp', 'sign --format=compact'],
  ['keygen --kinds dig', 'keygen --kinds digest'],
  ['history --state rej', 'history --state rejected'],
  ['completion fi', 'completion fish'],
  ['help exit', 'help exit-status'],
  ['sign --message-file pay', 'sign --message-file payment.hex'],
  ['backup inspect pay', 'backup inspect payment.hex'],
  ['status --state p', 'status --state post/'],
  ['sign --message pay', 'sign --message pay'],
  ['status pay', 'status pay'],
];

const lacks = (shell: string): string | false =>
  spawnSync(shell, ['--version']).status !== 0 && `there is no ${shell} here`;

async function scriptOf(shell: string, name: string): Promise<string> {
  const { status, stdout } = await command(['completion', shell]);
  assert.equal(status, 0);
  writeFileSync(join(folder, name), stdout);
  return join(folder, name);
}

/**
 * A zsh script that runs a shell in a pseudo-terminal. It types each line followed by a tab, and a stub of
 * `ecdsa-mpc` records the completed words.
 */
const TYPIST = `zmodload zsh/zpty
zpty shell $1
zpty -w shell "$2"'; PS1="rea""dy "; ecdsa-mpc() { echo "$*" >>$OUT; echo "do""ne"; }; echo "do""ne"'
zpty -r shell seen '*done*ready*'
for typed in "\${@:3}"; do zpty -w shell "ecdsa-mpc $typed"$'\\t'; zpty -r shell seen '*done*ready*'; done
zpty -d shell
cat $OUT`;

function typeInto(shell: string, setUp: string): void {
  const env = {
    PATH: process.env.PATH,
    TERM: 'vt100',
    HOME: folder,
    OUT: join(mkdtempSync(join(folder, 'out-')), 'lines'),
  };
  const args = ['-fc', TYPIST, 'typist', shell, setUp, ...CASES.map(([typed]) => typed)];
  const { stdout, stderr } = spawnSync('zsh', args, { cwd, env, encoding: 'utf8', timeout: 120_000 });
  // zsh removes the trailing slash of a folder at the end of a line, so ignore that slash.
  const plain = (lines: readonly string[]): string[] => lines.map((line) => line.replace(/\/$/, ''));
  assert.deepEqual(plain(stdout.trimEnd().split('\n')), plain(CASES.map(([, line]) => line)), stderr);
}

test('bash completes commands, options, choices and files', {
  skip: lacks('bash') || lacks('zsh'),
}, async () => {
  typeInto('bash --norc -i', `source ${await scriptOf('bash', 'script.bash')}`);
});

test('zsh completes the same, whether the script is in fpath or sourced', {
  skip: lacks('zsh'),
}, async () => {
  const script = await scriptOf('zsh', '_ecdsa-mpc');
  typeInto('zsh -fi', `fpath=(${folder} $fpath); autoload compinit; compinit -u -D`);
  typeInto('zsh -fi', `autoload compinit; compinit -u -D; source ${script}`);
});

test('fish completes commands, options, choices and files', { skip: lacks('fish') }, async () => {
  const script = await scriptOf('fish', 'script.fish');
  for (const [typed, completed] of CASES) {
    const args = [
      '--no-config',
      '-c',
      'source $argv[1]; complete -C "ecdsa-mpc $argv[2]"',
      '--',
      script,
      typed,
    ];
    const { stdout, stderr } = spawnSync('fish', args, {
      cwd,
      env: { ...process.env, HOME: folder },
      encoding: 'utf8',
    });
    const offers = stdout.split('\n').flatMap((line) => line.split('\t')[0] || []);
    // Keep only prefix matches, because fish also offers words that merely contain the typed letters.
    const begun = offers.filter((offer) => offer.startsWith(typed.split(' ').at(-1)!));
    assert.deepEqual([begun, stderr], [typed === completed ? [] : [completed.split(' ').at(-1)], ''], typed);
  }
});
