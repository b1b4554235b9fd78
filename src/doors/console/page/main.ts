/** The console: shows the page that the address names, and keeps it up to date with the state of the daemon. */
import type { ConsoleState } from '../state.js';
import { ask, isSignedIn, Refusal, signIn } from './client.js';
import { head, notice } from './components.js';
import { whatIsWrong } from './dialogue.js';
import { element, type Part, update } from './elements.js';
import { frame } from './frame.js';
import { announce, forgetRequests, news, tell } from './news.js';
import type { Page, Visit } from './page.js';
import { PAGES } from './pages.js';
import { capital } from './words.js';

/** Between two tries to reach the daemon. */
const RETRY_MILLIS = 2_000;

const root = element('div', {});
document.body.append(root, news);
const show = (...parts: readonly Part[]): void => update(root, element('div', {}, parts));

/** One address of one page, and what has been loaded for it. */
interface Place extends Pick<Visit, 'rest' | 'query'> {
  readonly page: Page<unknown>;
  /** Aborted when the person goes elsewhere. */
  readonly left: AbortController;
  data?: unknown;
  fault?: string | undefined;
  /** `again`: the state has changed since the running load began. */
  loading?: 'once' | 'again' | undefined;
}

function placeOf(hash: string): Place {
  const [, name, rest = '', query] = /^#\/([^/?]*)\/?([^?]*)\??(.*)$/.exec(hash) ?? [];
  const page = PAGES.find((each) => each.name === name) ?? PAGES[0]!;
  return { page, rest, query: new URLSearchParams(query), left: new AbortController() };
}

let place = placeOf(location.hash);
let state: ConsoleState | undefined;

const visitOf = ({ rest, query }: Place, state: ConsoleState): Visit => ({
  state,
  person: undefined,
  rest,
  query,
  tell,
  refresh: () => void load(place),
});

function draw(): void {
  if (state === undefined) return;
  const { page, data, fault } = place;
  const visit = visitOf(place, state);
  const focused = document.activeElement;
  document.title = `${state.waiting === 0 ? '' : `(${state.waiting}) `}${page.title} – ${state.status.party} – ecdsa-mpc`;
  const failure = fault === undefined ? undefined : element('div', { role: 'alert' }, notice('bad', fault));
  show(frame(page, visit, [page.draw(visit, data), failure]));
  if (focused !== null && !focused.isConnected)
    document.getElementById('title')?.focus({ preventScroll: true });
}

/** Has the page ask its routes, one load at a time, and draws the answer. */
async function load(at: Place): Promise<void> {
  if (state === undefined || at.page.load === undefined) return draw();
  const isBusy = at.loading !== undefined;
  at.loading = isBusy ? 'again' : 'once';
  if (isBusy) return;
  try {
    at.data = await at.page.load(visitOf(at, state), at.left.signal);
    at.fault = undefined;
  } catch (error) {
    at.fault = error instanceof Refusal ? told(error) : 'The page could not be loaded.';
  }
  const isOld = (at as Place).loading === 'again';
  at.loading = undefined;
  if (at !== place) return;
  draw();
  if (isOld) await load(at);
}

const told = (error: unknown): string =>
  `${capital(whatIsWrong(error))}.${error instanceof Refusal && error.hint ? ` ${capital(error.hint)}` : ''}`;

/** Calls what the page has for the `data-do` of a button or form. */
async function act(target: HTMLButtonElement | HTMLFormElement): Promise<void> {
  if (state === undefined) return;
  const { page, data } = place;
  const name = target.dataset.do ?? '';
  try {
    if (target instanceof HTMLFormElement) await page.forms?.[name]?.(target, visitOf(place, state), data);
    else await page.actions?.[name]?.(target.value, visitOf(place, state), data);
  } catch (error) {
    tell(told(error));
  }
}

root.addEventListener('click', ({ target }) => {
  const button = (target as Element).closest('button');
  if (button !== null) void act(button);
});

root.addEventListener('submit', (event) => {
  event.preventDefault();
  void act(event.target as HTMLFormElement);
});

const isLink = (hash: string): boolean => hash.length > 1 && !hash.startsWith('#/');

addEventListener('hashchange', () => {
  // A link that is opened where the console is already changes nothing but the fragment.
  if (isLink(location.hash)) return location.reload();
  place.left.abort();
  place = placeOf(location.hash);
  forgetRequests();
  draw();
  scrollTo(0, 0);
  if (!(document.activeElement instanceof HTMLInputElement)) document.getElementById('title')?.focus();
});

/** Follows the state of the daemon. Throws when the session has ended. */
async function follow(): Promise<never> {
  for (let seen = 0; ; ) {
    const at = place;
    const view = at.page === PAGES[0] ? at.query : new URLSearchParams();
    const page = /^[1-9]\d{0,8}$/.exec(view.get('page') ?? '')?.[0] ?? '1';
    const query = new URLSearchParams({
      seen: String(seen),
      page,
      find: (view.get('find') ?? '').slice(0, 100),
    });
    try {
      const answer = await ask<{ change: number; state: ConsoleState }>(
        `/state?${query}`,
        undefined,
        at.left.signal,
      );
      ({ change: seen, state } = answer);
      if (root.classList.contains('stale')) tell('');
      root.classList.remove('stale');
      draw();
      announce(state);
      void load(at);
    } catch (error) {
      if (error instanceof Refusal && error.code === 'FORBIDDEN') throw error;
      seen = 0;
      if (at.left.signal.aborted) continue;
      root.classList.add('stale');
      tell(error instanceof Refusal ? error.message : 'No connection to the daemon. Trying again…');
      await new Promise((resolve) => setTimeout(resolve, RETRY_MILLIS));
    }
  }
}

/** What there is without a session. */
function signedOut(...lines: readonly string[]): void {
  state = undefined;
  show(
    element(
      'main',
      {},
      head('Signed out'),
      lines.map((line) => element('p', {}, line)),
    ),
  );
}

async function start(): Promise<void> {
  const link = isLink(location.hash) ? location.hash.slice(1) : undefined;
  // The link is of no use any more, and no business of the browser's history.
  if (link !== undefined) history.replaceState(null, '', '/');
  try {
    if (link !== undefined) await signIn(link);
    if (isSignedIn()) await follow();
    signedOut(
      "Run this command on the daemon's machine, and open the link that it prints:",
      'ecdsa-mpc console',
    );
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    signedOut(error.message, error.hint ?? '');
  }
}

await start();
