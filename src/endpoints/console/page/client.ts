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

/** Exchanges the secret of a link, or a signed challenge, for a session. */
export async function openSession(path: '/session' | '/sign-in', proof: object): Promise<void> {
  forgetSession();
  const { session } = await ask<{ readonly session: string }>(path, proof);
  sessionStorage.setItem(KEPT, session);
}

export const forgetSession = (): void => sessionStorage.removeItem(KEPT);

/** Who has signed in with a passkey. A session that a link has opened has no person. */
export const session: { person: string | undefined } = { person: undefined };

/** With `order` a POST, else a GET. Throws {@link Refusal}, or what `fetch` throws when the daemon cannot be reached. */
export async function fetched(
  path: string,
  order?: object,
  signal: AbortSignal | null = null,
): Promise<Response> {
  const response = await fetch(path, {
    signal,
    method: order === undefined ? 'GET' : 'POST',
    headers: {
      authorization: `Bearer ${sessionStorage.getItem(KEPT) ?? ''}`,
      'content-type': 'application/json',
    },
    body: order === undefined ? null : JSON.stringify(order),
  });
  if (response.ok) return response;
  const { code, message, hint } = await response.json();
  throw new Refusal(code, message, hint);
}

/** The same, for an answer in JSON. */
export const ask = async <T>(path: string, order?: object, signal: AbortSignal | null = null): Promise<T> =>
  (await fetched(path, order, signal)).json();
