/** The forms that add and change a budget. The form for a payee's cap has some of the same fields. */
import type { OneEdit } from '../../../../signer/service/approvers/proposals.js';
import type { AssetChoice, BudgetView, PolicyView } from '../sections/policy-view.js';
import { field, PLAIN } from './components.js';
import { type DomContent, element } from './elements.js';
import { amountInput, choices, type FormValues, help, input, OPTIONAL, select } from './forms.js';
import type { PageContext } from './page.js';
import { fillIn } from './proposals.js';

type NewBudget = Extract<OneEdit, { edit: 'add-budget' }>;
type Limits = Pick<NewBudget, 'perDay' | 'perMonth' | 'monthZone'>;

export function assetFields(assets: readonly AssetChoice[]): DomContent {
  const symbols = [...new Set(assets.map(({ symbol }) => symbol))];
  const networks = new Map(
    assets.flatMap(({ chain, chainName }) => (chain ? [[`${chain}`, chainName]] : [])),
  );
  return [
    choices('Assets, added at face value', 'symbols', symbols),
    symbols.length === assets.length
      ? undefined
      : select('Network', 'network', [['', 'All networks'], ...networks], OPTIONAL),
  ];
}

export function assetsIn(
  values: FormValues,
  assets: readonly AssetChoice[],
): Pick<NewBudget, 'symbols' | 'chains'> {
  const symbols = values.all('symbols');
  const network = values.text('network');
  if (symbols.length === 0) throw new Error('choose at least one asset');
  const chains = assets.flatMap(({ symbol, chain }) =>
    chain !== undefined && (network === '' ? symbols.includes(symbol) : network === `${chain}`) ? chain : [],
  );
  return { symbols, chains: [...new Set(chains)] };
}

/** A budget that gets its first monthly limit is offered the user's own time zone. */
export const limitFields = ({ perDay, perMonth, monthZone }: Limits = {}): DomContent => [
  element(
    'div',
    { class: 'pair' },
    amountInput('Per month', 'perMonth', { ...OPTIONAL, value: perMonth }),
    amountInput('Per 24 hours', 'perDay', { ...OPTIONAL, value: perDay }),
  ),
  input('Time zone of the months', 'monthZone', {
    ...OPTIONAL,
    placeholder: 'UTC',
    value: perMonth === undefined ? Intl.DateTimeFormat().resolvedOptions().timeZone : monthZone,
  }),
];

export function limitsIn(values: FormValues): Limits {
  const perDay = values.amount('perDay');
  const perMonth = values.amount('perMonth');
  if ((perDay ?? perMonth) === undefined) throw new Error('give an amount per month or per 24 hours');
  return { perDay, perMonth, monthZone: (perMonth && values.text('monthZone')) || undefined };
}

/**
 * Returns the edit with only those of the `wanted` fields that differ. If the daemon proposes it again after
 * another change of the budget, it then does not undo that change.
 */
export function changeOf(
  { exactName: name, fields }: BudgetView,
  wanted: Partial<BudgetView['fields']> & { readonly newName?: string },
): OneEdit {
  const present: Readonly<Record<string, unknown>> = { ...fields, newName: name };
  const changed = Object.entries(wanted)
    .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(present[key]))
    .map(([key, value]) => [key, value ?? null]);
  if (changed.length === 0) throw new Error('nothing is changed');
  return { edit: 'change-budget', name, ...Object.fromEntries(changed) };
}

const lineField = (label: string, name: string, lines: readonly string[] = []): DomContent =>
  field(label, element('textarea', { name, rows: '2', class: 'words', ...PLAIN }, lines.join('\n')));

const scopeFields = ({ to, key }: Partial<BudgetView['fields']> = {}): DomContent => [
  lineField('Only for these payees, addresses or @lists (optional, one per line)', 'to', to),
  lineField('Only for these keys (optional, one per line)', 'key', key),
];

const nameField = (value?: string): DomContent => input('Name', 'name', { maxlength: '80', value });

export const addBudget = (pageContext: PageContext, { assets }: PolicyView): Promise<void> =>
  fillIn(
    'Add a budget',
    [nameField(), assetFields(assets), limitFields(), scopeFields()],
    (values) => ({
      edit: 'add-budget',
      name: values.text('name'),
      ...assetsIn(values, assets),
      ...limitsIn(values),
      to: values.lines('to'),
      key: values.lines('key'),
    }),
    pageContext,
  );

export const changeBudget = (budget: BudgetView, pageContext: PageContext): Promise<void> =>
  fillIn(
    `Change the budget “${budget.name}”`,
    [
      help(budget.sentence),
      nameField(budget.exactName),
      limitFields(budget.fields),
      scopeFields(budget.fields),
    ],
    (values) =>
      changeOf(budget, {
        newName: values.text('name'),
        ...limitsIn(values),
        to: values.lines('to'),
        key: values.lines('key'),
      }),
    pageContext,
  );
