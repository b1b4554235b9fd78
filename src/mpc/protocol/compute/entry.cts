/**
 * The file that piscina loads in a thread. It is CommonJS because piscina calls `require`: ending a thread
 * while Node 20 requires an ES module crashes the whole process. `import` does not have this problem.
 */
import type { Outcome, Task } from './worker.js' with { 'resolution-mode': 'import' };

let worker: Promise<{ default(task: Task): Promise<Outcome> }> | undefined;
const load = () => (worker ??= import('./worker.js'));

const work = async (task: Task): Promise<Outcome> => (await load()).default(task);

export = work;
