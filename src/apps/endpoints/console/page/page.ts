/**
 * The interface of a console page. `pages.ts` lists the pages, and `../sections` has their server routes and
 * styles.
 */
import type { ConsoleState } from '../state.js';
import type { DomContent } from './elements.js';

export interface PageContext {
  readonly state: ConsoleState;
  /** The user who has signed in with a passkey. Undefined if a sign-in link opened the session. */
  readonly person: string | undefined;
  /**
   * The part of the URL after the page name, for example `abc` in `#/history/abc?key=k`. Empty if there is
   * none.
   */
  readonly rest: string;
  readonly query: URLSearchParams;
  /** Shows a temporary status message, which screen readers also announce. */
  tell(text: string): void;
  refresh(): void;
}

export interface ConsolePage<Data = undefined> {
  /** The page's name in the URL: the page is at `#/NAME`. */
  readonly name: string;
  readonly title: string;
  /** The page's icon: the `d` attribute of an SVG path in a 24 × 24 box. */
  readonly icon: string;
  /** The name of the page that leads to this one, which then has no link in the navigation. */
  readonly parent?: string;
  /** Fetches the page's data from the daemon. Called whenever the URL or the daemon's state changes. */
  load?(pageContext: PageContext, signal: AbortSignal): Promise<Data>;
  /**
   * Renders the whole page, starting with its header (`head` in `components.ts`). `data` is undefined until
   * the first `load` for this URL has finished.
   *
   * Do not attach event listeners to the returned elements. A redraw copies their attributes and content into
   * the elements that are already on the screen, but not their listeners. Use `actions` and `forms` instead.
   */
  draw(pageContext: PageContext, data: Data | undefined): DomContent;
  /**
   * The handlers of buttons, by their `data-do` attribute. `value` is the button's value. An error that a
   * handler throws is shown to the user.
   */
  readonly actions?: Readonly<
    Record<string, { act(value: string, pageContext: PageContext, data: Data | undefined): unknown }['act']>
  >;
  /** The handlers of forms, by their `data-do` attribute. */
  readonly forms?: Readonly<
    Record<
      string,
      { act(form: HTMLFormElement, pageContext: PageContext, data: Data | undefined): unknown }['act']
    >
  >;
}

/** Whether to offer what only approvers can do. The user of a sign-in link may have an approver's passkey. */
export const mayDecide = ({ person, role }: ConsoleState): boolean =>
  person === undefined || role === 'approver';

export const userIn = (
  { approvals: { people, viewers = [] } }: ConsoleState,
  name: string | undefined,
): (typeof people)[number] | undefined => [...people, ...viewers].find((each) => each.name === name);

/**
 * Returns the URL fragment of a page, for `href` or `location.hash`. Empty values of `query` are left out.
 */
export function addressOf(path: string, query: Readonly<Record<string, string | undefined>> = {}): string {
  const given = Object.entries(query).flatMap(([name, value]) => (value ? [[name, value]] : []));
  return `#/${path}${given.length === 0 ? '' : `?${new URLSearchParams(given)}`}`;
}
