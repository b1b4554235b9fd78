/** The interface through which commands use a party's keys, with or without a daemon. */
import type { PartyName } from '../core/errors.js';
import type { EventSink } from '../party/events.js';
import type { OperationName, ParamsOf } from '../party/operations/table.js';
import type { CommandParams, CommandResult, OperationResult } from '../service/schemas.js';
import type { CommandContext, SharedOptions } from './options.js';

/** The properties of a key that the parameters of an operation may depend on. */
export interface KeyProperties {
  readonly keyId: string;
  readonly kinds: readonly string[];
  readonly curve: string;
  /** The public key in hex, in the form that is shown to users. */
  readonly publicKey: string;
}

/**
 * Finds a key by name or id prefix, in the same way as an API call. If `path` is given, the result has the
 * derived public key.
 */
export type FindKey = (key: string | undefined, path: string | undefined) => Promise<KeyProperties>;

/** The API calls of a daemon that can also run directly on a state folder. */
export type KeyCommand = 'keys' | 'public-key' | 'backup' | 'backup-status' | 'erase' | 'freeze';

/** The keys of a party, whether its daemon holds them or this process has opened its state folder. */
export interface PartyKeys {
  run<N extends KeyCommand>(name: N, params: CommandParams<N>): Promise<CommandResult<N>>;
  /**
   * Runs an operation with the peers. Without a daemon, the peers must run the same command. Returns
   * undefined with `--detach`.
   */
  operate<N extends OperationName>(name: N, params: ParamsOf<N>): Promise<OperationResult<N> | undefined>;
  readonly findKey: FindKey;
}

export interface PartyAccess {
  readonly self: PartyName;
  readonly options: SharedOptions;
  readonly context: CommandContext;
  /** Receives progress events. */
  readonly emit?: EventSink;
  /**
   * Whether the command is the emergency stop (`keys freeze`), which must work without settings and without a
   * cluster file.
   */
  readonly isEmergency?: boolean;
  /** Whether to create the state folder if it does not exist. */
  readonly create?: boolean;
  /**
   * Whether to print a reminder, when the state folder is opened, for each deleted key whose share can now be
   * erased. Default: true.
   */
  readonly tellsDue?: boolean;
}
