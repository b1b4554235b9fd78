/** The Bitcoin network of a key. */
import type { Mutant } from '../mutant.js';

const kept = { test: 'signer/daemon/keys/network', named: 'keeps its network' };
const imported = { test: 'signer/daemon/keys/network', named: 'imported' };

export const mutants: readonly Mutant[] = [
  {
    name: 'a pending key of another network is completed',
    file: 'signer/party/operations/keygen',
    edits: [['sharing.history?.network === network', 'true']],
    test: 'signer/party/operations',
    named: 'key generation: completes a pending key only if operation, signing policy and attributes',
  },
  {
    name: 'a refresh forgets the network',
    file: 'mpc/protocol/refresh',
    edits: [['onNetwork(history?.network)', 'onNetwork(undefined)']],
    ...kept,
  },
  {
    name: 'a resharing forgets the network',
    file: 'mpc/protocol/reshare',
    edits: [['onNetwork(old.history?.network)', 'onNetwork(undefined)']],
    ...kept,
  },
  {
    name: 'the shid leaves out the network',
    file: 'mpc/protocol/key-share',
    edits: [['history.network === undefined', 'true']],
    ...kept,
  },
  {
    name: 'decoders do not get the network',
    file: 'signer/party/signing/messages',
    edits: [['history?.chainCode, history?.network', 'history?.chainCode']],
    test: 'signer/daemon/keys/network',
    named: 'over HTTPS',
  },
  {
    name: 'an unknown network is treated as mainnet',
    file: 'signer/party/request-fields',
    edits: [['if (network !== undefined)', 'if (true)']],
    test: 'signer/daemon/keys/network',
    named: 'over HTTPS',
  },
  {
    name: 'a mainnet key can be imported for a test network',
    file: 'apps/cli/actions/import',
    edits: [['(read === MAIN_NETWORK) === (named === MAIN_NETWORK)', 'true']],
    ...imported,
  },
  {
    name: 'a second import is treated as the first, whatever its network',
    file: 'signer/party/operations/import',
    edits: [['history?.network === asked.network', 'true']],
    ...imported,
  },
  {
    name: 'a resharing or a recovery gives a stored key another network',
    file: 'signer/party/key-network',
    edits: [['network !== networkOfSharing(sharing)', 'false']],
    ...imported,
  },
];
