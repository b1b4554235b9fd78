/**
 * The size limits and time limits for connections between parties.
 *
 * Data is sent in length-prefixed units called frames. The first frame of each side is the hello, in which it
 * introduces itself. If a peer is *declared lost*, the messages that are queued for it are dropped, and the
 * operations with it fail.
 *
 * The limits on a peer's answers count only the time in which this process runs, and not its own stalls.
 */

/** The maximum value of a frame's length prefix. */
export const MAX_FRAME_BYTES = 4 * 1024 * 1024;

/**
 * The maximum size of an application message. This is the maximum size of a frame, minus one byte for the
 * frame's type and six bytes for its sequence number.
 */
export const MAX_MESSAGE_BYTES = MAX_FRAME_BYTES - 7;

/**
 * The maximum size of a hello, in any version of the protocol. The limit is this high because a hello of
 * version 1 lists all parties.
 */
export const MAX_HELLO_BYTES = 16 * 1024;

export interface TransportLimits {
  /**
   * How long the peer may take to send its hello, counted from the start of the TCP connection. The dialling
   * side allows up to four times as long after attempts that the peer accepted, but answered too slowly.
   */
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
   * Replaces `goneMillis` while there is evidence that the peer is only busy: it has authenticated itself in
   * a handshake that is still in progress.
   */
  readonly busyMillis: number;
  /**
   * Whether an open port is such evidence too. The system accepts connections for a process that is stalled,
   * but not for one that has ended. Leave this off if another party can take the place of a stalled peer.
   */
  readonly waitsAtOpenPort: boolean;
  /**
   * The pause before the first attempt to connect again. Each failure doubles the pause, up to
   * `redialMaxMillis`. Each pause is shortened by a random amount of up to half.
   */
  readonly redialMillis: number;
  readonly redialMaxMillis: number;
  /**
   * How long the party whose name sorts first waits to be dialled, before it dials too. This is longer than
   * `redialMaxMillis`, so that the two sides seldom dial at once.
   */
  readonly dialBackMillis: number;
  /** How long `TlsTransport.close` waits by default for the peers to acknowledge the queued messages. */
  readonly closeMillis: number;
  /** A peer is declared lost if more bytes than this are queued for it. */
  readonly queuedBytes: number;
  /** A peer is declared lost if messages are queued for it, and it has acknowledged none for this long. */
  readonly unacknowledgedMillis: number;
  /**
   * The maximum number of incoming connections that are not authenticated yet. When one more arrives, an
   * older one is dropped.
   */
  readonly unauthenticated: number;
}

export const DEFAULT_LIMITS: TransportLimits = {
  handshakeMillis: 10_000,
  pingMillis: 2_500,
  silentMillis: 7_500,
  goneMillis: 15_000,
  busyMillis: 60_000,
  waitsAtOpenPort: false,
  redialMillis: 100,
  redialMaxMillis: 2_000,
  dialBackMillis: 3_000,
  closeMillis: 500,
  // This is several times what an honest party leaves unacknowledged: at most 16 MiB of requests, plus 2 MiB
  // for each run of a protocol that is in progress.
  queuedBytes: 64 * 1024 * 1024,
  // This is enough to transfer the largest protocol message at 300 kbit/s.
  unacknowledgedMillis: 60_000,
  unauthenticated: 128,
};
