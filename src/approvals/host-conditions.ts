/**
 * The conditions that an approval rule can put on the server of an SSH login. A login identifies its server
 * only by the host key, and several servers may share one host key. The login is then valid at all these
 * servers, so the rule must name all of them. If a server has several names, any one of them is enough.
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
import { joinedAbridged } from './wording.js';

/** Compares like `asHost`, but treats `*` as an ordinary character. */
const literally: ValueComparison = { allowed: asHost.allowed, forms: asHost.forms };

/** Whether a rule names a server. `server` is a comma-separated list of the server's names. */
function isNamed(server: string, wanted: readonly string[], lists: NamedLists): boolean {
  const isWanted = (name: string): boolean => {
    if (isHashed(name)) return itemsOf(wanted, lists).some((text) => isHashOf(name, text));
    // A name in `known_hosts` can itself be a pattern, and can match more than the same pattern in a rule. In
    // `known_hosts`, `*.example.com` also matches `a.b.example.com`. In a rule, it matches only names such as
    // `a.example.com`. So if `name` is a pattern, the rule must contain exactly the same text.
    return allows(wanted, name, lists, isHostPattern(name) ? literally : asHost);
  };
  return allows(wanted, server, lists, literally) || server.split(',').some(isWanted);
}

/** Returns the first of the server's names, for use in the reasons for a refusal. */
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
        // The rule also matches if it contains exactly the text of `host`. That text lists all names that
        // `known_hosts` has for the host key. If all these names are hashed, the text is the host key's
        // fingerprint.
        if (allows(wanted, host, lists, literally)) return;
        // The sample requests in a policy's `tests`, and older audit logs, have no `servers` field. In those
        // cases, `host` lists the servers, separated by spaces.
        const servers = facts.servers ?? host.split(' ');
        const other = servers.find((server) => !isNamed(server, wanted, lists));
        if (other === undefined) return;
        const allowed = allowedText(wanted, lists);
        yield servers.length === 1
          ? `the ${title} ${isHashed(other) ? shown(host) : nameOf(other)} is not ${allowed}`
          : `the ${title}s ${joinedAbridged(servers.map(nameOf), 4)} share the host key, and ${nameOf(other)} is not ${allowed}`;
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
