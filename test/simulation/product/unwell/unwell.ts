/** Makes a party unwell, and well again. */
import { approveByTwo } from '../approvers.js';
import { ask, type Call } from '../callers.js';
import type { Cluster } from '../cluster.js';
import { editPolicy } from '../fixtures.js';
import { SECOND, type Step } from '../plan.js';
import { recover } from '../procedures.js';
import type { Site } from '../site.js';

export async function fallIll(cluster: Cluster, site: Site, step: Step<'unwell'>): Promise<void> {
  const { world, sites } = cluster;
  const { machine, name: party } = site;
  const { how, millis } = step;
  const until = world.time + millis;
  const peer = sites.find((each) => each !== site && each.running && cluster.trace.isHonest(each.name));
  const request = (call: Omit<Call, 'party'>): Promise<unknown> => {
    const accepted = (id: string): void => void world.after(SECOND, () => approveByTwo(cluster, id));
    const fields = { ...call.fields, timeout: 20 * SECOND };
    return ask(cluster, { ...call, fields, party: (peer ?? site).name, accepted });
  };
  const lasts = async (): Promise<void> => {
    await world.sleep(Math.max(0, until - SECOND - world.time));
    cluster.invoices.lookAtAll();
    await world.sleep(Math.max(0, until - world.time));
  };
  cluster.note({ type: 'unwell', party, until, how });
  if (how === 'full') {
    const { access, successes } = step;
    machine.diskFault = { access, successes, millis, began: () => cluster.noteSlow(party, millis) };
    await lasts();
    machine.diskFault = undefined;
  } else if (how === 'slow') {
    [machine.slowMillis, machine.stalledUntil] = [step.slowMillis, until];
    cluster.noteSlow(party, millis);
    await lasts();
  } else if (how === 'behind') {
    machine.ignored = 'policy-change';
    await site.withoutDaemon(async () => {
      const { text, hash } = peer?.policy ?? {};
      if (text)
        await request({
          operation: 'approvals',
          fields: { text: editPolicy(text, hash!, 'double the limit') },
        });
    });
    await lasts();
    machine.ignored = undefined;
    await site.withoutDaemon(async () => {});
  } else {
    if (how === 'old epoch') await request({ operation: 'refresh-all' });
    await world.sleep(how === 'old epoch' ? 3 * SECOND : 0);
    site.lose(true);
    await world.sleep(5 * SECOND);
    if (how === 'recovering') return await recover(cluster, site, { beforeLastPeers: lasts });
    await recover(cluster, site, { epoch: 0 });
    await lasts();
    await site.withoutDaemon(() => site.recoverShares(false));
  }
}
