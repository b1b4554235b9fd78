/** Asks a person to look once more at what is decided, and then for the passkey. */
import { element, type Part } from './elements.js';

export interface Question {
  readonly title: string;
  /** What is decided on. */
  readonly content: Part;
  /** The words on the button. */
  readonly verb: string;
  /** Throws what is told to the person, who may try again. */
  readonly act: () => Promise<void>;
}

/** Returns when the action is done, or the person has cancelled it. */
export async function confirm({ title, content, verb, act }: Question): Promise<void> {
  const fault = element('p', { role: 'alert', class: 'warning' });
  const yes = element('button', { class: 'first' }, verb);
  const no = element('button', {}, 'Cancel');
  const dialog = element(
    'dialog',
    { 'aria-labelledby': 'question' },
    // The focus begins above the content, not at the buttons below it.
    element('h2', { id: 'question', tabindex: '-1', autofocus: '' }, title),
    content,
    fault,
    element('div', { class: 'buttons' }, yes, no),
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
      fault.textContent = whatIsWrong(error);
    } finally {
      yes.disabled = false;
    }
  });
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener('close', resolve, { once: true }));
  dialog.remove();
}

/** The words of browsers about passkeys are for programmers. */
export const whatIsWrong = (error: unknown): string =>
  error instanceof DOMException
    ? error.name === 'InvalidStateError'
      ? 'this device has a passkey of that person already'
      : 'the passkey was not used: try again'
    : error instanceof Error
      ? error.message
      : String(error);
