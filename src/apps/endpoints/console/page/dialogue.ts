/**
 * The confirmation dialog. It shows the details of an action, and runs the action when the user confirms.
 * Most actions then prompt for a passkey.
 */
import { ResponseError } from './client.js';
import { type DomContent, element } from './elements.js';
import { capital } from './words.js';

export interface ConfirmationOptions {
  readonly title: string;
  readonly content: DomContent;
  /** The label of the confirmation button. */
  readonly verb: string;
  /** The label of the button that closes the dialog. Default: Cancel. */
  readonly dismissal?: string;
  /** Whether the action is destructive, that is, it stops or removes something. */
  readonly isDanger?: boolean;
  /**
   * Performs the action. If it throws, the dialog shows the error and stays open for another attempt. It also
   * stays open if the result is `stay`.
   */
  readonly act: () => Promise<'stay' | undefined> | Promise<void>;
}

/** Shows the dialog. Resolves when the action has succeeded or the user has cancelled it. */
export async function confirm(options: ConfirmationOptions): Promise<void> {
  const { title, content, verb, dismissal = 'Cancel', isDanger, act } = options;
  const problem = element('p', { role: 'alert', class: 'warning' });
  const yes = element('button', { class: isDanger ? 'first danger' : 'first' }, verb);
  const no = element('button', {}, dismissal);
  // Dialogs can be stacked, so each needs its own id.
  const id = `question-${document.querySelectorAll('dialog').length}`;
  const dialog = element(
    'dialog',
    { 'aria-labelledby': id },
    // Put the initial focus on the title, so that the user starts above the content and not at the buttons
    // below it.
    element('h2', { id, tabindex: '-1', autofocus: '' }, title),
    content,
    element('div', { class: 'answers' }, problem, element('div', { class: 'buttons' }, yes, no)),
  );
  document.body.append(dialog);
  no.addEventListener('click', () => dialog.close());
  yes.addEventListener('click', async () => {
    yes.disabled = true;
    problem.textContent = '';
    try {
      if ((await act()) !== 'stay') dialog.close();
    } catch (error) {
      problem.textContent = errorText(error);
    } finally {
      yes.disabled = false;
    }
  });
  dialog.addEventListener('keydown', (event) => {
    const { key, target } = event;
    if (key !== 'Enter' || !(target instanceof HTMLInputElement) || ['search', 'file'].includes(target.type))
      return;
    event.preventDefault();
    yes.click();
  });
  dialog.showModal();
  await new Promise((resolve) => dialog.addEventListener('close', resolve, { once: true }));
  dialog.remove();
}

/** Formats an error and its hint as sentences for the user. */
export const errorText = (error: unknown): string =>
  `${capital(whatIsWrong(error))}.${error instanceof ResponseError && error.hint ? ` ${capital(error.hint)}` : ''}`;

export const whatIsWrong = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);
