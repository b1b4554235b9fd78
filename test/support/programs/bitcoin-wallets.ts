/** BDK, Electrum and the script interpreter of Bitcoin Core, behind test/programs/bitcoin/wallets.py. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { REPOSITORY } from '../processes/command.js';

/** The Python for which Debian installs Electrum. */
const PYTHON = '/usr/bin/python3';
const FOLDER = join(REPOSITORY, 'test/programs/bitcoin');

/** Why tests that need the wallets are skipped. */
export const lacksWallets = (): string | false =>
  spawnSync(PYTHON, ['-c', 'import electrum, pip']).status !== 0 &&
  "Debian's python3-electrum or python3-pip is not here";

export interface Wallets {
  readonly ask: <Answer>(order: object) => Promise<Answer>;
  readonly close: () => void;
}

/** Installs the packages of requirements.txt, if they are not there, and starts the program. */
export function startWallets(): Wallets {
  const install = `cmp -s requirements.txt packages/.stamp || { rm -rf packages &&
    ${PYTHON} -m pip install -qq --only-binary :all: --target packages -r requirements.txt &&
    cp requirements.txt packages/.stamp; }`;
  // Test files run at the same time: one installs, and the others wait and find the stamp.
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
    ask: async (order) => {
      child.stdin.write(`${JSON.stringify(order)}\n`);
      const { value, done } = await lines.next();
      if (done) throw new Error('wallets.py has ended');
      const answer = JSON.parse(value);
      if (answer.error !== undefined) throw new Error(answer.error);
      return answer;
    },
    close: () => child.stdin.end(),
  };
}
