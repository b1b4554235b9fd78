/** Checks a page in a browser for accessibility, with axe-core. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Page } from 'playwright-core';

interface Violation {
  readonly id: string;
  readonly impact: string;
  readonly nodes: readonly { readonly html: string }[];
}

/** The colour schemes differ only in their colours, so the other rules run in only one of them. */
const RULES = { dark: ['color-contrast', 'link-in-text-block'], light: undefined };

export const seriousViolations = (page: Page): Promise<string[]> => violations(page, ['serious', 'critical']);

/** Returns the accessibility violations of the page, in both the light and the dark colour scheme. */
export async function violations(page: Page, impacts?: readonly string[]): Promise<string[]> {
  // Inject axe-core through the debugger. The content security policy would block a script element, but does
  // not apply to the debugger.
  if (await page.evaluate("typeof axe === 'undefined'"))
    await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'));
  const faults: string[] = [];
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme });
    const options = { preload: false, resultTypes: ['violations'], runOnly: RULES[colorScheme] };
    const found = await page.evaluate<Violation[]>(
      `axe.run(${JSON.stringify(options)}).then(({ violations }) => violations)`,
    );
    for (const { id, impact, nodes } of found)
      if (impacts?.includes(impact) ?? true) faults.push(`${colorScheme}: ${id}: ${nodes[0]?.html}`);
  }
  return faults;
}
