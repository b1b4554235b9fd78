/** The interface of the server side of a console page. The page's scripts are in `../page`. */

import type { Role } from '../../../approvals/people/users.js';
import type { User } from '../../../service/parts.js';
import type { Service } from '../../../service/service.js';

/** The role of a session's user, or `link` if a sign-in link opened the session. */
export type SessionRole = Role | 'link';

export const EVERYBODY: readonly SessionRole[] = ['link', 'viewer', 'clerk', 'approver'];
export const SENDERS: readonly SessionRole[] = ['clerk', 'approver'];
/** The user of a sign-in link decides with an approver's passkey. */
export const DECIDERS: readonly SessionRole[] = ['link', 'approver'];
export const PROPOSERS: readonly SessionRole[] = ['approver'];

/** An HTTP call from a browser window that has a console session. */
export interface ConsoleCall {
  readonly service: Service;
  /** The query of a GET, or the JSON body of a POST. It has not been validated. */
  readonly input: Readonly<Record<string, unknown>>;
  /** The path parameters of the route, such as `id` for `/keys/:id`. */
  readonly params: Readonly<Record<string, string>>;
  /** The user who has signed in with a passkey. Undefined if a sign-in link opened the session. */
  readonly person: string | undefined;
  readonly user: User;
  /** Throws if the session has ended. A route whose response takes a long time calls it repeatedly. */
  readonly check: () => unknown;
}

/** A response that is not JSON. Its content is generated while the browser reads it. */
export class Download {
  constructor(
    readonly type: string,
    readonly pieces: AsyncGenerator<string>,
  ) {}
}

/**
 * Handles a call, and returns an object to send as JSON, or a {@link Download}. If it throws an `MpcError`,
 * the page gets the error's message and hint.
 */
export type ConsoleRoute = (asked: ConsoleCall) => object | Promise<object>;

export type RouteName = `${'GET' | 'POST'} /${string}`;

export interface ConsoleSection {
  /** The CSS that only this page needs. */
  readonly style: string;
  /** The routes by method and path, such as `GET /keys/:id`. Each names the sessions that may call it. */
  readonly routes: Readonly<Record<RouteName, readonly [roles: readonly SessionRole[], route: ConsoleRoute]>>;
}
