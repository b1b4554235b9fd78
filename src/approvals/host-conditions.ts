/**
 * The conditions on the server of an SSH login. Several servers may share the login's host key. A rule must
 * name all of them, and may use any one name of each server.
 */
import { isHashed, isHashOf, isHostPattern } from '../content/ssh/host-names.js';
import {
  allowedText,
  allows,
  asHost,
  itemsOf,
  type NamedLists,
  shown,
  type ValueComparison,
} from './comparisons.js';
import { type ConditionContext, ofEach, oneText } from './condition.js';
import { some } from './wording.js';

const literally: ValueComparison = { allowed: asHost.allowed, forms: asHost.forms };

/** Whether a rule names a server. `server` is a comma-separated list of the server's names. */
function isNamed(server: string, wanted: readonly string[], lists: NamedLists): boolean {
  const isWanted = (name: string): boolean => {
    if (isHashed(name)) return itemsOf(wanted, lists).some((text) => isHashOf(name, text));
    // A pattern in known_hosts matches names of any depth, so it can cover more hosts than a pattern of the
    // rule. The rule must therefore contain such a pattern literally.
    return allows(wanted, name, lists, isHostPattern(name) ? literally : asHost);
  };
  return allows(wanted, server, lists, literally) || server.split(',').some(isWanted);
}

/** Returns the server's first name, for use in messages. */
const nameOf = (server: string): string =>
  isHashed(server) ? 'one with a hashed name' : shown(server.split(',')[0]!);

function serverCondition<K extends 'host' | 'claimedHost'>(fact: K, title: string, description: string) {
  return {
    ...oneText(fact, title, description),
    refusals: (wanted: string[] | undefined, judged: ConditionContext): Iterable<string> =>
      ofEach(judged, function* ({ facts }) {
        if (wanted === undefined) return;
        const { lists } = judged;
        const host: string | undefined = facts[fact];
        if (host === undefined) {
          yield `the ${title} is not known`;
          return;
        }
        // A rule may also contain the whole value literally: all names of a known_hosts line, or the
        // fingerprint of a key whose names are all hashed.
        if (allows(wanted, host, lists, literally)) return;
        // Policy tests and older audit logs have no `servers` field.
        const servers = facts.servers ?? host.split(' ');
        const other = servers.find((server) => !isNamed(server, wanted, lists));
        if (other === undefined) return;
        const allowed = allowedText(wanted, lists);
        yield servers.length === 1
          ? `the ${title} ${isHashed(other) ? shown(host) : nameOf(other)} is not ${allowed}`
          : `the ${title}s ${some(servers.map(nameOf), 4)} share the host key, and ${nameOf(other)} is not ${allowed}`;
      }),
    narrowsUse: true as const,
  };
}

export const host = serverCondition(
  'host',
  'server',
  '[server](../integrations/ssh.md#server-names) of an SSH login: any of its names, a [pattern](#name-patterns), or its fingerprint',
);

export const claimedHost = serverCondition(
  'claimedHost',
  'claimed server',
  'the [claimed server](../integrations/ssh.md#logins-that-name-no-server) of an SSH login that names none, written like `host`',
);
