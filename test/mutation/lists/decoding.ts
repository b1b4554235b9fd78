/** How hooks, clients and `audit verify` treat high-risk messages, inner calls and derivation paths. */
import type { Mutant } from '../mutant.js';

const ofPrograms = { file: 'daemon/approvals/approval', test: 'daemon/approvals/approval' };
const ofClients = { test: 'service/client-paths' };
const ofVerify = {
  file: 'approvals/audit/recorded-conditions',
  test: 'approvals/rewritten-logs',
  named: 'each inner call must match one of the recorded rules, and each rule needs its approvals',
};

export const mutants: readonly Mutant[] = [
  {
    name: 'hooks approve high-risk messages',
    ...ofPrograms,
    edits: [['unlistedFlags.length === 0', 'true']],
    named: 'a hook and "auto" can approve a high-risk message only if approveAlso lists all its risk',
  },
  {
    name: 'every hook gets all decoded fields',
    ...ofPrograms,
    edits: [['knowsRiskFlags ?', 'true ?']],
    named: 'a hook gets only the basic decoded fields unless approveAlso lists a risk flag',
  },
  {
    name: 'a client can sign at any path',
    ...ofClients,
    file: 'service/operations/handle-request',
    edits: [['requester.checkRead?.(request.messages);', '']],
    named: 'a client can sign only at its allowed paths, also in a durable request',
  },
  {
    name: 'a client can send change to any path',
    ...ofClients,
    file: 'service/clients/paths',
    edits: [['const path of change', 'const path of []']],
    named: "every input and change output of a PSBT must be at one of the client's paths",
  },
  {
    name: 'a client can announce a message at any path',
    ...ofClients,
    file: 'service/clients/session',
    edits: [['checkPaths(this.client, [read]);', '']],
    named: "every input and change output of a PSBT must be at one of the client's paths",
  },
  {
    name: 'a client gets every extended public key',
    ...ofClients,
    file: 'service/clients/paths',
    edits: [['allowsAllBelow(client, steps)', 'allowsPath(client, steps)']],
    named: 'its own public keys',
  },
  {
    name: 'a client can approve at any path',
    ...ofClients,
    file: 'service/clients/permissions',
    edits: [['checkPaths(client, valid.messages);', '']],
    named: 'approves only',
  },
  {
    name: 'a client can approve high-risk messages',
    ...ofClients,
    file: 'service/clients/permissions',
    edits: [['why !== undefined', 'false']],
    named: 'approves only',
  },
  {
    name: 'audit verify lets every rule match every call',
    ...ofVerify,
    edits: [['refusals(rule, [part]).length === 0', 'true']],
  },
  {
    name: 'audit verify lets a rule without allow cover part of a request',
    ...ofVerify,
    edits: [['allow === undefined', 'false']],
  },
  {
    name: 'audit verify evaluates arguments that were too large to record',
    ...ofVerify,
    edits: [["&& field !== 'arguments'", '']],
  },
  {
    name: 'audit verify evaluates nothing if only the arguments were too large to record',
    ...ofVerify,
    edits: [['read.onlyArguments === true', 'false']],
  },
];
