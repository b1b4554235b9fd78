/** Runs the steps in their order. This module is loaded only if something may need to be converted. */

import { savedText } from '../../core/saved-text.js';
import { parseAcceptedPolicy } from '../../policy/parse.js';
import { APPROVALS_FILE, type ApprovalPolicy } from '../../policy/policy.js';
import { MAX_SAVED_POLICY_BYTES } from '../../policy/size.js';
import type { PartyIdentity } from '../network/party-signature.js';
import { AuditLog } from '../storage/audit/log.js';
import { folderOnDisk, type SecretFolder } from '../storage/files/folder.js';
import { writeFolderVersion } from '../storage/files/folder-version.js';
import type { Journal } from '../storage/journal/journal.js';
import type { Keystore } from '../storage/keystore/keystore.js';
import type { JournalContext } from './context.js';
import { convertClients } from './files/clients.js';
import { convertPeople } from './files/people.js';
import { convertPolicyChanges } from './files/policy-changes.js';
import { convertSpending } from './files/spending.js';
import { JOURNAL_STEPS } from './journal/steps.js';
import { convertKeyStore } from './key-store-steps.js';

function policyIn(folder: SecretFolder): ApprovalPolicy | undefined {
  const bytes = folder.read(APPROVALS_FILE, MAX_SAVED_POLICY_BYTES, 'see docs/approvals/approvers.md');
  return bytes && parseAcceptedPolicy(savedText(bytes), APPROVALS_FILE);
}

function approvalModeIn({ folder, party }: Keystore): string | undefined {
  using audit = AuditLog.open(folder, party);
  return audit.approvalMode;
}

function once<T>(read: () => T): () => T {
  let result: { readonly value: T } | undefined;
  return () => {
    result ??= { value: read() };
    return result.value;
  };
}

export function convertJournal(store: Keystore, journal: Journal): void {
  if (!journal.isOutdated) return;
  const folder = folderOnDisk(store.folder);
  const context: JournalContext = {
    store,
    folder,
    journal,
    policy: once(() => policyIn(folder)),
    approvalMode: once(() => approvalModeIn(store)),
  };
  journal.upgrade(() => {
    for (const step of JOURNAL_STEPS) step(context);
  });
}

export function convertFolder(store: Keystore, journal: Journal, sign: PartyIdentity['sign']): void {
  const folder = folderOnDisk(store.folder);
  convertKeyStore(store);
  convertJournal(store, journal);
  convertPeople(folder, journal, store.party, sign);
  convertClients(store);
  convertSpending(folder);
  convertPolicyChanges(folder);
  writeFolderVersion(folder);
}
