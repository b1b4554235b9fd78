/** A real browser, Debian's chromium, for tests of the console. */
import { after } from 'node:test';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import { WEB_DOMAIN, WEB_KEY_HASH } from '../network/web-certificate.js';
import { CHROMIUM } from './chromium.js';

/** A value for a test's `skip` option: the reason why no browser is available, or `false`. */
export const NO_BROWSER = CHROMIUM === undefined && 'chromium is not installed';

/** How long the page may take to show what a test waits for. The machine may be busy. */
const WAIT_MILLIS = 60_000;

const UNUSED_FEATURES = [
  // Each window would load two hidden pages for its address bar, which take two CPU seconds.
  ...['WebUIOmniboxPopup', 'WebUIOmniboxAimPopup', 'WebUIOmniboxFullPopup', 'SpareRendererForSitePerProcess'],
  // Chromium reads only the last list, so this one repeats that of Playwright.
  ...['AimEnabled', 'AvoidCorsURLLoaderRestartOnRedirect', 'AvoidUnnecessaryBeforeUnloadCheckSync'],
  ...['DestroyProfileOnBrowserClose', 'HttpsFirstBalancedModeAutoEnable', 'HttpsUpgrades', 'LensOverlay'],
  ...['MediaRouter', 'NetworkTimeServiceQuerying', 'OptimizationHints', 'PaintHolding', 'PreconnectToSearch'],
  ...['SuppressFullscreenFromUnfocusedView', 'ThirdPartyStoragePartitioning'],
];

let browser: Promise<Browser> | undefined;
after(async () => (await browser)?.close());

/** Opens a separate browser context for one approver, with its own windows and passkeys. */
export async function newBrowser(width = 1280): Promise<BrowserContext> {
  browser ??= chromium.launch({
    executablePath: CHROMIUM!,
    args: [
      `--host-resolver-rules=MAP *.${WEB_DOMAIN} 127.0.0.1`,
      `--ignore-certificate-errors-spki-list=${WEB_KEY_HASH}`,
      '--no-proxy-server',
      // Without these flags, Chromium emulates a graphics card on the CPU.
      '--disable-gpu',
      '--disable-software-rasterizer',
      `--disable-features=${UNUSED_FEATURES.join()}`,
    ],
    // Chromium refuses to run as root with its sandbox.
    chromiumSandbox: process.getuid?.() !== 0,
  });
  const context = await (await browser).newContext({ viewport: { width, height: 800 } });
  context.setDefaultTimeout(WAIT_MILLIS);
  return context;
}

/**
 * Opens a window. Errors and warnings of the browser, such as violations of the content security policy, are
 * appended to `faults`.
 */
export async function newPage(context: BrowserContext, faults: string[]): Promise<Page> {
  const page = await context.newPage();
  page.on('pageerror', (error) => faults.push(String(error)));
  page.on('console', (message) => {
    const { url } = message.location();
    // Ignore failed fetches of a single request. A request can finish before the page fetches its details,
    // and it appears in the history only later.
    const isFault =
      ['error', 'warning'].includes(message.type()) && !/\/(requests|history-story)\//.test(url);
    if (isFault) faults.push(`${message.text()} ${url}`);
  });
  return page;
}

export const PAGE_TITLES = [
  'Requests',
  'Payments',
  'Payees',
  'History',
  'Keys',
  'Approvers and rules',
  'Cluster',
] as const;
export type PageTitle = (typeof PAGE_TITLES)[number];

/** Opens a page of the console by clicking its navigation link. */
export async function goTo(page: Page, title: PageTitle): Promise<void> {
  await page
    .getByRole('navigation', { name: 'Pages', exact: true })
    .getByRole('link', { name: title })
    .click();
  await page.getByRole('heading', { name: title, level: 1 }).waitFor();
}
