/** Calls through an HTTP proxy. */
import type { Mutant } from '../mutant.js';

const test = 'endpoints/proxy';

export const mutants: readonly Mutant[] = [
  {
    name: 'any certificate of a proxy is accepted',
    file: 'network/http-proxy',
    edits: [['rejectUnauthorized: true', 'rejectUnauthorized: false']],
    test,
    named: 'an HTTPS proxy with an untrusted certificate gets no password',
  },
  {
    name: 'a tunnel that the proxy has refused is used',
    file: 'network/http-proxy',
    edits: [['status >= 200 && status < 300', 'true']],
    test,
    named: "a proxy's refusal is never taken for the receiver's answer",
  },
  {
    name: 'messages to loopback leave the machine through the proxy',
    file: 'endpoints/configured-proxy',
    edits: [['[...LOOPBACK, ...noProxy]', 'noProxy']],
    test,
    named: 'loopback and the hosts of noProxy are called directly',
  },
  {
    name: "other users may read the proxy's password",
    file: 'endpoints/configured-proxy',
    edits: [['checkPrivateFile(file, hint);', '']],
    test,
    named: 'a wrong proxy setting is refused with its cause',
  },
  {
    name: "the proxy's URL in the settings may contain a password",
    file: 'config/proxy-settings',
    edits: [['if (hasAtSign ||', 'if (']],
    test,
    named: 'a wrong proxy setting is refused with its cause',
  },
];
