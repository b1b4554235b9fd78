/** The HTTP client with which the page calls its daemon. */

export class ResponseError extends Error {
  constructor(
    readonly code: string,
    message: string,
    readonly hint: string | undefined,
  ) {
    super(message);
  }
}

/** The daemon's answer has not arrived, so the call may or may not have taken effect. */
export class ConnectionError extends Error {
  constructor(status?: number) {
    super(`the connection to the console was lost${status ? ` (a proxy has answered with ${status})` : ''}`);
  }
}

/** The statuses of the daemon's own errors. */
const ERROR_STATUSES: readonly number[] = [400, 403, 500];

/**
 * The key under which `sessionStorage` holds the session secret. A cookie would be less safe: the browser
 * would share it with other windows, and would send it to servers at other ports of the same host.
 */
const SESSION_STORAGE_KEY = 'session';

export const isSignedIn = (): boolean => sessionStorage.getItem(SESSION_STORAGE_KEY) !== null;

/**
 * Opens a session, and stores its secret. `proof` is the secret of a sign-in link, or a challenge that a
 * passkey has signed.
 */
export async function openSession(path: '/session' | '/sign-in', proof: object): Promise<void> {
  forgetSession();
  const { session } = await ask<{ readonly session: string }>(path, proof);
  sessionStorage.setItem(SESSION_STORAGE_KEY, session);
}

export const forgetSession = (): void => sessionStorage.removeItem(SESSION_STORAGE_KEY);

/**
 * The user who has signed in with a passkey, and the ids of their passkeys. `person` is undefined if a
 * sign-in link opened the session.
 */
export const session: { person: string | undefined; passkeys: readonly string[] } = {
  person: undefined,
  passkeys: [],
};

/**
 * Sends a POST with `input` as its body, or a GET if there is no `input`. Throws {@link ResponseError} for an
 * error of the daemon, and {@link ConnectionError} if it cannot be reached or a proxy answers in its place.
 */
export async function fetchFromDaemon(
  path: string,
  input?: object,
  signal: AbortSignal | null = null,
): Promise<Response> {
  const response = await fetch(path, {
    signal,
    method: input === undefined ? 'GET' : 'POST',
    headers: {
      authorization: `Bearer ${sessionStorage.getItem(SESSION_STORAGE_KEY) ?? ''}`,
      'content-type': 'application/json',
    },
    body: input === undefined ? null : JSON.stringify(input),
  }).catch(() => {
    throw new ConnectionError();
  });
  if (response.ok) return response;
  const { code, message, hint } = (await response.json().catch(() => undefined)) ?? {};
  if (ERROR_STATUSES.includes(response.status) && typeof code === 'string' && /^[A-Z_]+$/.test(code))
    throw new ResponseError(code, message, hint);
  throw new ConnectionError(response.status);
}

/** Like {@link fetchFromDaemon}, but parses the response as JSON. A proxy's page can have the status 200. */
export const ask = async <T>(path: string, input?: object, signal: AbortSignal | null = null): Promise<T> =>
  (await fetchFromDaemon(path, input, signal)).json().catch(() => {
    throw new ConnectionError();
  });
