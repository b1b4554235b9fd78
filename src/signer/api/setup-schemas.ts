/**
 * The schemas of the commands that `approvals setup` uses to distribute the first approval policy to all
 * parties, and of those that go with a change of the settings. They are part of the table in `schemas.ts`.
 */
import { z } from 'zod';
import { MAX_POLICY_BYTES } from '../../policy/size.js';

const party = z.string();

/** A node of the settings. It has either the number of its latest `block`, or a `problem`. */
export const nodeHealth = z.strictObject({
  number: z.int(),
  chain: z.int(),
  /** The URL without the parts that may be secret. */
  url: z.string(),
  /** Whether the next call for the chain goes to this node. */
  inUse: z.boolean(),
  block: z.int().optional(),
  problem: z.string().optional(),
});
export type NodeHealth = z.output<typeof nodeHealth>;

export const SETUP_COMMANDS = {
  /**
   * Offers the text of a first approval policy to the operators of all peers. Without `text`, withdraws the
   * offer.
   */
  'offer-approvals': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({
      text: z.string().max(MAX_POLICY_BYTES).optional(),
    }),
    result: z.strictObject({ event: z.literal('approvals-offered'), party }),
  },
  /**
   * Returns the policy that a peer offers, and the origin of the peer's console. Both are unverified claims
   * of that peer.
   */
  'offered-approvals': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ peer: party }),
    result: z.strictObject({
      event: z.literal('approvals-offer'),
      party,
      text: z.string().optional(),
      console: z.string().optional(),
    }),
  },
  /** Makes the daemon read its files again, like SIGHUP. Fails if the files are invalid. */
  reload: {
    route: 'socket',
    waitsFor: 'configuration backup',
    params: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('files-read'),
      party,
      warnings: z.array(z.string()).optional(),
    }),
  },
  /** Says which change of the daemon's files needs a restart, if any. Fails if the files are invalid. */
  'restart-needed': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({}),
    result: z.strictObject({ event: z.literal('restart-needed'), party, reason: z.string().optional() }),
  },
  /**
   * Returns the chains for which each connected peer has a node, and whether one recovery key opens both its
   * backups and this party's. These are unverified claims.
   */
  'peer-choices': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('peer-choices'),
      party,
      peers: z.array(
        z.strictObject({ peer: party, chains: z.array(z.int()), sharesRecoveryKey: z.boolean() }),
      ),
      /** Whether this party has recovered newer backups than its settings, to another recovery key. */
      hasOldRecoveryKey: z.boolean(),
    }),
  },
  /** Returns the ids of this party's keys whose holders are no quorum without the parties `lost`. */
  'keys-without-quorum': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ lost: z.array(party) }),
    result: z.strictObject({ event: z.literal('keys-without-quorum'), party, keys: z.array(z.string()) }),
  },
  /** Checks the Ethereum nodes that the daemon uses. */
  nodes: {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({}),
    result: z.strictObject({ event: z.literal('nodes'), party, nodes: z.array(nodeHealth) }),
  },
} as const;
