/** The optional step of `setup` for applications: it turns on the API, and adds clients. */
import type { PartyName } from '../../../core/errors.js';
import { quoted } from '../../../core/untrusted.js';
import { setAt } from '../../../policy/authoring/json-edits.js';
import type { Rule } from '../../../policy/policy.js';
import { SSH_AGENT } from '../../../signer/api/client-schemas.js';
import type { Status } from '../../../signer/api/schemas.js';
import { clusterParty } from '../../../signer/config/cluster.js';
import { formatAddress } from '../../../signer/network/listener.js';
import { clientNameField } from '../../../signer/party/request-fields.js';
import { displayPath } from '../../../signer/storage/files/files.js';
import { add as addClient } from '../actions/clients.js';
import { editSettings } from '../settings-file.js';
import { applyFiles } from './daemon.js';
import { type Dialog, wrongAnswer } from './dialog.js';
import { done, type Finding, NOT_YET, open, unused } from './finding.js';
import { freeAddress } from './listeners.js';
import type { Machine } from './machine.js';
import { note, notesOf } from './notes.js';
import { wordsIn } from './parties.js';

const ADD = 'clients add NAME --keys KEY';

/** How many pages of its history a party searches for the clients of a lost machine. */
const HISTORY_PAGES = 10;
const PAGE_SIZE = 200;

const withoutAgent = (names: readonly string[]): string[] =>
  [...new Set(names)].filter((name) => name !== SSH_AGENT);

const clientsIn = (machine: Machine, isMeant: (from: Rule['from']) => boolean | undefined): string[] =>
  machine.policy()?.rules.flatMap(({ from, client = [] }) => (isMeant(from) ? client : [])) ?? [];

/** The clients of the peer `party` that the rules name, or whose recent requests this party has seen. */
export async function knownClientsOf(machine: Machine, party: PartyName): Promise<string[]> {
  const names = clientsIn(machine, (from) => from?.includes(party));
  let after: string | undefined;
  for (let page = 0; page < HISTORY_PAGES; page++) {
    const { requests, more } = await machine.ask('history', { limit: PAGE_SIZE, after });
    names.push(...requests.flatMap(({ from, client }) => (from === party && client ? client : [])));
    if (!more) break;
    after = requests.at(-1)?.id;
  }
  return withoutAgent(names);
}

const clientsOf = async (machine: Machine): Promise<string[]> =>
  (await machine.ask('clients', {})).clients.map(({ name }) => name);

/** The clients that the lost machine had, or that a rule expects at this party and no other. */
function missingClients(machine: Machine, present: readonly string[]): string[] {
  const named = clientsIn(machine, (from) => from?.every((party) => party === machine.self));
  return withoutAgent([...(notesOf(machine).clients ?? []), ...named]).filter(
    (name) => !present.includes(name),
  );
}

export async function applicationsFinding(machine: Machine, status: Status | undefined): Promise<Finding> {
  if (status === undefined) return NOT_YET;
  const { api, pkcs11 } = machine.settings();
  const clients = await clientsOf(machine);
  const missing = missingClients(machine, clients);
  if (missing.length > 0) return open(`${missing.join(', ')} had or needs a client here, and has none`, ADD);
  const [problem] = [...(status.webhookProblems ?? []), ...(status.keySetProblems ?? [])];
  if (problem !== undefined) return open(problem, 'status');
  if (clients.length === 0 && api?.publicJwks) return done('only public key sets');
  if (clients.length === 0)
    return api ? open('the API is on, but has no client', ADD) : unused('none; this step is optional');
  if (api !== undefined) return done(`${clients.join(', ')}, at ${api.address}`);
  if (pkcs11 !== undefined) return done(`${clients.join(', ')}, through PKCS#11`);
  const command = `set "api" in ${displayPath(machine.settingsFile)}`;
  return { done: false, text: `the API is off, so ${clients.join(', ')} cannot connect`, command };
}

export async function chooseApplications(machine: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    "An application calls this party's API as a client, with a secret of its own. Its requests need approval like any others. " +
      'A build pipeline needs no secret: see docs/develop/pipelines.md.',
  );
  for (;;) {
    const clients = await clientsOf(machine);
    const { api, pkcs11 } = machine.settings();
    if (clients.length > 0 && !api && !pkcs11) await chooseApi(machine, dialog);
    await applyFiles(machine, dialog);
    const missing = missingClients(machine, clients);
    if (missing.length > 0)
      dialog.explain(
        `These need a client here, with a new secret and their webhook, if any: ${missing.join(', ')}`,
      );
    const name = await dialog.ask('Name of an application, or Enter to go on', (answer) =>
      newName(answer, clients),
    );
    if (name === '') return await forgetLostClients(machine, dialog, clients);
    if (!machine.settings().api) await chooseApi(machine, dialog);
    await applyFiles(machine, dialog);
    await askClient(machine, dialog, name);
  }
}

function newName(answer: string, clients: readonly string[]): string {
  if (clients.includes(answer)) throw wrongAnswer(`there is a client ${answer} already`);
  if (answer === '' || (clientNameField.safeParse(answer).success && answer !== SSH_AGENT)) return answer;
  throw wrongAnswer(
    `${quoted(answer)} cannot be the name of a client`,
    'use up to 40 lower-case letters, digits and hyphens, a letter first',
  );
}

export async function chooseApi(machine: Machine, dialog: Dialog): Promise<void> {
  dialog.explain('On 127.0.0.1, the API serves only this machine. For other machines, type 0.0.0.0:8443.');
  const { api } = machine.settings();
  const address = await dialog.ask(
    'The API listens on',
    (answer) => freeAddress(machine, 'api', answer),
    api?.address ?? '127.0.0.1:8443',
  );
  const undo = editSettings(machine.settingsFile, (text) => setAt(text, ['api', 'address'], address));
  try {
    // An API without TLS may only have a loopback address.
    machine.settings();
  } catch (error) {
    undo();
    throw error;
  }
}

async function askClient(machine: Machine, dialog: Dialog, name: string): Promise<void> {
  const { self, options, context } = machine;
  const held = (await machine.keys()).map(({ keyId, name: keyName = keyId }) => keyName);
  if (held.length === 0) return dialog.explain(`${self} has no key yet, so the client must wait.`);
  const keys = await dialog.ask(
    `Keys with which ${name} may sign`,
    async (answer) => {
      const words = wordsIn(answer);
      if (words.length === 0) throw wrongAnswer('no key is named', '`ecdsa-mpc keys` lists them');
      for (const key of words) await machine.ask('public-key', { key });
      return words;
    },
    held.length === 1 ? held[0] : '',
  );
  await dialog.ask(`URL at which ${name} receives results, or Enter for none`, (webhook) =>
    addClient(name, { ...options, keys, may: ['sign'], ...(webhook !== '' && { webhook }) }, context),
  );
  const api = machine.settings().api!;
  const cluster = machine.cluster();
  const host = api.host === '0.0.0.0' || api.host === '::' ? clusterParty(cluster, self).host : api.host;
  dialog.explain(
    'Store the secret now, because it is shown only once. The application sends id and secret, joined by a dot, ' +
      `as a bearer token to ${api.tls ? 'https' : 'http'}://${formatAddress({ host, port: api.port })}, and must trust ${displayPath(cluster.caCertPath)}. ` +
      'For other permissions than signing, see `ecdsa-mpc clients add --help`.',
  );
}

async function forgetLostClients(
  machine: Machine,
  dialog: Dialog,
  present: readonly string[],
): Promise<void> {
  const lost = notesOf(machine).clients?.filter((name) => !present.includes(name)) ?? [];
  if (lost.length === 0 || (await dialog.confirm(`Is ${lost.join(', ')} no longer needed here?`)))
    note(machine, { clients: undefined });
}
