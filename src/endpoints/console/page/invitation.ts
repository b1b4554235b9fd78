/**
 * The invitation page. It guides an approver through creating a passkey at one console and confirming it at
 * another.
 */
import type { Challenge } from '../challenge.js';
import type { InvitationView } from '../invitations.js';
import { ask, ResponseError } from './client.js';
import { address, button, buttons, card, notice } from './components.js';
import { errorText } from './dialogue.js';
import { type DomContent, element, update } from './elements.js';
import { brand } from './frame.js';
import { createPasskey, sign } from './passkeys.js';
import { LAST_NAME } from './sign-in.js';

const POLL_MILLIS = 1_000;

const step = (title: string, text: string): DomContent => [element('h2', {}, title), element('p', {}, text)];
const signInLink = (): DomContent => buttons(element('a', { class: 'button', href: '/' }, 'Sign in'));

function unused({ party, enrolments }: InvitationView): DomContent {
  const created = enrolments.filter(({ seenAt }) => !seenAt.includes(party));
  if (created.length === 0)
    return [
      step(
        'Step 1 of 2: create your passkey',
        'You will approve requests with it, so use a device that only you can unlock. It will ask you twice.',
      ),
      buttons(button('Create passkey', 'enrol', '', { class: 'first' })),
    ];
  return [
    step(
      'Step 2 of 2: confirm your passkey',
      `Use your new passkey once more, so that ${party} also knows that it is yours.`,
    ),
    buttons(
      created.map(({ fingerprint }) =>
        button(
          `Confirm passkey${created.length > 1 ? ` ${fingerprint.slice(0, 4)}` : ''}`,
          'enrol',
          fingerprint,
          { class: 'first' },
        ),
      ),
      button('I have no new passkey: create one', 'enrol', '', { class: 'plain' }),
    ),
  ];
}

function steps(view: InvitationView): DomContent {
  const { used, enrolments, otherParties, isActive } = view;
  if (used === undefined) return unused(view);
  // Show the passkey's fingerprint (`used`) only in the browser that enrolled it. Otherwise a thief could use
  // the invitation first. The approver would then read the thief's fingerprint to the operators, and they
  // would add the thief's passkey.
  if (localStorage.getItem(used) === null)
    return notice(
      'caution',
      'This invitation was used in another browser. If that was not you, tell an operator now.',
    );
  if (isActive)
    return [step('Your passkey is ready', 'It works at the consoles of all parties.'), signInLink()];
  return [
    enrolments.some(({ fingerprint, seenAt }) => fingerprint === used && seenAt.length > 1)
      ? step(
          'Your passkey is confirmed',
          'Read this fingerprint to the operators. You can sign in once they have added your passkey.',
        )
      : step(
          'Next: open your second invitation',
          `Your passkey is created. The operator of ${otherParties.join(' or ')} sends you the link for step 2. Open it on this device.`,
        ),
    notice('plain', 'Your fingerprint', element('br'), address(used)),
  ];
}

/**
 * Renders the invitation into `root`, and keeps it up to date until the passkey is in the policy or the
 * invitation expires.
 */
export async function showInvitation(root: HTMLElement, secret: string): Promise<void> {
  let view: InvitationView | undefined;
  let problem = '';
  let isBusy = false;
  const draw = (): void => {
    const content = card(
      element('h1', {}, view ? `Welcome, ${view.person}` : 'Invitation'),
      view && steps(view),
      element('p', { id: 'fault', role: 'alert', class: 'warning' }, problem || undefined),
      view ? undefined : signInLink(),
    );
    update(
      root,
      element('div', {}, element('main', { class: 'gate' }, brand(view?.party ?? 'Console'), content)),
    );
  };
  /**
   * The passkey that was just created. Enrolling takes two prompts: one creates the passkey, and one signs
   * with it. If the second prompt fails, a retry reuses this passkey, so that the device does not fill up
   * with unused passkeys.
   */
  let created: InvitationView['passkeys'][number] | undefined;
  const enrol = async (
    { person, rpId, passkeys, enrolments }: InvitationView,
    chosen: string,
  ): Promise<void> => {
    const known = enrolments.find(({ fingerprint }) => fingerprint === chosen)?.passkey;
    if (known === undefined) created ??= await createPasskey(person, rpId, passkeys);
    const passkey = known ?? created!;
    const proof = await sign(
      await ask<Challenge>('/invitation', { secret, passkey }),
      new Map([[passkey.id, person]]),
    );
    view = await ask<InvitationView>('/invitation', { secret, passkey, proof });
    localStorage.setItem(view.used!, person);
    localStorage.setItem(LAST_NAME, person);
  };
  root.addEventListener('click', async ({ target }) => {
    const pressed = (target as Element).closest('button');
    if (pressed === null || view === undefined || isBusy) return;
    isBusy = true;
    problem = await enrol(view, pressed.value).then(() => '', errorText);
    isBusy = false;
    draw();
  });
  document.title = 'Invitation – ecdsa-mpc';
  while (!view?.isActive) {
    try {
      view = await ask<InvitationView>('/invitation', { secret });
      if (!isBusy) draw();
    } catch (error) {
      if (error instanceof ResponseError) {
        [view, problem] = [undefined, errorText(error)];
        return draw();
      }
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MILLIS));
  }
}
