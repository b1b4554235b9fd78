/** Helpers of the commands that run one party, `--self`. */

import { createRequire } from 'node:module';
import type { ClusterConfig } from '../config/cluster.js';
import { asMpcError, describeError, MpcError, type PartyName } from '../core/errors.js';
import { asciiOnly } from '../core/untrusted.js';
import { limitedLogger, type TransportLogger } from '../network/log.js';
import type { EventSink } from '../party/events.js';
import type { PartyOptions } from '../party/party.js';
import { BriefNarrator, type NameOfKey } from './brief-narrator.js';
import { type CommandContext, LOG_LEVELS, type LogLevel, type SharedOptions } from './options.js';
import { printToStandardError, type Severity } from './standard-error.js';
import { humanSink, isRead, jsonSink, type OutputSink } from './ui.js';

/** Default of `--timeout` by security level. Safe primes take most of the time. */
const TIMEOUT_MILLIS = { 112: 90_000, 128: 300_000 } as const;

/** Default of `--connect-timeout`. */
const CONNECT_TIMEOUT_MILLIS = 300_000;

/** The party that `--self`, the environment or the files of this machine name. Throws `USAGE` when there is none. */
export function requireSelf({ self, selfDoubt }: SharedOptions, alternative = ''): PartyName {
  if (self !== undefined) return self;
  if (selfDoubt?.code === 'USAGE')
    throw new MpcError('USAGE', selfDoubt.message, { hint: `${selfDoubt.hint}${alternative}` });
  if (selfDoubt !== undefined) throw selfDoubt;
  throw new MpcError('USAGE', '--self is missing', {
    hint: `name this party, for example --self alice${alternative}`,
  });
}

/** Runs `body` with a sink for the events of `self`. If it fails, the sink gets an `error` event. Text goes to `talk`. `nameKeys` tells the sink where the names of keys are. */
export async function asParty(
  self: PartyName,
  { json, detach, verbose }: SharedOptions,
  body: (emit: OutputSink, nameKeys: (nameOf: NameOfKey) => void) => Promise<void>,
  talk: NodeJS.WriteStream = detach ? process.stderr : process.stdout,
): Promise<void> {
  let nameOf: NameOfKey | undefined;
  const brief = verbose ? undefined : new BriefNarrator(self, (keyId) => nameOf?.(keyId));
  const emit = json ? jsonSink : humanSink(self, talk, brief);
  try {
    await body(emit, (given) => {
      nameOf = given;
    });
  } catch (cause) {
    const error = asMpcError(cause);
    emit({ event: 'error', party: self, ...describeError(error) });
    throw error;
  }
}

/** The options of a party that the command line gives. */
export function partyOptions(
  { self, cluster, emit }: { self: PartyName; cluster: ClusterConfig; emit: EventSink },
  { timeout, connectTimeout, logLevel }: SharedOptions,
  { signal }: CommandContext,
): PartyOptions {
  return {
    cluster,
    self,
    signal,
    emit,
    timeoutMillis: timeout ?? TIMEOUT_MILLIS[cluster.security],
    connectTimeoutMillis: connectTimeout ?? CONNECT_TIMEOUT_MILLIS,
    logger: createLogger(self, logLevel),
  };
}

const require = createRequire(import.meta.url);

/** A daemon calls this at its start: its first warning may be that no file can be opened. */
export const loadPino = (): typeof import('pino') => require('pino');

/** A logger for lines of `level` and above. */
function createLogger(party: PartyName, level: LogLevel): TransportLogger {
  const writer = (severity: Severity): TransportLogger[Severity] => {
    let pino: TransportLogger | undefined;
    return (fields, message) => {
      if (LOG_LEVELS.indexOf(severity) > LOG_LEVELS.indexOf(level)) return;
      // Pino is loaded for the first line, since often there is none.
      pino ??= startPino(party, severity);
      pino[severity](fields, message);
    };
  };
  return limitedLogger({
    error: writer('error'),
    warn: writer('warn'),
    info: writer('info'),
    debug: writer('debug'),
  });
}

/** Log collectors know the level by its name, and the time in ISO 8601. */
function startPino(party: PartyName, severity: Severity): TransportLogger {
  const { pino } = loadPino();
  const options = {
    level: severity,
    base: { party },
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (name: string) => ({ level: name }) },
  };
  return pino(options, {
    write(line: string) {
      if (isRead(process.stderr)) printToStandardError(severity, asciiOnly(line.trimEnd()));
    },
  });
}
