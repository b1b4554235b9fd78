/** The schemas of `certs lock`, and of what `status` says about the parties' TLS keys. */
import { z } from 'zod';

const party = z.string();

const lock = z.strictObject({
  peer: party,
  /** The SHA-256 of the locked key. Missing if it was unknown, so that all keys of `peer` are locked. */
  publicKey: z.string().optional(),
  since: z.iso.datetime(),
});

/** Each field is missing if it has nothing to say. They are never sent to clients. */
export const peerKeysStatus = {
  /** `isPresent` is false if the party has got another key since, or has left the cluster. */
  locks: z.array(lock.extend({ isPresent: z.boolean() })).optional(),
  /** The names under which two machines have run in the last two minutes, as the parties `seenBy` report. */
  twoMachines: z.array(z.strictObject({ party, seenBy: z.array(party), message: z.string() })).optional(),
  /** The path of the CA's private key, while that is on this machine. */
  caKey: z.string().optional(),
};

export const PEER_KEY_COMMANDS = {
  /** Refuses the present TLS key of a peer, at this party only. With `on: false`, lifts all its locks. */
  'lock-key': {
    route: 'emergency',
    waitsFor: 'nothing',
    params: z.strictObject({ peer: z.string().max(80), on: z.boolean() }),
    result: z.strictObject({
      event: z.literal('key-lock'),
      party,
      peer: party,
      locked: z.boolean(),
      /** The lock that was set, or the locks that were lifted. */
      locks: z.array(lock),
      /** False if the cluster file has no pin for the peer, so that its other certified keys are accepted. */
      pinned: z.boolean(),
      /** The parties at which the command must be repeated. */
      others: z.array(party),
    }),
  },
} as const;
