/** The interface through which commands use a party's keys, with or without a daemon. */

import type { PartyName } from '../../core/errors.js';
import type { CommandParams, CommandResult, OperationResult } from '../../signer/api/schemas.js';
import type { EventSink } from '../../signer/party/events.js';
import type { OperationName, ParamsOf } from '../../signer/party/operations/table.js';
import type { CommandContext, SharedOptions } from './options.js';

/** The properties of a key that a command may need in order to build the parameters of an operation. */
export interface KeyProperties {
  readonly keyId: string;
  readonly kinds: readonly string[];
  readonly curve: string;
  /** The public key in hex, in the form that is shown to users. */
  readonly publicKey: string;
}

/**
 * Finds a key by its name or by the first digits of its id, as the daemon's API does. If a derivation `path`
 * is given, `publicKey` in the result is the public key of the derived key.
 */
export type FindKey = (key: string | undefined, path: string | undefined) => Promise<KeyProperties>;

/** The API calls of a daemon that can also run directly on a state folder. */
export type KeyCommand = 'keys' | 'public-key' | 'backup' | 'backup-status' | 'erase' | 'freeze' | 'lock-key';

/**
 * Access to the keys of a party. The calls go to the party's daemon, or else work directly on its state
 * folder.
 */
export interface PartyKeys {
  run<N extends KeyCommand>(name: N, params: CommandParams<N>): Promise<CommandResult<N>>;
  /**
   * Runs an operation, such as signing, together with the peers. Without a daemon, the operators of the peers
   * must run the same command. With `--detach`, does not wait for the result and returns undefined.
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
   * Whether the command is an emergency stop, which must work without settings. `keys freeze` needs no
   * cluster file either.
   */
  readonly isEmergency?: boolean;
  /** Whether the command calls `operate`. */
  readonly isOperation?: boolean;
  /** Whether to create the state folder if it does not exist. */
  readonly create?: boolean;
  /**
   * Whether to print reminders when the state folder is opened. A reminder says that the waiting period of a
   * deleted key is over, so its share can be erased. Default: true.
   */
  readonly tellsDue?: boolean;
}
