/** Runs BDK, Electrum and Bitcoin Core's script interpreter, through test/programs/bitcoin/wallets.py. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { REPOSITORY } from '../repository.js';

/** The Python for which Debian installs Electrum. */
const PYTHON = '/usr/bin/python3';
const FOLDER = join(REPOSITORY, 'test/programs/bitcoin');

/** Returns a reason to skip the tests that need the wallets, or false if the wallets are available. */
export const lacksWallets = (): string | false =>
  spawnSync(PYTHON, ['-c', 'import electrum, pip']).status !== 0 &&
  "Debian's python3-electrum or python3-pip is not here";

export interface Wallets {
  readonly ask: <Answer>(command: object) => Promise<Answer>;
  readonly close: () => void;
}

/** Installs the packages of requirements.txt if necessary, and starts wallets.py. */
export function startWallets(): Wallets {
  const install = `cmp -s requirements.txt packages/.stamp || { rm -rf packages &&
    ${PYTHON} -m pip install -qq --only-binary :all: --target packages -r requirements.txt &&
    cp requirements.txt packages/.stamp; }`;
  // Test files run in parallel, so take a lock. The first one installs, and the others wait and then find the
  // stamp file.
  execFileSync(process.execPath, [join(REPOSITORY, 'scripts/alone.js'), 'sh', '-c', install], {
    cwd: FOLDER,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const child = spawn(PYTHON, ['wallets.py'], {
    cwd: FOLDER,
    env: { ...process.env, PYTHONPATH: 'packages' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    ask: async (command) => {
      child.stdin.write(`${JSON.stringify(command)}\n`);
      const { value, done } = await lines.next();
      if (done) throw new Error('wallets.py has ended');
      const answer = JSON.parse(value);
      if (answer.error !== undefined) throw new Error(answer.error);
      return answer;
    },
    close: () => child.stdin.end(),
  };
}
