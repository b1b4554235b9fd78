/** The interface of the server side of a console page. The page's scripts are in `../page`. */

import type { Role } from '../../../approvals/people/users.js';
import type { ConsoleCall } from '../../../service/approvers/call.js';

/** The role of a session's user, or `link` if a sign-in link opened the session. */
export type SessionRole = Role | 'link';

export const EVERYBODY: readonly SessionRole[] = ['link', 'viewer', 'clerk', 'approver'];
export const SENDERS: readonly SessionRole[] = ['clerk', 'approver'];
/** The user of a sign-in link decides with an approver's passkey. */
export const DECIDERS: readonly SessionRole[] = ['link', 'approver'];
export const PROPOSERS: readonly SessionRole[] = ['approver'];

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
