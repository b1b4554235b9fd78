/** The rounds of all protocols. signer/released-protocol.test.ts checks that none is missing. */
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { settledRound } from '#src/mpc/library/dealings.js';
import { dealingHandshakeRounds } from '#src/mpc/library/handshake.js';
import { importerRound } from '#src/mpc/library/import-proof.js';
import { chooseSharingRounds, recordRound } from '#src/mpc/library/old-sharing.js';
import { chooseSetupRounds } from '#src/mpc/library/setups.js';
import { agreeOnSharingRounds } from '#src/mpc/protocol/agree-on-sharing.js';
import { announceRounds, type BackupScheme, backupRounds } from '#src/mpc/protocol/backup-step.js';
import { dkgRounds } from '#src/mpc/protocol/dkg.js';
import { importRounds } from '#src/mpc/protocol/import.js';
import { pendingRounds } from '#src/mpc/protocol/pending.js';
import { presignRounds } from '#src/mpc/protocol/presign.js';
import { refreshRounds } from '#src/mpc/protocol/refresh.js';
import { reshareRounds } from '#src/mpc/protocol/reshare.js';
import { type AnyRound, confirmRound } from '#src/mpc/protocol/session/run.js';
import { confirmedSetupRounds } from '#src/mpc/protocol/setup.js';
import { signRounds } from '#src/mpc/protocol/sign.js';
import { schnorrRounds } from '#src/mpc/protocol/sign-schnorr.js';
import { round as batchRound } from '#src/signer/party/batch-operations/one-shot.js';
import { round as freezesRound } from '#src/signer/party/freezes/carry.js';
import { numberRound, storedRound } from '#src/signer/party/operations/attributes.js';
import { testMultiplication } from './protocols.js';

const curve = curveByName('P-256');
const parties = ['alice', 'bob', 'charlie'];
const policy = parsePolicy({ threshold: 2, of: parties }, parties);

const withBackups = { policy: allOf(parties), backups: {} as BackupScheme };

/** Every round of every protocol, for one curve and policy. */
export const rounds: readonly AnyRound[] = [
  confirmRound('agree', 'confirm'),
  numberRound,
  storedRound,
  freezesRound,
  batchRound,
  ...agreeOnSharingRounds(curve),
  ...pendingRounds(curve),
  ...dkgRounds({ curve, policy }),
  ...announceRounds(withBackups),
  ...backupRounds(withBackups),
  ...importRounds({ curve, policy, importer: 'alice', publicKey: curve.G, chainCode: null }),
  ...(['paillier', 'ot'] as const).flatMap((name) => {
    const multiplication = testMultiplication(curve, 0, name);
    return [
      ...confirmedSetupRounds(multiplication),
      ...refreshRounds({ curve, policy } as Parameters<typeof refreshRounds>[0], multiplication),
      ...Object.values(presignRounds(multiplication, 1)),
    ];
  }),
  ...reshareRounds({ old: { curve }, policy } as Parameters<typeof reshareRounds>[0]),
  ...signRounds(curve, 1),
  ...schnorrRounds(curveByName('Ed25519'), 1),
  ...schnorrRounds(curveByName('BIP-340'), 1),
  ...dealingHandshakeRounds(curve),
  ...chooseSharingRounds,
  recordRound,
  ...chooseSetupRounds,
  importerRound(curve),
  settledRound,
];
