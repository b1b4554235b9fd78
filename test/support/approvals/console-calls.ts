/** Calls the HTTP routes of a console as its web page does, but without a browser. */
import type { Authenticator } from './approvals.js';

export const callConsole = (origin: string, path: string, session = '', params?: object): Promise<Response> =>
  fetch(origin + path, {
    method: params === undefined ? 'GET' : 'POST',
    headers: { authorization: `Bearer ${session}` },
    body: params === undefined ? null : JSON.stringify(params),
  });

/** Returns the secret of a new session. */
export async function signIn(origin: string, person: string, authenticator: Authenticator): Promise<string> {
  const asked = await callConsole(origin, '/sign-in-challenge', '', { person });
  const { ticket, challenge } = (await asked.json()) as { ticket: string; challenge: string };
  const proof = authenticator.sign(challenge, { origin });
  const opened = await callConsole(origin, '/sign-in', '', { person, ticket, ...proof });
  return ((await opened.json()) as { session: string }).session;
}
