/** Asks a person to look once more at what is decided, and then for the passkey. */
import { Refusal } from './client.js';
import { element, type Part } from './elements.js';
import { capital } from './words.js';

export interface Question {
  readonly title: string;
  /** What is decided on. */
  readonly content: Part;
  /** The words on the button. */
  readonly verb: string;
  /** Whether the action stops or takes away something. */
  readonly isDanger?: boolean;
  /** Throws what is told to the person, who may try again. */
  readonly act: () => Promise<void>;
}

/** Returns when the action is done, or the person has cancelled it. */
export async function confirm({ title, content, verb, isDanger, act }: Question): Promise<void> {
  const fault = element('p', { role: 'alert', class: 'warning' });
  const yes = element('button', { class: isDanger ? 'first danger' : 'first' }, verb);
  const no = element('button', {}, 'Cancel');
  // One dialogue may stand above another.
  const id = `question-${document.querySelectorAll('dialog').length}`;
  const dialog = element(
    'dialog',
    { 'aria-labelledby': id },
    // The focus begins above the content, not at the buttons below it.
    element('h2', { id, tabindex: '-1', autofocus: '' }, title),
    content,
    element('div', { class: 'answers' }, fault, element('div', { class: 'buttons' }, yes, no)),
  );
  document.body.append(dialog);
  no.addEventListener('click', () => dialog.close());
  yes.addEventListener('click', async () => {
    yes.disabled = true;
    fault.textContent = '';
    try {
      await act();
      dialog.close();
    } catch (error) {
      fault.textContent = told(error);
    } finally {
      yes.disabled = false;
    }
  });
  dialog.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    yes.click();
  });
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener('close', resolve, { once: true }));
  dialog.remove();
}

/** What is wrong and what to do, as sentences. */
export const told = (error: unknown): string =>
  `${capital(whatIsWrong(error))}.${error instanceof Refusal && error.hint ? ` ${capital(error.hint)}` : ''}`;

/** The words of browsers about passkeys are for programmers. */
export const whatIsWrong = (error: unknown): string =>
  error instanceof DOMException
    ? error.name === 'InvalidStateError'
      ? 'this device already has a passkey for that approver'
      : error.name === 'SecurityError'
        ? 'the browser does not allow this cluster’s passkeys at this URL: tell an operator'
        : 'the passkey was not used: try again'
    : error instanceof Error
      ? error.message
      : String(error);
