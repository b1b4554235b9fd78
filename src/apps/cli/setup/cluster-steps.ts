/** The steps of `setup` that need the daemon, and the other parties. */
import { MpcError } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { fingerprintsIn } from '../../../policy/authoring/adoption.js';
import { DEFAULT_APPROVALS } from '../../../policy/authoring/draft.js';
import { applyEdits } from '../../../policy/authoring/edit-list.js';
import { readApprovalPolicy } from '../../../policy/authoring/flaws.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import { approverName } from '../../../policy/fields.js';
import { parseAcceptedPolicy } from '../../../policy/parse.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { readPolicyText } from '../../../signer/approvals/policy-text.js';
import { loadIdentity } from '../../../signer/certificates/identity.js';
import { exists, PUBLIC, putInPlace } from '../../../signer/storage/files/files.js';
import { defaultDraftPath, newDraft } from '../actions/approvals-drafts.js';
import { setup as setUpApprovals } from '../actions/approvals-setup.js';
import { keygen } from '../actions/keygen.js';
import { warn } from '../backup-warnings.js';
import { editSettings } from '../settings-file.js';
import { printFolded, printLine } from '../ui.js';
import { awaitedBackups, hasOwnPolicy, policyProblem } from './checklist.js';
import { applyFiles } from './daemon.js';
import { type Dialog, GO_ON, wrongAnswer } from './dialog.js';
import { chooseConsole } from './listeners.js';
import type { Machine } from './machine.js';
import { wordsIn } from './parties.js';

export async function enrolApprovers(machine: Machine, dialog: Dialog): Promise<void> {
  const { options, context } = machine;
  if (await hasOwnPolicy(machine)) return void (await dialog.waitOrAsk(() => policyProblem(machine), GO_ON));
  const offers = await offersOfPeers(machine);
  const offer = offers.find(({ people }) => people.size > 0);
  if (offer !== undefined) {
    await matchConsole(machine, dialog, offer);
    return await setUpApprovals([], options, context);
  }
  if (offers.some(({ rules }) => rules.length > 0))
    throw wrongAnswer(
      'the approval policy of the other parties has no approvers, so it cannot be taken from them',
      'save `ecdsa-mpc approvals show` of another party to a file, and run here: ecdsa-mpc approvals install FILE',
    );
  dialog.explain(
    'One operator names the approvers, such as: ann bea cleo. The other operators press Enter. ' +
      'If the operators are to approve on the command line instead, all of them type none.',
  );
  const names = await dialog.ask('Names of the approvers', (answer) =>
    answer === 'none' ? undefined : approvers(answer),
  );
  if (names === undefined) {
    editSettings(machine.settingsFile, (text) => setAt(text, ['approval'], 'manual'));
    await machine.ask('reload', {});
    return dialog.explain('Requests now wait for `ecdsa-mpc approve` at each party.');
  }
  if (names.length > 0) await listPayees(machine, dialog);
  dialog.explain(
    'Send each approver their link directly. They create a passkey at one console, and confirm it at a second one.',
  );
  await setUpApprovals(names, options, context);
}

/** Passkeys work only at the address that the policy names, so `approvals setup` refuses any other. */
async function matchConsole(machine: Machine, dialog: Dialog, { consoles }: ApprovalPolicy): Promise<void> {
  const expected = consoles.get(machine.self);
  if (expected === undefined || expected === machine.settings().console?.origin) return;
  printFolded(`The approval policy of the other parties expects this console at ${expected}.`);
  await chooseConsole(machine, dialog, expected);
  await applyFiles(machine, dialog);
}

/** These are unverified claims. They only decide which question is asked. */
async function offersOfPeers(machine: Machine): Promise<ApprovalPolicy[]> {
  const offers: ApprovalPolicy[] = [];
  for (const { peer } of (await machine.ask('approval-policy', {})).peers) {
    const { text } = await machine.ask('offered-approvals', { peer });
    try {
      if (text !== undefined) offers.push(readApprovalPolicy(text, `the approval policy of ${peer}`));
    } catch (error) {
      if (!(error instanceof MpcError)) throw error;
      warn(error.message);
    }
  }
  return offers;
}

function approvers(answer: string): string[] {
  const names = wordsIn(answer);
  const wrong = names.find((name) => !approverName.safeParse(name).success);
  if (wrong !== undefined)
    throw wrongAnswer(
      `${quoted(wrong)} is not a valid approver name`,
      'use up to 40 lower-case letters, digits and hyphens, a letter first',
    );
  if (names.length > 0 && names.length < DEFAULT_APPROVALS)
    throw wrongAnswer(`the rules need ${DEFAULT_APPROVALS} approvers`, 'name all of them, and a spare one');
  return names;
}

/** Writes the payees into the draft that `approvals setup` takes. */
async function listPayees(machine: Machine, dialog: Dialog): Promise<void> {
  const file = defaultDraftPath(machine.options);
  const text = exists(file)
    ? readPolicyText(file)
    : newDraft(machine.options, await machine.ask('approval-policy', {}));
  let draft = parseAcceptedPolicy(text, file);
  dialog.explain(
    'The rules allow payments only to listed payees. List the first ones now, or later in the console.',
  );
  for (const [address, { name }] of draft.names) printFolded(`  Listed: ${name}, ${address}`);
  const add = async (address: string): Promise<boolean> => {
    if (address === '') return false;
    const added = (name?: string): ApprovalPolicy =>
      applyEdits(draft, [{ edit: 'add-payee', address, name }], new Date());
    // A wrong address is refused before its name is asked for.
    added();
    draft = await dialog.ask('Name of this payee', (name) => added(name || undefined));
    putInPlace(file, draft.text, PUBLIC);
    return true;
  };
  while (await dialog.ask('Address of a payee, or Enter to go on', add));
}

/** The operator of a new machine is asked to compare these before it takes the approval policy. */
export function showPolicyHash(machine: Machine, dialog: Dialog): void {
  const policy = machine.policy();
  if (policy === undefined || policy.people.size === 0) return;
  dialog.explain(
    'The operator of a new machine compares the passkeys and the hash of the approval policy with you:',
  );
  for (const [fingerprint, person] of fingerprintsIn(policy)) printLine(`  ${fingerprint} ${person}`);
  printLine(`  Approval policy: ${policy.hash}`);
}

/** The request for a resharing names each party that gets a share in this form. */
export function showCertificate(machine: Machine, dialog: Dialog): void {
  const { self } = machine;
  dialog.explain(
    `Whoever approves new shares for ${self} compares this fingerprint of its certificate with you:`,
  );
  printLine(`  ${self} SHA256:${loadIdentity(machine.cluster(), self).fingerprint}`);
}

export async function awaitKey(machine: Machine, dialog: Dialog): Promise<void> {
  const { options, context } = machine;
  const awaited = machine.awaiting(({ keys }) =>
    keys.some(({ share }) => share !== 'pending')
      ? undefined
      : 'a key, which one operator creates or reshares',
  );
  showCertificate(machine, dialog);
  dialog.explain(
    'In a new cluster, one operator creates the first key, which signs texts and Ethereum transactions. ' +
      'The others wait, and so does a party that joins later. ' +
      'For other kinds of keys, type skip, and use `ecdsa-mpc keygen`.',
  );
  let name: string | undefined;
  while (name === undefined || name === '') {
    name = await dialog.waitOrAsk(awaited, 'To create it here, type its name, such as treasury: ');
    if (name === undefined || name === 'skip') return;
  }
  await dialog.waitOrAsk(() => awaitedConfirmations(machine), GO_ON);
  await keygen({ ...options, name, curve: 'secp256k1', kinds: ['text', 'ethereum'] }, context);
}

/** A peer refuses every request until its operator has confirmed the first approval policy. */
async function awaitedConfirmations(machine: Machine): Promise<string | undefined> {
  const { hash, peers } = await machine.ask('approval-policy', {});
  const late = peers.filter((each) => each.hash !== hash).map(({ peer }) => peer);
  return late.length === 0 ? undefined : `${late.join(', ')} to confirm the approval policy`;
}

export async function awaitBackups(machine: Machine, dialog: Dialog): Promise<void> {
  if ((await machine.status())?.keys.length === 0) return printLine('There is no key to back up.');
  await dialog.waitOrAsk(machine.awaiting(awaitedBackups), GO_ON);
}
