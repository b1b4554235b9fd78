/** The keys of a party as commands see them, with or without a daemon. */
import type { PartyName } from '../core/errors.js';
import type { EventSink } from '../party/events.js';
import type { OperationName, OrderOf } from '../party/operations/table.js';
import type { CommandOrder, CommandResult, OperationResult } from '../service/schemas.js';
import type { CommandContext, SharedOptions } from './options.js';

/** What an order may depend on. */
export interface KeyFacts {
  readonly keyId: string;
  readonly kinds: readonly string[];
  readonly curve: string;
  /** As users get it, hex. */
  readonly publicKey: string;
}

/** Finds a key as an order does. With a `path`, the public key is the derived one. */
export type FindKey = (key: string | undefined, path: string | undefined) => Promise<KeyFacts>;

/** The commands of a daemon that also work on a state folder. */
export type KeyCommand = 'keys' | 'public-key' | 'backup' | 'backup-status' | 'erase' | 'freeze';

/** The keys of a party, whether its daemon holds them or this process has opened its state folder. */
export interface PartyKeys {
  run<N extends KeyCommand>(name: N, order: CommandOrder<N>): Promise<CommandResult<N>>;
  /** Runs an operation with the peers. Without a daemon, the peers must run the same command. A detached one has no result. */
  operate<N extends OperationName>(name: N, order: OrderOf<N>): Promise<OperationResult<N> | undefined>;
  readonly findKey: FindKey;
}

export interface PartyAccess {
  readonly self: PartyName;
  readonly options: SharedOptions;
  readonly context: CommandContext;
  /** Gets the events of progress. */
  readonly emit?: EventSink;
  /** The command is the emergency stop, which needs neither settings nor a cluster file. */
  readonly isEmergency?: boolean;
  /** Make the state folder if there is none. */
  readonly create?: boolean;
  /** Whether opening the state folder names the deleted keys whose shares can be erased. Default: yes. */
  readonly tellsDue?: boolean;
}
