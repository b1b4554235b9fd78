import { withSession } from '#src/mpc/protocol/session/session.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import type { SessionContext } from '#src/signer/party/session.js';
import type { TestParty } from '../protocol/memory-network.js';
import { testMultiplication } from '../protocol/protocols.js';
import type { Presigners } from './presigning.js';

/** Returns the session context that a party needs for operations on the presigners' key. */
export const sessionOf = ({ curve, states, by }: Presigners, party: TestParty): SessionContext => ({
  cluster: { security: 112 } as ClusterConfig,
  authority: '',
  curve,
  policy: states.get(party.self)!.share.sharing.policy,
  multiplication: testMultiplication(curve, 0, by),
  withSession: (options, body) => withSession(party.router, options, body),
  compute: party.compute,
  random: party.random,
  signal: new AbortController().signal,
  progress: () => {},
});
