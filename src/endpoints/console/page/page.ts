/** What a page of the console is. pages.ts lists the pages, and ../sections has their routes and styles. */
import type { ConsoleState } from '../state.js';
import type { Part } from './elements.js';

/** What a page knows while a person looks at it. */
export interface Visit {
  readonly state: ConsoleState;
  /** Who has signed in with a passkey. A session that a link has opened has no person. */
  readonly person: string | undefined;
  /** The address after the name of the page: `abc` of `#/history/abc?key=k`. Empty if there is none. */
  readonly rest: string;
  readonly query: URLSearchParams;
  /** Says something for a while, also to screen readers. */
  tell(text: string): void;
  /** Loads and draws the page again. */
  refresh(): void;
}

export interface Page<Data = undefined> {
  /** The page is at `#/NAME`. */
  readonly name: string;
  readonly title: string;
  /** The `d` of an SVG path, in a square of 24. */
  readonly icon: string;
  /** Asks the page's own routes: when the address changes, and when the state does. */
  load?(visit: Visit, signal: AbortSignal): Promise<Data>;
  /**
   * All of the page, beginning with `head`. `data` is `undefined` until the first `load` for this address has ended. Elements
   * are drawn again and again, and lose their listeners: use `actions` and `forms`.
   */
  draw(visit: Visit, data: Data | undefined): Part;
  /** What buttons do, by their `data-do`. `value` is that of the button. What an action throws is told to the person. */
  readonly actions?: Readonly<
    Record<string, { act(value: string, visit: Visit, data: Data | undefined): unknown }['act']>
  >;
  /** What forms do, by their `data-do`. */
  readonly forms?: Readonly<
    Record<string, { act(form: HTMLFormElement, visit: Visit, data: Data | undefined): unknown }['act']>
  >;
}

/** The address of a page, for `href` or `location.hash`. Empty values of `query` are left out. */
export function addressOf(path: string, query: Readonly<Record<string, string | undefined>> = {}): string {
  const given = Object.entries(query).flatMap(([name, value]) => (value ? [[name, value]] : []));
  return `#/${path}${given.length === 0 ? '' : `?${new URLSearchParams(given)}`}`;
}
