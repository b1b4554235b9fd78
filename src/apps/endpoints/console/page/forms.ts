/** The fields of the forms that change the approval policy, and the dialog that shows such a form. */
import { field, PLAIN } from './components.js';
import { confirm } from './dialogue.js';
import { type DomContent, element } from './elements.js';

export class FormValues extends FormData {
  text(name: string): string {
    return String(this.get(name) ?? '').trim();
  }

  /** Returns the address without whitespace, because users may paste an address that is split into groups. */
  address(): string {
    return this.text('address').replaceAll(/\s/g, '');
  }

  /** Refuses separators, because `5,000` is five thousand in one country and five in another. */
  amount(name: string): string | undefined {
    const text = this.text(name);
    if (/^((0|[1-9]\d*)(\.\d+)?)?$/.test(text)) return text || undefined;
    throw new Error(`“${text}” is not an amount: write it like 5000 or 0.05, without separators or a unit`);
  }

  all(name: string): string[] {
    return this.getAll(name).map(String);
  }

  /** Returns the lines that are not empty, or undefined if there is none. */
  lines(name: string): string[] | undefined {
    const text = this.text(name);
    return text === '' ? undefined : text.split('\n').flatMap((line) => line.trim() || []);
  }
}

type Attributes = Readonly<Record<string, string | undefined>>;

export const OPTIONAL: Attributes = { required: undefined };

export const input = (label: string, name: string, attributes: Attributes = {}): HTMLElement =>
  field(label, element('input', { name, required: '', maxlength: '200', ...PLAIN, ...attributes }));

export const amountInput = (label: string, name: string, attributes: Attributes = {}): HTMLElement =>
  input(label, name, { inputmode: 'decimal', ...attributes });

export const select = (
  label: string,
  name: string,
  options: readonly (readonly [value: string, text: string])[],
  attributes: Attributes = {},
): HTMLElement =>
  field(
    label,
    element(
      'select',
      { name, required: '', ...attributes },
      options.map(([value, text]) => element('option', { value }, text)),
    ),
  );

export const checkbox = (label: string, name: string): HTMLElement =>
  element('label', { class: 'choice' }, element('input', { type: 'checkbox', name }), label);

export const choices = (legend: string, name: string, values: readonly string[]): DomContent =>
  values.length === 0
    ? undefined
    : element(
        'fieldset',
        { class: 'choices' },
        element('legend', {}, legend),
        values.map((value) =>
          element('label', {}, element('input', { type: 'checkbox', name, value }), value),
        ),
      );

export const help = (...parts: readonly DomContent[]): HTMLElement =>
  element('p', { class: 'quiet small' }, parts);

/**
 * Shows a form until `submit` accepts its values. Resolves to the result of `submit`, or to undefined if the
 * user cancels.
 */
export async function askFor<T>(
  { title, fields, verb }: { readonly title: string; readonly fields: DomContent; readonly verb: string },
  submit: (values: FormValues) => Promise<T>,
): Promise<T | undefined> {
  const form = element('form', {}, fields);
  let result: T | undefined;
  await confirm({
    title,
    content: form,
    verb,
    async act() {
      if (!form.reportValidity()) throw new Error('a field is empty or invalid');
      result = await submit(new FormValues(form));
    },
  });
  return result;
}
