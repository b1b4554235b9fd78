/**
 * Connects the cosign plug-in to a daemon. The connection is configured by environment variables, so that no
 * secret appears in a command-line argument.
 */
import { exec } from 'node:child_process';
import { promisify } from 'node:util';
import { MpcError } from '../../../core/errors.js';
import { savedText } from '../../../core/saved-text.js';
import { agentFor } from '../../../signer/network/http-proxy.js';
import { readBytes } from '../../../signer/storage/files/files.js';
import { unanswered } from '../../endpoints/poll.js';
import type { Endpoint, HttpsAddress, TokenAddress } from '../../sdk/endpoint.js';
import { HttpsEndpoint } from '../../sdk/https.js';
import { socketEndpoint } from '../../sdk/socket.js';
import { type Environment, proxyFor } from './proxy.js';

const TOKEN_COMMAND_MILLIS = 30_000;

/**
 * Returns the connection to the daemon. The environment must configure either the daemon's local control
 * socket, or an HTTPS URL with a client's credentials. Throws `USAGE` if it configures neither or both, or if
 * the credentials are missing or the proxy cannot be used. Throws `FILE` if the CA certificate cannot be
 * read.
 */
export function endpointOf(environment: Environment): Endpoint {
  const { ECDSA_MPC_SOCKET: socket, ECDSA_MPC_URL: url, ECDSA_MPC_CA_FILE: caFile } = environment;
  if (socket && !url) return socketEndpoint(socket);
  if (socket || !url)
    throw new MpcError('USAGE', `the environment names ${socket ? 'two daemons' : 'no daemon'}`, {
      hint: 'set either ECDSA_MPC_SOCKET to a control socket, such as state/alice/control.sock, or ECDSA_MPC_URL',
    });
  const credentials = credentialsIn(environment);
  const ca = caFile ? savedText(readBytes(caFile, { hint: 'correct ECDSA_MPC_CA_FILE' })) : undefined;
  const proxy = URL.canParse(url) ? proxyFor(new URL(url), environment) : undefined;
  return new HttpsEndpoint({ url, ca, ...credentials }, (base, signal) => agentFor(base, proxy, signal));
}

function credentialsIn(environment: Environment): Omit<HttpsAddress, 'url'> | Omit<TokenAddress, 'url'> {
  const { ECDSA_MPC_ACCESS_KEY_ID: accessKeyId, ECDSA_MPC_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const { ECDSA_MPC_TOKEN: token, ECDSA_MPC_TOKEN_COMMAND: command } = environment;
  const [credentials, another] = [
    ...(accessKeyId && secretAccessKey ? [{ accessKeyId, secretAccessKey }] : []),
    ...(token ? [{ token }] : []),
    ...(command ? [{ token: () => tokenFrom(command, environment) }] : []),
  ];
  if (credentials !== undefined && another === undefined) return credentials;
  throw new MpcError(
    'USAGE',
    `the environment names ${another ? 'two clients' : 'no client'} of the daemon`,
    {
      hint: 'set ECDSA_MPC_ACCESS_KEY_ID and ECDSA_MPC_SECRET_ACCESS_KEY as `ecdsa-mpc clients add` has shown them, or ECDSA_MPC_TOKEN, or ECDSA_MPC_TOKEN_COMMAND',
    },
  );
}

/** The error quotes neither the command nor its output, which may have secrets. */
async function tokenFrom(command: string, env: Environment): Promise<string> {
  const failure = (what: string): MpcError =>
    unanswered(
      new MpcError('UNREACHABLE', `ECDSA_MPC_TOKEN_COMMAND ${what}`, { hint: 'run it by itself to see why' }),
    );
  const { stdout } = await promisify(exec)(command, { env, timeout: TOKEN_COMMAND_MILLIS }).catch(
    ({ code }) => {
      throw failure(typeof code === 'number' ? `has ended with status ${code}` : 'has not ended in time');
    },
  );
  // A pipe such as `curl | jq` succeeds although the issuer is down.
  if (stdout.trim() === '') throw failure('has printed no token');
  return stdout;
}

export async function kindsOf(endpoint: Endpoint, id: string): Promise<readonly string[]> {
  // `endpoint.keys(x)` returns one page of the keys whose ids sort after `x`. To get the key `ab12` on that
  // page, pass `ab1`.
  const { keys } = await endpoint.keys(id.slice(0, -1));
  const kinds = keys.find(({ keyId }) => keyId === id)?.kinds;
  if (kinds !== undefined) return kinds;
  throw new MpcError('USAGE', `the daemon does not list the key ${id}`, { hint: 'see `ecdsa-mpc keys`' });
}
