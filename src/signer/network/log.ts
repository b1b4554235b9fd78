/** The logger interface, and a wrapper that limits how many lines are logged. */
import type { PartyName } from '../../core/errors.js';
import { Throttle } from './throttle.js';

/**
 * The only fields that are logged. `reason` is an error code, or a text that ecdsa-mpc has written itself. It
 * is never text from a peer.
 */
export interface LogFields {
  readonly peer?: PartyName;
  /**
   * For a line that a client has caused: the endpoint that the client used, such as the API or the console.
   */
  readonly door?: string | undefined;
  readonly address?: string;
  readonly reason?: string;
  /** The number of similar lines that this line summarises, if more than one. */
  readonly count?: number;
  /** For a line about a client's API call: the client's name. The next four fields describe the call. */
  readonly client?: string | undefined;
  readonly method?: string;
  readonly path?: string;
  readonly status?: number;
  readonly millis?: number;
  /** Further information about an error, such as its stack trace or its hint. */
  readonly detail?: string | undefined;
}

/** A pino logger, or one with the same methods. */
export interface TransportLogger {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
}

const LEFT_OUT =
  'further lines are left out for up to five minutes; `ecdsa-mpc history` has every refusal by a rule or an approver';

/**
 * Returns a logger that writes to `logger` with a rate limit. Each combination of level, peer, endpoint
 * (`door`) and message has its own limit. Lines of level `debug` are not limited, because the operator has
 * asked for them.
 *
 * When an endpoint reaches its limit, a notice immediately says that further lines are left out. People look
 * in this log to learn why a client's call has failed, so they must know that lines are missing.
 */
export function limitedLogger(logger: TransportLogger): TransportLogger {
  type Line = readonly [level: 'info' | 'warn' | 'error', fields: LogFields, message: string];
  const lines = new Throttle<Line>(([level, fields, message], count) =>
    logger[level](count === 1 ? fields : { ...fields, count }, message),
  );
  const at =
    (level: Line[0]): TransportLogger['info'] =>
    (fields, message) => {
      const { peer, door } = fields;
      lines.push(`${level} ${peer} ${door} ${message}`, [level, fields, message], () => {
        if (door !== undefined) logger[level]({ door, reason: `${door}: ${LEFT_OUT}` }, message);
      });
    };
  return {
    debug: (fields, message) => logger.debug(fields, message),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
  };
}
