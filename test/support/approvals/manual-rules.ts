/** Reads rules and other parts of an approval policy from the pages of the manual. */
import { readdirSync, readFileSync } from 'node:fs';

const DOCS = new URL('../../../../docs/', import.meta.url);
export const RULES = 'approvals/rules.md';

/** The text of each section, by its page and heading. */
export const SECTIONS = new Map<string, string>(
  readdirSync(DOCS, { recursive: true, encoding: 'utf8' })
    .filter((page) => page.endsWith('.md'))
    .flatMap((page) =>
      readFileSync(new URL(page, DOCS), 'utf8')
        .split(/^##+ /m)
        .map((text) => [`${page}: ${text.split('\n')[0]}`, text] as const),
    ),
);

export const DEFAULTS = `${RULES}: The default rules`;
/** The steps and further recipes of the page on rules, in their order. */
export const STEPS = Array.from(
  readFileSync(new URL(RULES, DOCS), 'utf8').matchAll(/^### (.+)/gm),
  ([, title]) => `${RULES}: ${title}`,
);

export const addressOf = (byte: string): string => `0x${byte.repeat(20)}`;
export const ACME = addressOf('35');
export const SAFE = '0x849D52316331967b6fF1198e5E32A0eB168D039d';
/** The shell variables of the guides. */
export const VARIABLES = { ACME, SAFE, WETH: addressOf('41'), DAI: addressOf('42'), ROUTER: addressOf('43') };

export type Fields = Record<string, unknown>;
export type Draft = Fields & { rules: Fields[]; lists: Record<string, unknown[]> };

/** Returns the objects that a section shows: rules, or other parts of a policy in an object around them. */
export function objectsIn(section: string): Fields[] {
  const blocks = SECTIONS.get(section)!.matchAll(/^```json\n(.*?)^```|^cat >rules\.json <<END\n(.*?)^END/gms);
  return [...blocks].flatMap(([, json, file]) => {
    if (json === undefined) {
      const text = file!.replace(/\$(\w+)/g, (_, name: keyof typeof VARIABLES) => VARIABLES[name]);
      const { rules, lists = {}, chains = [], tokens = [], contracts = [] } = JSON.parse(text);
      return [{ lists, chains, tokens, contracts }, ...rules];
    }
    return JSON.parse(json.startsWith('{') ? `[${json.replaceAll('}\n{', '},{')}]` : `[{${json}}]`);
  });
}

/** Edits a draft as a section tells its reader to. */
export function applySection(draft: Draft, section: string): void {
  for (const [at, fields] of objectsIn(section).entries())
    if ('operation' in fields || 'kind' in fields) {
      // Some pages show only the conditions of a rule.
      const rule = { name: `conditions ${at}`, operation: 'sign', approvals: 2, ...fields };
      draft.rules = [...draft.rules.filter(({ name }) => name !== rule.name), rule];
    } else if (['including', 'approvals', 'excludeSender'].some((name) => name in fields)) {
      const named = draft.rules.filter(({ name }) => SECTIONS.get(section)!.includes(`\`${name}\``));
      for (const rule of named) Object.assign(rule, fields);
    } else {
      const joined = (name: string): unknown[] => [draft[name] ?? [], fields[name] ?? []].flat();
      const lists = { ...draft.lists, ...(fields.lists as object) };
      Object.assign(draft, fields, { lists, budgets: joined('budgets'), contracts: joined('contracts') });
    }
}
