/** What is logged, and how much of it. */
import type { PartyName } from '../core/errors.js';
import { Throttle } from './throttle.js';

/** The only fields that are logged. Reasons are texts of this program or error codes, never text from a peer. */
export interface LogFields {
  readonly peer?: PartyName;
  /** The socket whose programs have caused the line. */
  readonly door?: string | undefined;
  readonly address?: string;
  readonly reason?: string;
  /** How many such lines this one stands for, if more than one. */
  readonly count?: number;
  /** Of a request that a client of the daemon made. */
  readonly client?: string | undefined;
  readonly method?: string;
  readonly path?: string;
  readonly status?: number;
  readonly millis?: number;
  /** Where an error of this program came from. */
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
 * Writes to `logger`, within limits for each level, peer, endpoint and message. Lines of level `debug` are not limited: somebody has
 * asked for them. A endpoint says at once that it has reached its limit, since the users of its programs look here for reasons.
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
