/**
 * Flags and help of `ecdsa-mpc approvals setup`, and of the commands that make common changes to the approval
 * policy.
 */

import { Command, InvalidArgumentError, Option } from 'commander';
import { parsePeriod } from '../../../core/duration.js';
import { MpcError } from '../../../core/errors.js';
import type { Cap } from '../../../policy/authoring/limit-edits.js';
import type { EditOptions } from '../actions/approvals-edit.js';
import type { CommandContext } from '../options.js';
import { withSubmitFlags } from '../submit-flags.js';

const actions = () => import('../actions/approvals-edit.js');

const wordsIn = (text: string): string[] => text.split(/[\s,]+/).filter((word) => word !== '');

/** Parses a list flag, which may be repeated and may have comma-separated values. */
const listOption = (text: string, earlier: string[] = []): string[] => [...earlier, ...wordsIn(text)];

/** Like {@link listOption}, for values that may contain spaces. */
const phrasesOption = (text: string, earlier: string[] = []): string[] => [
  ...earlier,
  ...text.split(/\s*,\s*/),
];

function amountOption(text: string, before: unknown): string {
  if (before !== undefined) throw new InvalidArgumentError('give this option once');
  if (/^[1-9]\d{0,2}\.\d{3}$/.test(text))
    throw new InvalidArgumentError(
      `it is ambiguous: write ${text.replace('.', '')}, or ${text}0 if those are decimals`,
    );
  if (/^(0|[1-9]\d*)(\.\d+)?$/.test(text)) return text;
  throw new InvalidArgumentError('write digits with a decimal point and nothing else, such as 20000 or 0.5');
}

const repeated = (text: string, earlier: string[] = []): string[] => [...earlier, text];

const NONE = 'none';

const orNone =
  (option: typeof amountOption): typeof amountOption =>
  (text, before) =>
    text === NONE ? text : option(text, before);

const hexOption = (minDigits: number) => (text: string) => {
  const digits = text.replace(/\s/g, '').toLowerCase();
  if (/^[0-9a-f]{0,64}$/.test(digits) && digits.length >= minDigits) return digits;
  throw new InvalidArgumentError(
    `write ${minDigits === 64 ? 'all' : `at least ${minDigits} of the`} 64 hex digits`,
  );
};

function numberOption(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('write a whole number');
}

/** Returns the time at which a hold of this length ends if it begins now, rounded up to a second. */
function holdOption(text: string): string {
  const millis = parsePeriod(text);
  if (millis === undefined) throw new InvalidArgumentError('write a duration, such as 24h or 7d');
  return new Date(Math.ceil((Date.now() + millis) / 1000) * 1000).toISOString().replace('.000Z', 'Z');
}

const groupOption = (): Option =>
  new Option('--group <names>', 'groups to join, separated by commas').argParser(listOption);

const passkeyOption = (): Option =>
  new Option(
    '--passkey <fingerprint>',
    'at least 16 digits of the fingerprint that the approver gave you; optional if their only new ' +
      'passkey came by invitation, and nobody has rejected it',
  ).argParser((text, earlier: string[] = []) => [...earlier, ...text.split(',').map(hexOption(16))]);

/**
 * Returns a value that may be given as an argument or as a flag. Throws `USAGE` if it is missing, or if the
 * argument and the flag differ.
 */
function either(argument: string | undefined, flag: string | undefined, what: string): string {
  const value = argument ?? flag;
  if (value !== undefined && (flag ?? value) === value) return value;
  throw new MpcError('USAGE', `${what} is ${value === undefined ? 'missing' : 'given twice'}`, {
    hint: `write ${what} once, after the command`,
  });
}

const HOW =
  'The command shows the change and proposes it, and the current rules decide who must approve ' +
  'it. Before the first policy with approvers is active, it edits the draft for `approvals ' +
  'setup`.';

const editing = (name: string, summary: string, description: string): Command =>
  new Command(name).summary(summary).description(`${description}\n\n${HOW}`);

const withEditOptions = (command: Command): Command =>
  command
    .option('--file <file>', 'edit this draft instead of proposing the change, to combine several changes')
    .option('--dry-run', 'show the change without applying it');

export function setupCommand(context: CommandContext): Command {
  return new Command('setup')
    .summary('set up the first approval policy, together with the other operators')
    .description(
      'Set up the first approval policy. All operators run this command at the same time, and one of ' +
        'them names the approvers. A party that joins later runs it too.\n\n' +
        'It prints links where the approvers create passkeys, and then the policy, its hash and the ' +
        'passkey fingerprints. Compare these with the others, and type yes to install the policy and ' +
        'set `"approval": "policy"` at this party.',
    )
    .argument('[people...]', 'names of the approvers')
    .option('--file <file>', 'a draft with your own rules, from `approvals init`')
    .addOption(groupOption())
    .addOption(passkeyOption())
    .option('--hash <hash>', 'accept only the policy with this hash, without prompting', hexOption(64))
    .action(async (people: string[], _flags, self: Command) => {
      const names = people.flatMap(wordsIn);
      await (await import('../actions/approvals-setup.js')).setup(names, self.optsWithGlobals(), context);
    });
}

function approverCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-person',
    'add an approver, viewer or clerk who has enrolled a passkey',
    'Add a person who has created a passkey at one console and confirmed it at another. If the ' +
      'person is already in the policy, add their new passkey. When you change their --group, --asks ' +
      'or --role, a passkey is added only if --passkey names it.',
  )
    .argument('<name>', 'the name that the approver enrolled with')
    .addOption(
      new Option(
        '--role <role>',
        'a viewer can read and export, and a clerk can also send payments; a new person is an approver ' +
          'by default',
      ).choices(['approver', 'clerk', 'viewer']),
    )
    .addOption(groupOption())
    .option(
      '--asks <parties>',
      'parties that the approver operates; the approver cannot approve their requests',
      listOption,
    )
    .addOption(passkeyOption())
    .action(async (name: string, _flags, self: Command) =>
      (await actions()).addApprover(name, self.optsWithGlobals(), context),
    );
  const remove = editing(
    'remove-person',
    'remove an approver, viewer or clerk, and their passkeys',
    'Remove an approver from the policy, including its groups and rules. Every rule must keep enough ' +
      'approvers. To block an approver immediately, use `approvals suspend`.',
  )
    .argument('<name>', "the approver's name")
    .action(async (name: string, _flags, self: Command) =>
      (await actions()).makeEdit({ edit: 'remove-person', name }, self.optsWithGlobals(), context),
    );
  const removePasskey = editing(
    'remove-passkey',
    'remove one passkey of an approver',
    "Remove one passkey, such as that of a lost phone. The approver must keep another. Without a fingerprint, the command lists the approver's passkeys.",
  )
    .argument('<name>', "the approver's name")
    .argument('[fingerprint]', "at least 16 digits of the passkey's fingerprint, or its id in the policy")
    .option('--passkey <fingerprint>', 'alternative to the positional argument')
    .action(async (name: string, given: string | undefined, flags, self: Command) => {
      const passkey = (given ?? flags.passkey) && either(given, flags.passkey, 'the fingerprint');
      await (await actions()).makeEdit(
        { edit: 'remove-passkey', name, passkey },
        self.optsWithGlobals(),
        context,
      );
    });
  return [add, remove, removePasskey];
}

const holdFlag = (): Option =>
  new Option(
    '--hold <duration>',
    'wait this long before rules accept the address, such as 24h or 7d; counts from now, not from ' +
      "the approval, and is at least the policy's holdNewPayees",
  ).argParser(holdOption);

type Limits = Readonly<Record<'perDay' | 'perMonth' | 'monthZone', string | undefined>>;

function checkLimits({ perDay, perMonth, monthZone }: Limits): void {
  if (perMonth === undefined && (perDay === undefined || monthZone !== undefined))
    throw new MpcError('USAGE', monthZone ? '--month-zone needs --per-month' : 'the budget has no limit', {
      hint: monthZone ? 'add --per-month, or leave --month-zone out' : 'give --per-day, --per-month or both',
    });
}

function capIn({
  asset: symbols,
  perDay,
  perMonth,
  monthZone,
}: Limits & { readonly asset?: string[] }): Cap | undefined {
  if ((symbols ?? perDay ?? perMonth ?? monthZone) === undefined) return undefined;
  checkLimits({ perDay, perMonth, monthZone });
  if (symbols !== undefined) return { symbols, perDay, perMonth, monthZone };
  throw new MpcError('USAGE', 'the cap has no asset', { hint: 'add for example --asset USDC' });
}

function payeeCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-payee',
    'add an address to an allowlist of recipients',
    'Add an address to an allowlist of recipients. With --asset and a limit, the payee also gets a cap, ' +
      'which is a budget of its own. With --replace, change the address of a payee, everywhere in the policy.',
  )
    .argument('<address>', 'an Ethereum, Bitcoin or Solana address')
    .argument('[name]', 'label shown to approvers next to the address')
    .option('--name <name>', 'alternative to the positional argument')
    .option('--list <list>', 'name of the allowlist; required if the policy has several')
    .addOption(holdFlag())
    .option(
      '--asset <symbols>',
      'coins or listed tokens that the cap counts, on all chains, separated by commas',
      phrasesOption,
    )
    .option('--per-day <amount>', 'cap for any 24 hours', amountOption)
    .option('--per-month <amount>', 'cap for each calendar month', amountOption)
    .option('--month-zone <zone>', 'time zone of the months, such as Europe/Berlin (default: UTC)')
    .addOption(
      new Option(
        '--replace',
        'give the payee with this name, or this old address, the new address; its budgets and totals stay',
      ).conflicts(['list', 'asset', 'perDay', 'perMonth', 'monthZone']),
    )
    .action(async (first: string, second: string | undefined, flags, self: Command) => {
      const { normalizedAddress } = await import('../../../policy/content/addresses.js');
      // The user may give the name and the address in either order. Take the first argument as the address,
      // unless the second argument is an address. With --replace, both can be.
      const isAddress = (text: string): boolean => normalizedAddress(text) !== undefined;
      const isNameFirst = second !== undefined && isAddress(second) && !(flags.replace && isAddress(first));
      const address = isNameFirst ? second : first;
      const name = isNameFirst ? first : second;
      const payee = {
        address,
        name: (name ?? flags.name) === undefined ? undefined : either(name, flags.name, 'the name'),
        list: flags.list,
        notBefore: flags.hold,
      };
      const { addPayee, replacePayee } = await actions();
      const options = self.optsWithGlobals<EditOptions>();
      if (!flags.replace)
        return await addPayee({ edit: 'add-payee', ...payee }, capIn(flags), options, context);
      const moved = {
        payee: either(name, flags.name, 'the name'),
        address: payee.address,
        notBefore: flags.hold,
      };
      await replacePayee({ edit: 'replace-payee', ...moved }, options, context);
    });
  const importFile = editing(
    'import-payees',
    'add the payees of a CSV file, in one change',
    'Add the payees of a CSV file with the columns name and address, and optionally list. For caps, add ' +
      'the columns asset, and "cap per month" or "cap per day". Payees that are listed already are skipped, and none is removed.',
  )
    .argument('<csv>', 'the file')
    .option('--list <list>', 'the allowlist for rows that name none; required if the policy has several')
    .addOption(holdFlag())
    .option('--replace', 'give known names the addresses of the file, instead of refusing it')
    .option('--rename', 'give known addresses the names of the file, instead of refusing it')
    .action(async (path: string, { list, hold: notBefore, replace, rename }, self: Command) =>
      (await actions()).importPayees(
        path,
        { list, notBefore, replace, rename },
        self.optsWithGlobals(),
        context,
      ),
    );
  const rename = editing(
    'rename-payee',
    'give a payee another name',
    'Give a payee another name, everywhere in the policy. It keeps its cap, its totals and its invoices.',
  )
    .argument('<payee>', "the payee's address or present name")
    .argument('<name>', 'the new name')
    .action(async (payee: string, name: string, _flags, self: Command) =>
      (await actions()).makeEdit({ edit: 'rename-payee', payee, name }, self.optsWithGlobals(), context),
    );
  const remove = editing(
    'remove-payee',
    'remove an address from the allowlists of recipients',
    "Remove an address from the allowlists of recipients. A payee's cap goes with its last address.",
  )
    .argument('<payee>', "the recipient's address or name")
    .option('--list <list>', 'remove it from this allowlist only')
    .action(async (payee: string, flags, self: Command) => {
      await (await actions()).removePayee(
        { edit: 'remove-payee', payee, list: flags.list },
        self.optsWithGlobals(),
        context,
      );
    });
  return [add, importFile, rename, remove];
}

function tokenCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-token',
    'register an Ethereum or Solana token',
    'Register an ERC-20 or Solana token so that its transfers can be decoded. Transfers ' +
      'need a rule that allows them: --per-day adds one for the listed payees.',
  )
    .argument('<symbol>', 'token symbol, shown to approvers and used in rules')
    .option('--chain <chain>', 'name or id of the chain, such as base, 1 or solana')
    .option('--address <address>', 'contract or mint address')
    .addOption(
      new Option('--mint <address>', 'short for --chain solana --address ADDRESS')
        .conflicts('address')
        .implies({ chain: 'solana' }),
    )
    .requiredOption('--decimals <number>', 'number of decimal places', numberOption)
    .option('--per-day <amount>', 'add a rule that allows this much in any 24 hours', amountOption)
    .option('--amount <amount>', "the rule's maximum for one payment", amountOption)
    .option('--approvals <number>', 'the approvers that the rule needs (default: 2)', numberOption)
    .action(async (symbol: string, { chain, mint, address = mint, decimals, ...rule }, self: Command) => {
      if (rule.perDay === undefined && (rule.amount ?? rule.approvals) !== undefined)
        throw new MpcError('USAGE', 'the rule for the token has no daily limit', { hint: 'add --per-day' });
      if (chain === undefined || address === undefined)
        throw new MpcError('USAGE', `the token has no ${address === undefined ? 'address' : 'chain'}`, {
          hint: 'give --chain and --address, or --mint for a token of Solana',
        });
      await (await actions()).addToken({ address, symbol, decimals }, self.optsWithGlobals(), context);
    });
  const remove = editing(
    'remove-token',
    'remove a token that no rule or budget uses',
    'Remove a token that no rule or budget uses.',
  )
    .argument('<token>', "the token's symbol or address")
    .option('--chain <chain>', 'name or id of the chain; required if the token is listed on several chains')
    .action(async (name: string, _own, self: Command) =>
      (await actions()).removeToken(name, self.optsWithGlobals(), context),
    );
  return [add, remove];
}

function budgetCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-budget',
    'limit what may be spent in a day or a month',
    'Limit what may be spent in a day or a month, whichever rule allows it. A budget allows nothing ' +
      'by itself. It counts earlier payments in its period too, and several assets at face value: 1 ' +
      'USDC and 1 USDT make 2.',
  )
    .argument('<name>', 'name of the budget, shown to approvers and in denials')
    .requiredOption(
      '--asset <symbols>',
      'coins or listed tokens that count, separated by commas',
      phrasesOption,
    )
    .option(
      '--chain <chains>',
      'names or ids of their chains, such as ethereum,base; required if the policy has an asset on several',
      phrasesOption,
    )
    .option('--per-day <amount>', 'maximum amount in any 24 hours', amountOption)
    .option('--per-month <amount>', 'maximum amount in each calendar month', amountOption)
    .option('--month-zone <zone>', 'time zone of the months, such as Europe/Berlin (default: UTC)')
    .option('--to <payee>', 'count only amounts for this payee, address or @list; may be repeated', repeated)
    .option('--key <keys>', 'count only amounts that these keys sign, separated by commas', listOption)
    .action(async (name: string, { asset: symbols, to, key, perDay, perMonth, monthZone }, self: Command) => {
      checkLimits({ perDay, perMonth, monthZone });
      const budget = { name, symbols, to, key, perDay, perMonth, monthZone };
      await (await actions()).addBudget(budget, self.optsWithGlobals(), context);
    });
  const change = editing(
    'change-budget',
    'change the limits, payees or name of a budget',
    'Change a budget. It counts what was paid to its payees in its period, also before the change. An ' +
      'option with the value `none` removes that limit or restriction.',
  )
    .argument('<name>', 'name of the budget')
    .option('--per-day <amount>', 'maximum amount in any 24 hours', orNone(amountOption))
    .option('--per-month <amount>', 'maximum amount in each calendar month', orNone(amountOption))
    .option('--month-zone <zone>', 'time zone of the months')
    .option('--to <payee>', 'the payees, addresses or @lists that count; may be repeated', repeated)
    .option('--key <keys>', 'the keys that count, separated by commas', listOption)
    .option('--rename <name>', 'new name of the budget')
    .action(
      async (name: string, { rename: newName, to, key, perDay, perMonth, monthZone }, self: Command) => {
        const given = Object.entries({ to, key, perDay, perMonth, monthZone });
        const fields = given.map(([field, value]) => [field, String(value) === NONE ? null : value]);
        const edit = { edit: 'change-budget', name, newName, ...Object.fromEntries(fields) };
        await (await actions()).makeEdit(edit, self.optsWithGlobals(), context);
      },
    );
  const remove = editing('remove-budget', 'remove a budget', 'Remove a budget. The limits of the rules stay.')
    .argument('<name>', 'name of the budget')
    .action(async (name: string, _own, self: Command) =>
      (await actions()).makeEdit({ edit: 'remove-budget', name }, self.optsWithGlobals(), context),
    );
  return [add, change, remove];
}

function partyCommands(context: CommandContext): Command[] {
  const add = editing(
    'add-party',
    "add a new party's console to the approval policy",
    "Add a party's console to the approval policy, or change its URL. A new party first runs `approvals " +
      'setup` to get the policy. The cluster file and the keys do not change.',
  )
    .argument('<name>', "the party's name")
    .argument('[console]', 'public URL of its console (default: the URL that the party reports)')
    .option('--console <url>', 'alternative to the positional argument')
    .action(async (first: string, second: string | undefined, flags, self: Command) => {
      const [name = '', joined] = first.split('=');
      const party = { name, console: second ?? flags.console ?? joined };
      await (await actions()).addParty(party, self.optsWithGlobals(), context);
    });
  const remove = editing(
    'remove-party',
    "remove a party's console from the approval policy",
    "Remove a party's console from the approval policy.",
  )
    .argument('<name>', "the party's name")
    .action(async (name: string, _flags, self: Command) =>
      (await actions()).makeEdit({ edit: 'remove-party', name }, self.optsWithGlobals(), context),
    );
  return [add, remove];
}

function moveCommands(context: CommandContext): Command[] {
  const move = editing(
    'move-consoles',
    'move the consoles to new addresses, such as from localhost to a domain',
    'Move the consoles in two approved changes. First name the new addresses. Each operator then runs `console setup`, and each ' +
      'approver enrols there with `console --invite`. The present addresses and passkeys work until --finish replaces them.',
  )
    .argument('[addresses...]', 'the new address of each console, as PARTY=URL')
    .option(
      '--finish',
      'switch to the new addresses and passkeys; refused while an approver or a party is not ready',
    )
    .option('--cancel', 'give up the move')
    .addOption(passkeyOption())
    .action(async (addresses: string[], _own, self: Command) =>
      (await actions()).moveConsoles(addresses.flatMap(wordsIn), self.optsWithGlobals(), context),
    );
  return [move];
}

export const editCommands = (context: CommandContext): Command[] =>
  [approverCommands, payeeCommands, tokenCommands, budgetCommands, partyCommands, moveCommands]
    .flatMap((commands) => commands(context))
    .map((command) => withSubmitFlags(withEditOptions(command)));
