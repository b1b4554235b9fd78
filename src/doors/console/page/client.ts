/** Asks the daemon behind this page. */

/** An answer that says no. */
export class Refusal extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly hint: string | undefined,
  ) {
    super(message);
  }
}

/** Of this window alone: other windows, and servers at other ports, do not get it. */
const KEPT = 'session';

export const isSignedIn = (): boolean => sessionStorage.getItem(KEPT) !== null;

/** Exchanges the secret of a link for a session. */
export async function signIn(link: string): Promise<void> {
  sessionStorage.removeItem(KEPT);
  const { session } = await ask<{ readonly session: string }>('/session', { link });
  sessionStorage.setItem(KEPT, session);
}

/** With `order` a POST, else a GET. Throws {@link Refusal}, or what `fetch` throws when the daemon cannot be reached. */
export async function ask<T>(path: string, order?: object, signal: AbortSignal | null = null): Promise<T> {
  const response = await fetch(path, {
    signal,
    method: order === undefined ? 'GET' : 'POST',
    headers: {
      authorization: `Bearer ${sessionStorage.getItem(KEPT) ?? ''}`,
      'content-type': 'application/json',
    },
    body: order === undefined ? null : JSON.stringify(order),
  });
  const answer = await response.json();
  if (!response.ok) throw new Refusal(answer.code, answer.message, answer.hint);
  return answer;
}
