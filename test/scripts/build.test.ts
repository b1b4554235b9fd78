// Tests when the launcher and npm's `prepare` script build a clone of the repository, and when they must not.
// The test clone has the real scripts and the real compiler. But its source is a single line, and its npm is
// a stub that logs its arguments. install.test.ts uses the real source and the real npm.
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { command, type Ended, LAUNCHER, start } from '../support/processes/command.js';
import { REPOSITORY } from '../support/repository.js';

const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'ecdsa-mpc-build-')));
fs.chmodSync(folder, 0o755);
after(() => fs.rmSync(folder, { recursive: true }));

function write(path: string, contents: string | object): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(path, typeof contents === 'string' ? contents : JSON.stringify(contents), { mode: 0o755 });
}

write(
  join(folder, 'bin', 'npm'),
  `#!/bin/sh
  echo "$@" >>npm.log
  echo 'npm talks'
  [ -z "$NO_NETWORK" ] || exit 1
  rm -rf node_modules
  mkdir node_modules
  ln -s '${REPOSITORY}/node_modules/typescript' node_modules/
  cp -R registry/library node_modules/
  touch node_modules/.package-lock.json`,
);

class Clone {
  readonly root: string;

  constructor(name: string) {
    this.root = join(folder, name);
    for (const script of ['ecdsa-mpc.js', 'alone.js', 'build.js', 'build-state.js', 'prepare.js'])
      fs.cpSync(join(REPOSITORY, 'scripts', script), this.at(`scripts/${script}`));
    write(this.at('package.json'), { type: 'module' });
    const compilerOptions = {
      composite: true,
      types: [],
      lib: ['es5'],
      skipLibCheck: true,
      module: 'nodenext',
    };
    write(this.at('tsconfig.json'), {
      compilerOptions: {
        ...compilerOptions,
        rootDir: 'src',
        outDir: 'dist',
        tsBuildInfoFile: 'dist/.tsbuildinfo',
      },
      include: ['src/apps/cli'],
    });
    const dist = '../../../../../dist';
    write(this.at('src/apps/endpoints/console/page/tsconfig.json'), {
      compilerOptions: {
        ...compilerOptions,
        outDir: `${dist}/page`,
        tsBuildInfoFile: `${dist}/.page.tsbuildinfo`,
      },
      references: [{ path: '../../../../..' }],
    });
    write(this.at('src/apps/endpoints/console/page/page.ts'), 'export {};');
    write(this.at('src/apps/sdk/commonjs/connect.d.cts'), 'export {};');
    this.pullSource("'first'");
    this.pullLibrary('1.0.0');
  }

  at = (path: string): string => join(this.root, path);

  /** Simulates pulling new source code, which prints the value of `expression`. */
  pullSource(expression: string): void {
    write(
      this.at('src/apps/cli/main.ts'),
      `declare const console: { log(text: string): void };\nconsole.log(${expression});`,
    );
  }

  pullLibrary(version: string): void {
    write(this.at('package-lock.json'), { packages: { 'node_modules/library': { version } } });
    write(this.at('registry/library/package.json'), { version });
  }

  /** Returns the subcommand of each npm call so far. */
  npmCalls = (): string[] =>
    fs.existsSync(this.at('npm.log')) ? fs.readFileSync(this.at('npm.log'), 'utf8').match(/^\w+/gm)! : [];

  run(script: string, args: readonly string[] = [], more: NodeJS.ProcessEnv = {}): Promise<Ended> {
    const { npm_command: _command, NODE_ENV: _mode, ...outer } = process.env;
    const env = { ...outer, PATH: `${join(folder, 'bin')}:${outer.PATH}`, ...more };
    return start(process.execPath, [this.at(`scripts/${script}.js`), ...args], { cwd: folder, env }).ended;
  }

  launch = (...args: string[]): Promise<Ended> => this.run('ecdsa-mpc', args);
}

const quiet = (stdout: string): Ended => ({ status: 0, stdout, stderr: '' });

test('builds a clone once, and again after a pull, without writing build output to standard output', async () => {
  const clone = new Clone('pulled');
  const all = await Promise.all([clone.launch(), clone.launch(), clone.launch('--message', 'serve')]);
  for (const { status, stdout, stderr } of all) assert.deepEqual([status, stdout], [0, 'first\n'], stderr);
  assert.equal(all.filter(({ stderr }) => /installing.*npm talks.*compiling/s.test(stderr)).length, 1);
  assert.deepEqual(await clone.launch(), quiet('first\n'));

  clone.pullSource("'second'");
  assert.equal((await clone.launch()).stdout, 'second\n');
  assert.deepEqual(clone.npmCalls(), ['ci']);
  clone.pullLibrary('2.0.0');
  assert.equal((await clone.launch()).stdout, 'second\n');
  assert.deepEqual(clone.npmCalls(), ['ci', 'ci']);
  assert.match(fs.readFileSync(clone.at('npm.log'), 'utf8'), /^ci .*--ignore-scripts/);

  // Copying a clone changes its file times. That must not trigger a build.
  fs.utimesSync(clone.at('dist/.tsbuildinfo'), 1, 1);
  assert.deepEqual(await clone.launch(), quiet('second\n'));
});

test('a daemon never builds: it refuses to start without a build, and starts with an outdated one', async () => {
  const clone = new Clone('daemon');
  assert.deepEqual(await clone.run('prepare', [], { npm_command: 'exec' }), quiet(''));
  const unbuilt = await clone.launch('--self', 'alice', 'serve');
  assert.deepEqual([unbuilt.status, unbuilt.stdout, clone.npmCalls()], [2, '', []]);
  assert.match(unbuilt.stderr, /not been built yet, and a daemon builds nothing\nhint: run `make build`/);

  await clone.launch();
  clone.pullSource("'second'");
  clone.pullLibrary('2.0.0');
  const old = await clone.launch('serve');
  assert.deepEqual([old.status, old.stdout, clone.npmCalls()], [0, 'first\n', ['ci']]);
  assert.match(old.stderr, /^ecdsa-mpc: the build is out of date/);
});

test('does not build a read-only clone', async (t) => {
  const clone = new Clone('read-only');
  fs.chmodSync(clone.root, 0o555);
  t.after(() => fs.chmodSync(clone.root, 0o755));
  // Root can write to read-only folders, so run as the user nobody.
  const asNobody = 'data:text/javascript,process.getuid()||process.setuid(65534)';
  const { status, stderr } = await clone.run('ecdsa-mpc', [], { NODE_OPTIONS: `--import=${asNobody}` });
  assert.equal(status, 2);
  assert.match(stderr, /^ecdsa-mpc: the program has not been built yet, and .* cannot be written\nhint: /);
});

test('a failed build runs nothing, fails the installation, and is tried again next time', async () => {
  const clone = new Clone('failing');
  const offline = await clone.run('prepare', [], { NO_NETWORK: '1' });
  assert.deepEqual([offline.status, offline.stdout], [2, '']);
  assert.match(offline.stderr, /ecdsa-mpc: the packages could not be installed\nhint: /);

  clone.pullSource('(');
  for (const _attempt of [1, 2]) {
    const faulty = await clone.launch();
    assert.deepEqual([faulty.status, faulty.stdout], [2, '']);
    assert.match(faulty.stderr, /error TS.*ecdsa-mpc: the sources could not be compiled\nhint: /s);
  }
});

test('a build writes declarations without checking types, and stays current after a later type check', async () => {
  const clone = new Clone('unchecked');
  clone.pullSource('7');
  assert.match((await clone.run('build', ['--check'])).stderr, /error TS2345/);
  assert.equal((await clone.run('build')).status, 0);
  assert.ok(fs.existsSync(clone.at('dist/apps/cli/main.d.ts')));
  const checked = await start(join(REPOSITORY, 'node_modules/.bin/tsc'), ['-b'], { cwd: clone.root }).ended;
  assert.match(checked.stdout, /error TS2345/);
  // Reset the file time, as copying the clone might. The build must still count as current.
  fs.utimesSync(clone.at('dist/.tsbuildinfo'), 0, 0);
  assert.deepEqual(await clone.launch(), quiet('7\n'));
});

test('a production install adds the development tools for the build, and then removes them', async () => {
  const clone = new Clone('production');
  assert.equal((await clone.run('prepare', [], { NODE_ENV: 'production' })).status, 0);
  assert.deepEqual(clone.npmCalls(), ['ci', 'prune']);
  assert.deepEqual(await clone.launch(), quiet('first\n'));
});

test("a global install from a git URL replaces npm's link to the temporary clone with a real folder", async () => {
  const clone = new Clone('_cacache/tmp/git-clone1');
  const installed = join(folder, 'prefix/lib/node_modules/ecdsa-mpc');
  fs.mkdirSync(dirname(installed), { recursive: true });
  fs.symlinkSync(clone.root, installed);
  // With `exec`, the script builds nothing.
  const npm = { npm_command: 'exec', npm_config_global_prefix: join(folder, 'prefix') };
  assert.deepEqual(await clone.run('prepare', [], { ...npm, _PACOTE_NO_PREPARE_: 'url' }), quiet(''));
  assert.ok(fs.lstatSync(installed).isSymbolicLink(), 'the second npm needs the link');
  assert.deepEqual(await clone.run('prepare', [], npm), quiet(''));
  assert.ok(fs.lstatSync(installed).isDirectory());
});

test('explains how to repair a package that was installed from a git URL with --ignore-scripts', async () => {
  const launcher = join(folder, 'node_modules/ecdsa-mpc/scripts/ecdsa-mpc.js');
  fs.cpSync(LAUNCHER, launcher);
  write(join(launcher, '../../package.json'), { type: 'module' });
  const { status, stderr } = await command(['--version'], { launcher });
  assert.equal(status, 2);
  assert.match(
    stderr,
    /not been built yet\nhint: .*uninstall the package and install it with --ignore-scripts=false/,
  );
});
