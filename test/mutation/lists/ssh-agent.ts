/** The ssh-agent. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a session-bind is not verified',
    file: 'doors/ssh/binding',
    edits: [['!isSignatureOf(hostKey, id, signature)', 'false']],
    test: 'doors/ssh-agent-limits',
    named: 'counts only with the signature',
  },
  {
    name: 'a refused session-bind leaves the connection free',
    file: 'doors/ssh/binding',
    edits: [['this.#wasTried = true;', '']],
    test: 'doors/ssh-agent-limits',
    named: 'counts only with the signature',
  },
  {
    name: 'a login is for any session',
    file: 'doors/ssh/binding',
    edits: [['equalBytes(session, this.#login.id)', 'true']],
    test: 'doors/ssh-agent-limits',
    named: 'its own session only',
  },
  {
    name: 'a login is for any server',
    file: 'doors/ssh/binding',
    edits: [['equalBytes(hostKey, this.#login.hostKey)', 'true']],
    test: 'doors/ssh-agent-limits',
    named: 'its own session only',
  },
  {
    name: 'a connection is bound again',
    file: 'doors/ssh/binding',
    edits: [['if (this.#login !== undefined)', 'if (false)']],
    test: 'doors/ssh-agent-limits',
    named: 'its own session only',
  },
  {
    name: 'a forwarded agent signs',
    file: 'doors/ssh/binding',
    edits: [['if (this.#mayBeForwarded)', 'if (false)']],
    test: 'doors/ssh-agent-limits',
    named: 'a forwarded connection',
  },
  {
    name: 'unknown flags pass',
    file: 'doors/ssh-agent',
    edits: [['(bytesToBigint(end) & ~KNOWN_FLAGS) === 0n', 'true']],
    test: 'doors/ssh-agent-limits',
    named: 'unknown flags',
  },
  {
    name: 'an active client is closed',
    file: 'doors/ssh/connections',
    edits: [['- ACTIVE_MILLIS', '+ 1']],
    test: 'doors/ssh-agent-limits',
    named: 'a full agent',
  },
];
