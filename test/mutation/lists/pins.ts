/** The pins of parties, and parties that dial each other at once. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a pinned key admits any certificate',
    file: 'network/certificate',
    edits: [['publicKey === undefined', 'true']],
    test: 'network/party-signature',
    named: 'a signature by the pinned key',
  },
  {
    name: 'a signature is current although another key is pinned',
    file: 'network/party-signature',
    edits: [['matchesPin(certificate, signer)', 'true']],
    test: 'network/party-signature',
    named: 'a signature by the pinned key',
  },
  {
    name: 'a connection stays open although another key is pinned',
    file: 'network/certificate',
    edits: [['publicKey ?? fingerprint', 'fingerprint']],
    test: 'network/joining',
    named: 'a pinned key admits a renewed certificate',
  },
  {
    name: 'a party can have two pins',
    file: 'config/cluster',
    edits: [['pinnedTwice !== undefined', 'false']],
    test: 'config/cluster',
    named: 'reports missing, mistyped and unsupported values with their field',
  },
  {
    name: 'each start of a daemon brings back the pins of its first bundle',
    file: 'cli/actions/certs',
    edits: [['!wasInstalled(', 'true || !wasInstalled(']],
    test: 'cli/bundles',
    named: 'signs several CSRs together, and each party installs its bundle',
  },
  {
    name: "a bundle's hash does not cover the CA",
    file: 'certificates/bundle',
    edits: [["pin === 'key' ? fingerprintOf(ca) : undefined", 'undefined']],
    test: 'cli/bundles',
    named: 'after a new CA, the new hash admits',
  },
  {
    name: 'a bundle may bring another CA than its hash covers',
    file: 'certificates/bundle',
    edits: [['pinnedCa !== undefined', 'false']],
    test: 'cli/bundles',
    named: 'after a new CA, the new hash admits',
  },
  {
    name: 'a replaced key is pinned from an old certificate',
    file: 'certificates/bundle',
    edits: [['key === undefined', 'true']],
    test: 'cli/certs',
    named: 'sign does not pin a replaced key again',
  },
  {
    name: 'a replaced key is signed from an old CSR',
    file: 'certificates/csr',
    edits: [['if (options.publicKey === undefined)', 'if (false)']],
    test: 'cli/certs',
    named: 'sign does not pin a replaced key again',
  },
  {
    name: 'a replaced key is forgotten when a bundle is installed',
    file: 'certificates/bundle',
    edits: [['(pinned !== undefined && !isReplaced(cluster, pinned))', '(false)']],
    test: 'cli/certs',
    named: 'sign does not pin a replaced key again',
  },
  {
    name: 'a late hello from the earlier name replaces a connection',
    file: 'network/handshake',
    edits: [['=> link.up ||', '=>']],
    test: 'network/joining',
    named: 'a late hello from the earlier name',
    hangs: true,
  },
];
