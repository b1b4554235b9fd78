/**
 * Renders the rules, budgets, allowlists, tokens and contracts of the approval policy. The approvers are
 * rendered in `approvers.ts`.
 */
import type { PolicyFileView, PolicyView, RuleView } from '../sections/policy-view.js';
import { bullets, grouped } from './changes.js';
import { address, badge, button, buttons, card, empty, quiet, rows, section } from './components.js';
import { type DomContent, element } from './elements.js';
import { limitBars } from './limits.js';
import { addressOf } from './page.js';
import { amount } from './text.js';
import { capital, count, time } from './words.js';

/** The number of items that an allowlist shows until the user expands it. */
const FIRST_ITEMS = 10;

/** A section with a button beside its heading. */
export function titled(title: string, action: DomContent, ...parts: readonly DomContent[]): HTMLElement {
  const made = section(title, action === undefined ? undefined : buttons(action), parts);
  made.className = 'titled';
  return made;
}

/** A row with content on the left and buttons on the right. */
export const line = (left: DomContent, ...right: readonly DomContent[]): HTMLElement =>
  element('div', { class: 'line' }, element('div', {}, left), buttons(right));

export const noPolicy = (): HTMLElement =>
  empty(
    'There is no approval policy. To create one, run: ',
    element('code', {}, 'ecdsa-mpc approvals setup'),
  );

export const rules = ({ rules }: PolicyView): DomContent =>
  section(
    'Rules',
    card(
      rules.length === 0 ? quiet('There are no rules, so every request is denied.') : rows(rules.map(rule)),
    ),
    element(
      'p',
      { class: 'quiet small' },
      'Any one rule can allow a request. Anything that no rule allows is denied.',
      rules.some(({ limits }) => limits.length > 0) ? ' Limits hold for the whole cluster.' : undefined,
    ),
  );

const rule = ({ name, approvals, sentence, onlyIf, also, limits }: RuleView): HTMLElement =>
  element(
    'li',
    { class: 'rule' },
    element(
      'div',
      { class: 'line' },
      element('h3', {}, capital(name)),
      approvals === 0 ? badge('automatic', 'caution') : badge(count(approvals, 'approver'), 'good'),
    ),
    element('p', {}, grouped(sentence)),
    bullets(
      [...onlyIf.map((words) => `Only if ${words}.`), ...also.map((words) => `Also allows ${words}.`)].map(
        grouped,
      ),
    ),
    limitBars(limits, `the rule ${name}`),
  );

export const budgets = (
  { budgets }: PolicyView,
  { add, changeBudget, remove }: ProposalButtons,
): DomContent =>
  titled(
    'Budgets',
    add('Add a budget', 'add-budget'),
    budgets.length === 0
      ? none('There are no budgets.')
      : card(
          rows(
            budgets.map(({ name, exactName, sentence, limits }) =>
              element(
                'li',
                { class: 'rule' },
                line(
                  element('h3', {}, capital(name)),
                  changeBudget(exactName),
                  remove(`the budget ${name}`, { edit: 'remove-budget', name: exactName }),
                ),
                element('p', {}, grouped(sentence)),
                limitBars(limits, `the budget ${name}`),
              ),
            ),
          ),
        ),
    element(
      'p',
      { class: 'quiet small' },
      'A request must fit every budget that counts it, whichever rule allows it. Budgets hold for the whole cluster.',
    ),
  );

/**
 * Creates the buttons that propose a change. The methods return undefined if this session cannot make
 * proposals.
 */
export interface ProposalButtons {
  add(text: string, action: string): DomContent;
  remove(what: string, edit: object): DomContent;
  changeRole(name: string): DomContent;
  changeBudget(name: string): DomContent;
}

export const proposalButtons = (canPropose: boolean): ProposalButtons => ({
  add: (text, action) => (canPropose ? button(text, action) : undefined),
  changeRole: (name) =>
    canPropose
      ? button('Change role…', 'change-role', name, {
          class: 'plain',
          'aria-label': `Change role of ${name}`,
        })
      : undefined,
  changeBudget: (name) =>
    canPropose
      ? button('Change…', 'change-budget', name, {
          class: 'plain',
          'aria-label': `Change the budget ${name}`,
        })
      : undefined,
  remove: (what, edit) =>
    canPropose
      ? button('Remove…', 'remove', JSON.stringify(edit), { class: 'plain', 'aria-label': `Remove ${what}` })
      : undefined,
});

const none = (text: string): DomContent => card(quiet(text));

/** Payees can be thousands, so they are only counted here, with a link to their own page. */
export const lists = (
  { lists }: PolicyFileView,
  { remove }: ProposalButtons,
  opened: string | null,
): DomContent =>
  section(
    'Allowlists',
    lists.length === 0
      ? card(quiet('There are no allowlists. '), element('a', { href: addressOf('payees') }, 'Go to Payees'))
      : undefined,
    lists.map(({ name: list, items, isForPayees, payees }) => {
      const shown = list === opened ? items : items.slice(0, FIRST_ITEMS);
      const item = ({ text, name, notBefore, isAddress }: (typeof items)[number]): HTMLElement =>
        element(
          'li',
          {},
          line(
            [
              name && element('p', {}, name),
              isAddress ? address(text) : element('code', {}, text),
              notBefore !== undefined && Date.parse(notBefore) > Date.now()
                ? element('p', { class: 'unlisted' }, 'On hold until ', time(notBefore))
                : undefined,
            ],
            isAddress ? remove(name ?? text, { edit: 'remove-payee', payee: text, list }) : undefined,
          ),
        );
      return card(
        element('h3', {}, list, ' ', items.length === 0 ? undefined : badge(count(items.length, 'item'))),
        isForPayees && (payees > 0 || items.length === 0)
          ? element(
              'p',
              {},
              element(
                'a',
                { href: addressOf('payees', { list }) },
                `${amount(String(payees))} on the Payees page`,
              ),
            )
          : undefined,
        items.length === 0 ? undefined : rows(shown.map(item)),
        shown.length === items.length
          ? undefined
          : element(
              'p',
              {},
              button(`Show all ${items.length} of ${list}`, 'open-list', list, { class: 'plain' }),
            ),
      );
    }),
  );

export const tokens = ({ tokens }: PolicyView, { add, remove }: ProposalButtons): DomContent =>
  titled(
    'Tokens',
    add('Add a token', 'add-token'),
    tokens.length === 0
      ? none('No tokens are listed.')
      : card(
          rows(
            tokens.map(({ symbol, chain, chainName, decimals, address: at }) =>
              element(
                'li',
                {},
                line(
                  [named(symbol, `on ${chainName}, ${count(decimals, 'decimal')}`), address(at)],
                  remove(`${symbol} on ${chainName}`, { edit: 'remove-token', chain, name: at }),
                ),
              ),
            ),
          ),
        ),
  );

const named = (name: string, remark: string): HTMLElement =>
  element('p', {}, element('strong', {}, name), ' ', quiet(remark));

export const contracts = ({ contracts }: PolicyView, { add, remove }: ProposalButtons): DomContent =>
  titled(
    'Contracts',
    add('Add a contract', 'add-contract'),
    contracts.length === 0
      ? none('No contracts are listed.')
      : card(
          rows(
            contracts.map(({ name, chain, chainName, delegate, functions, address: at }) =>
              element(
                'li',
                {},
                line(
                  [
                    named(name, `on ${chainName}${delegate ? '; accounts may run its code' : ''}`),
                    address(at),
                  ],
                  remove(`${name} on ${chainName}`, { edit: 'remove-contract', chain, name: at }),
                ),
                functions.length === 0
                  ? undefined
                  : element(
                      'details',
                      {},
                      element('summary', {}, count(functions.length, 'function')),
                      bullets(functions.map((each) => element('code', {}, each))),
                    ),
              ),
            ),
          ),
        ),
  );

export const others = ({ chains, wallets }: PolicyView): DomContent =>
  chains.length + wallets.length === 0
    ? undefined
    : section(
        'Chains and wallets',
        card(
          rows(
            chains.map(({ chain, name, coin }) =>
              element('li', {}, named(name, `chain ${chain}, native coin ${coin}`)),
            ),
            wallets.map(({ name = 'Wallet', descriptor }) =>
              element('li', {}, named(name, 'a Bitcoin wallet'), element('code', {}, descriptor)),
            ),
          ),
        ),
      );
