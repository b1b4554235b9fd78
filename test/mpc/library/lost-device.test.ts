// A wallet that has named its recovery key once survives a lost device at every moment. Each call is cut off,
// a device is lost, and the way of docs/develop/library-recovery.md must lead to a settled key without it.
// The short form cuts a call of three parties only around its writes, and loses only the phone.
import '../../support/protocol/shortcuts.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { p256 } from '@noble/curves/nist.js';
import { Secret } from '#src/core/bytes.js';
import { cutOf } from '#src/mpc/backup/pve.js';
import {
  backupOf,
  createRecoveryKey,
  exportKey,
  isSettled,
  type MpcError,
  type ReshareOptions,
  recoverShare,
  recoveryPublicKey,
} from '#src/mpc/library/protocol.js';
import { readShare } from '#src/mpc/library/share.js';
import { assertValid, fitTogether, sharingsIn, Team } from '../../support/protocol/library.js';
import { type Act, cutAfter } from '../../support/protocol/library-cuts.js';
import { DEVICES } from '../../support/protocol/library-relay.js';
import { count, either } from '../../support/torture.js';

// Nobody forges a backup here, so its proof can be as short as the format allows.
Object.assign(cutOf('hpke-p256'), { instances: 32 });

const PAIR = ['phone', 'server'];
const [laptopKey, phoneKey, newKey] = [createRecoveryKey(), createRecoveryKey(), createRecoveryKey()];
/** What the user has on paper. The newer key comes first. */
const PAPER: Record<string, Uint8Array[]> = { laptop: [laptopKey], phone: [newKey, phoneKey] };
const privateKey = new Uint8Array(32).fill(5);

interface Policy {
  readonly parties: readonly string[];
  readonly threshold: number;
}

const TWO_OF_TWO: Policy = { parties: PAIR, threshold: 2 };
const TWO_OF_THREE: Policy = { parties: DEVICES, threshold: 2 };
const THREE_OF_THREE: Policy = { parties: DEVICES, threshold: 3 };

interface Scenario {
  readonly name: string;
  /** Undefined for a new key. */
  readonly from?: Policy;
  readonly to: Policy;
  /** The device that was lost before the call. A key survives no second loss. */
  readonly replaced?: string;
  readonly call: (team: Team, publicKey: Uint8Array) => Act;
}

const refresh =
  (options = {}): Scenario['call'] =>
  (team) =>
  (name, call) =>
    team.refreshAt(name, { ...call, ...options });

const reshare = (
  name: string,
  from: Policy,
  to: Policy,
  options: Partial<ReshareOptions> = {},
): Scenario => ({
  name,
  from,
  to,
  call: (team, publicKey) => (self, call) => team.reshareAt(self, { ...call, ...to, publicKey, ...options }),
});

const toNewKey = { recoveryPublicKeys: { phone: recoveryPublicKey(newKey) } };
const noneAtServer = { recoveryPublicKeys: { server: null } };
const imported = { privateKey, publicKey: p256.getPublicKey(privateKey) };

const SCENARIOS: readonly Scenario[] = [
  ...[TWO_OF_TWO, TWO_OF_THREE, THREE_OF_THREE].flatMap((to): Scenario[] => {
    const policy = `${to.threshold} of ${to.parties.length}`;
    return [
      {
        name: `keygen, ${policy}`,
        to,
        call: (team) => (name, call) => team.keygenAt(name, { ...call, ...to }),
      },
      {
        name: `import, ${policy}`,
        to,
        call: (team) => (name, call) => team.importAt(name, { ...call, ...to, ...imported }),
      },
      { name: `refresh, ${policy}`, from: to, to, call: refresh() },
    ];
  }),
  {
    name: 'a new recovery key by refresh, 2 of 2',
    from: TWO_OF_TWO,
    to: TWO_OF_TWO,
    call: refresh(toNewKey),
  },
  reshare('a new recovery key by reshare, 2 of 2', TWO_OF_TWO, TWO_OF_TWO, toNewKey),
  reshare('a new recovery key by reshare, 3 of 3', THREE_OF_THREE, THREE_OF_THREE, toNewKey),
  { ...reshare('replacing the phone', TWO_OF_THREE, TWO_OF_THREE, { lost: ['phone'] }), replaced: 'phone' },
  reshare('growing to 2 of 3', TWO_OF_TWO, TWO_OF_THREE),
  reshare('shrinking to 2 of 2', TWO_OF_THREE, TWO_OF_TWO, { lost: ['laptop'], ...noneAtServer }),
  reshare('raising the threshold', TWO_OF_THREE, THREE_OF_THREE, noneAtServer),
  reshare('lowering the threshold', THREE_OF_THREE, TWO_OF_THREE),
];

/** Gives each party the share in `disks`, and a new party object. */
function restore(team: Team, disks: ReadonlyMap<string, Uint8Array>): void {
  team.disks.clear();
  for (const [name, share] of disks) team.disks.set(name, share);
  for (const name of team.names) team.restart(name);
}

async function resolves(team: Team, names: readonly string[], act: Act): Promise<boolean> {
  const calls = team.each((name, call) => act(name, { ...call, save: team.saveAt(name) }), names);
  return (await Promise.allSettled(calls)).every(({ status }) => status === 'fulfilled');
}

/** Tries each recovery key of the user on the backup that `survivor` keeps. */
async function recover(team: Team, device: string, survivor: string): Promise<void> {
  const storage = { load: () => team.disks.get(device), save: team.saveAt(device) };
  for (const recoveryKey of PAPER[device]!)
    try {
      await recoverShare({ backup: backupOf(team.saved(survivor), device), recoveryKey, ...storage });
    } catch (error) {
      assert.match((error as MpcError).message, /keeps no backup|wrong recovery key|not a holder|is older/);
    }
}

/** Loses `device`, and gets the key back with what `survivor` keeps. Returns the holders afterwards. */
async function survive(
  team: Team,
  scenario: Scenario,
  publicKey: Uint8Array,
  device: string,
  survivor: string,
) {
  const stolen = team.lose(device);
  await recover(team, device, survivor);
  const again = (scenario.from ? scenario.call : refresh())(team, publicKey);
  const isRecovered = team.disks.has(device) && (await resolves(team, scenario.to.parties, again));
  if (!isRecovered) {
    const replacing = reshare('', TWO_OF_THREE, TWO_OF_THREE, { lost: [device] }).call(team, publicKey);
    assert.ok(await resolves(team, DEVICES, replacing), 'the key is lost');
  }
  const { parties, threshold } = isRecovered ? scenario.to : TWO_OF_THREE;
  for (const name of parties)
    assert.ok(isSettled(team.saved(name)) && !fitTogether([stolen, team.saved(name)]));
  const signers = [device, ...parties.filter((name) => name !== device)].slice(0, threshold);
  const whole = exportKey(signers.map((name) => team.saved(name)));
  assert.deepEqual(p256.getPublicKey(whole.privateKey, false), publicKey);
  return signers;
}

function stateOf(share: Uint8Array) {
  using held = readShare(share);
  return { isPending: held.pending, publicKey: Uint8Array.from(held.sharing.publicKey.toUncompressed()) };
}

for (const scenario of SCENARIOS)
  test(`a device is lost at any moment, and the key is not: ${scenario.name}`, async (t) => {
    const before = Secret.live;
    {
      const { from, to, replaced } = scenario;
      using team = new Team(from?.parties.length === 3 ? DEVICES : to.parties);
      team.recoveryPublicKeys
        .set('laptop', recoveryPublicKey(laptopKey))
        .set('phone', recoveryPublicKey(phoneKey));
      if (from)
        assert.ok(
          await resolves(team, from.parties, (name, call) => team.keygenAt(name, { ...call, ...from })),
        );
      const act = scenario.call(team, from ? stateOf(team.saved('server')).publicKey : imported.publicKey);
      if (replaced) team.lose(replaced);
      const first = new Map(team.disks);
      const devices = either(
        ['phone'],
        replaced ? [replaced] : to.parties.filter((name) => name !== 'server'),
      );
      const states = new Set<string>();
      let signed = false;

      async function cutAndLose(limit: number, order: readonly string[]) {
        restore(team, first);
        const cut = await cutAfter(team, limit, order, act);
        const disks = new Map(team.disks);
        // What follows depends only on what is stored.
        const state = team.names
          .map((name) => disks.get(name))
          .map((share) => share && [sharingsIn(share).map(({ epoch }) => epoch), isSettled(share)])
          .join(';');
        if (states.has(state)) return cut;
        states.add(state);
        for (const device of devices) {
          // A device that is only joining the key has no backup of the sharing before.
          const survivors = to.parties.filter(
            (name) => name !== device && disks.has(name) && (from ?? to).parties.includes(name),
          );
          if (!from && survivors.length < to.parties.length - 1) {
            assert.ok(
              [...disks.values()].every((share) => stateOf(share).isPending),
              'an address was shown',
            );
            continue;
          }
          const { publicKey } = stateOf(disks.get('server')!);
          for (const survivor of either([survivors[states.size % survivors.length]!], survivors)) {
            restore(team, disks);
            const signers = await survive(team, scenario, publicKey, device, survivor).catch(
              (cause: unknown) => {
                throw new Error(`${device} from ${survivor}, with ${state}`, { cause });
              },
            );
            if (either(signed, false)) continue;
            assertValid('P-256', publicKey, await team.sign(signers));
            signed = true;
          }
        }
        return cut;
      }

      let cuts = 0;
      for (const order of either([to.parties], [to.parties, to.parties.toReversed()])) {
        const { events, resolved } = await cutAndLose(Number.POSITIVE_INFINITY, order);
        assert.equal(resolved, to.parties.length);
        for (const [limit, event] of events.entries()) {
          if (either(to.parties.length > 2 && event !== 'write', false)) continue;
          await cutAndLose(limit, order);
          cuts += 1;
        }
      }
      assert.ok(signed && states.size > 2 * to.parties.length);
      count(t, 'calls of the library cut off before a device is lost', cuts);
    }
    assert.equal(Secret.live, before);
  });
