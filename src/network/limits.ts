/** The limits of the transport: sizes and times. */

/** The maximum value of a frame's length prefix. */
export const MAX_FRAME_BYTES = 4 * 1024 * 1024;

/**
 * The maximum size of an application message: a frame without its type (one byte) and its sequence number
 * (six bytes).
 */
export const MAX_MESSAGE_BYTES = MAX_FRAME_BYTES - 7;

/**
 * The maximum size of a hello of any version. It is this large because a hello of version 1 lists all
 * parties.
 */
export const MAX_HELLO_BYTES = 16 * 1024;

export interface TransportLimits {
  /** The time limit from the TCP connection until the peer's hello arrives. */
  readonly handshakeMillis: number;
  /** The interval between pings on an established connection. */
  readonly pingMillis: number;
  /** If no byte arrives from the peer for this long, the connection is closed and established again. */
  readonly silentMillis: number;
  /**
   * If no byte arrives from the peer for this long, the peer is declared lost, and operations with it end.
   * Must be longer than `silentMillis`.
   */
  readonly goneMillis: number;
  /**
   * The first pause before dialling again. Each failure doubles the pause, up to `redialMaxMillis`. Half of
   * each pause is random.
   */
  readonly redialMillis: number;
  readonly redialMaxMillis: number;
  /** How long `close` waits by default until queued messages are acknowledged. */
  readonly closeMillis: number;
  /** A peer is declared lost if more bytes than this are queued for it. */
  readonly queuedBytes: number;
  /** A peer is declared lost if messages are queued for it, and it has acknowledged none for this long. */
  readonly unacknowledgedMillis: number;
  /**
   * The maximum number of incoming connections that are not authenticated yet. A further connection evicts an
   * older one.
   */
  readonly unauthenticated: number;
}

export const DEFAULT_LIMITS: TransportLimits = {
  handshakeMillis: 10_000,
  pingMillis: 2_500,
  silentMillis: 7_500,
  goneMillis: 15_000,
  redialMillis: 100,
  redialMaxMillis: 2_000,
  closeMillis: 500,
  // This is several times what honest parties have in flight: at most 16 MiB of requests, and 2 MiB for each
  // running session.
  queuedBytes: 64 * 1024 * 1024,
  // This is enough to transfer the largest protocol message at 300 kbit/s.
  unacknowledgedMillis: 60_000,
  unauthenticated: 128,
};
