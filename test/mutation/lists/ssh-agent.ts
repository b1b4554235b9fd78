/** The ssh-agent. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a session-bind is not verified',
    file: 'endpoints/ssh/binding',
    edits: [['!isSignatureOf(hostKey, id, signature)', 'false']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a session-bind is accepted only with a valid signature of its server',
  },
  {
    name: 'a refused session-bind leaves the connection unrestricted',
    file: 'endpoints/ssh/binding',
    edits: [['this.#wasTried = true;', '']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a session-bind is accepted only with a valid signature of its server',
  },
  {
    name: 'a login may be for any session',
    file: 'endpoints/ssh/binding',
    edits: [['equalBytes(session, this.#login.id)', 'true']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a bound connection can log in only to its own session, and cannot be bound again',
  },
  {
    name: 'a login may be for any server',
    file: 'endpoints/ssh/binding',
    edits: [['equalBytes(hostKey, this.#login.hostKey)', 'true']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a bound connection can log in only to its own session, and cannot be bound again',
  },
  {
    name: 'a connection can be bound again',
    file: 'endpoints/ssh/binding',
    edits: [['if (this.#login !== undefined)', 'if (false)']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a bound connection can log in only to its own session, and cannot be bound again',
  },
  {
    name: 'a forwarded agent signs',
    file: 'endpoints/ssh/binding',
    edits: [['if (this.#mayBeForwarded)', 'if (false)']],
    test: 'endpoints/ssh-agent-limits',
    named: 'a forwarded connection',
  },
  {
    name: 'unknown flags are accepted',
    file: 'endpoints/ssh-agent',
    edits: [['(bytesToBigint(end) & ~KNOWN_FLAGS) === 0n', 'true']],
    test: 'endpoints/ssh-agent-limits',
    named: 'unknown flags',
  },
  {
    name: 'the connection of an active client is closed',
    file: 'endpoints/ssh/connections',
    edits: [['- ACTIVE_MILLIS', '+ 1']],
    test: 'endpoints/ssh-agent-limits',
    named: 'at the connection limit, the agent closes idle connections, then silent ones, and never',
  },
];
