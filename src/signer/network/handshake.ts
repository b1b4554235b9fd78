/**
 * Authenticates a new TLS connection, and attaches it to the peer's {@link Link}, the object that delivers
 * messages to that peer across reconnections.
 *
 * Each side begins with a message called the hello. It names the sender, and says which messages the sender
 * has already received. The side that has dialled (opened the connection) checks the peer's certificate, and
 * sends its hello first. The listening side checks the peer's certificate and hello, and only then answers
 * with its own hello.
 *
 * So when the dialling side treats the connection as established, both sides have accepted it. A side that
 * refuses the connection sends the reason to the other side.
 *
 * Either side may dial. A hello describes the link at one moment, so a side must not use two handshakes that
 * overlap. If both sides dial at once, both keep the connection from the party whose name sorts later.
 */
import type { TLSSocket } from 'node:tls';
import { equalBytes } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import { identifyPeer, type PeerTrust, type PresentedCertificate } from './certificate.js';
import { Connection } from './connection.js';
import type { Frame } from './frame.js';
import {
  decodeHello,
  encodeHello,
  type Hello,
  helloVersion,
  OtherVersionError,
  TRANSPORT_VERSION,
} from './hello.js';
import type { Link } from './link.js';
import {
  type ConnectionRefusal,
  decodeRefusal,
  encodeRefusal,
  REFUSALS,
  refusalByPeer,
  refusalOfPeer,
} from './refusal.js';

export interface HandshakeCluster extends PeerTrust {
  link(peer: PartyName): Link;
}

/** The reason why a connection cannot be used. If `refusal` is set, it is sent to the peer. */
export class HandshakeError extends Error {
  readonly refusal: ConnectionRefusal | undefined;

  constructor(problem: string, refusal?: ConnectionRefusal) {
    super(problem);
    this.name = 'HandshakeError';
    this.refusal = refusal;
  }
}

const refused = (refusal: ConnectionRefusal): HandshakeError =>
  new HandshakeError(refusalOfPeer(refusal), refusal);

const DIALLED_TWICE = 'both parties have dialled, and the other connection is used';

const isBusy = (link: Link): boolean => link.up || link.awaitingHello !== undefined;

/**
 * Runs the handshake at the dialling side. Wraps `socket` in a connection, attaches that connection to
 * `link`, and returns it. Throws {@link HandshakeError}, or the error that closed the socket, or
 * `DISAGREEMENT` if the peer runs an incompatible version.
 */
export async function handshakeAsDialler(
  cluster: HandshakeCluster,
  link: Link,
  socket: TLSSocket,
): Promise<Connection> {
  const connection = new Connection(socket);
  try {
    const verdict = identifyPeer(socket, cluster);
    if (verdict.refusal !== undefined) throw refused(verdict.refusal);
    if (verdict.party !== link.peer) throw refused('other-party');
    if (link.up) throw new HandshakeError(DIALLED_TWICE);
    const introduction = link.introduction();
    link.awaitingHello = connection;
    sendHello(cluster, connection, introduction);
    const hello = readHello(link, await connection.next());
    // While waiting for the answer, this side may have given up on the peer and reset the link. A reset
    // changes the link's random id (`incarnation`). The hello that was sent above then has the old id, so the
    // handshake must start again.
    if (!equalBytes(introduction.incarnation, link.introduction().incarnation)) {
      throw new HandshakeError('given up during the handshake');
    }
    const refusal = link.acceptHello(hello);
    if (refusal !== undefined) throw refused(refusal);
    link.attach(connection, verdict.certificate);
    return connection;
  } catch (error) {
    if (error instanceof OtherVersionError) link.disagree(error);
    refuseConnection(connection, error);
    throw error;
  } finally {
    link.awaitingHello = undefined;
  }
}

/**
 * Runs the handshake at the listening side. Attaches the connection to the link of the party that has
 * dialled. Throws like {@link handshakeAsDialler}. Calls `mayBeSpare` if the connection may end merely
 * because both parties have dialled.
 */
export async function handshakeAsListener(
  cluster: HandshakeCluster,
  socket: TLSSocket,
  mayBeSpare: () => void,
): Promise<void> {
  const connection = new Connection(socket);
  try {
    const { link, certificate } = callerOf(cluster, socket);
    if (link.peer < cluster.self || isBusy(link)) mayBeSpare();
    try {
      await exchangeHellos(cluster, link, connection);
      link.attach(connection, certificate);
    } catch (error) {
      if (!(error instanceof OtherVersionError)) link.note((error as Error).message);
      throw error;
    }
  } catch (error) {
    refuseConnection(connection, error);
    throw error;
  }
}

/**
 * Returns the link and the certificate of the party that has dialled. Throws if its certificate is refused.
 */
function callerOf(
  cluster: HandshakeCluster,
  socket: TLSSocket,
): { readonly link: Link; readonly certificate: PresentedCertificate } {
  const verdict = identifyPeer(socket, cluster);
  if (verdict.refusal === undefined)
    return { link: cluster.link(verdict.party), certificate: verdict.certificate };
  if (verdict.claimed !== undefined && verdict.claimed !== cluster.self) {
    const problem = `a connection in the name of this peer was refused: ${REFUSALS[verdict.refusal]}`;
    cluster.link(verdict.claimed).noteUnauthenticatedProblem(problem);
  }
  throw refused(verdict.refusal);
}

async function exchangeHellos(cluster: HandshakeCluster, link: Link, connection: Connection): Promise<void> {
  const hello = await receiveHello(cluster, link, connection);
  const isRival = link.noteHello(hello);
  // A hello from the earlier name never replaces a connection, because its sender may have abandoned it for
  // that very connection. If the connection is dead, this side notices within seconds.
  if (link.peer < cluster.self && isBusy(link))
    throw isRival ? refused('two-machines') : new HandshakeError(DIALLED_TWICE);
  link.awaitingHello?.end(DIALLED_TWICE);
  const refusal = link.acceptHello(hello);
  if (refusal !== undefined) throw refused(isRival ? 'two-machines' : refusal);
  sendHello(cluster, connection, link.introduction());
}

async function receiveHello(cluster: HandshakeCluster, link: Link, connection: Connection): Promise<Hello> {
  const frame = await connection.next();
  try {
    return readHello(link, frame);
  } catch (error) {
    if (error instanceof OtherVersionError) {
      // The peer runs an incompatible version. Send a hello anyway, so that the peer can show both version
      // numbers to its operator too.
      sendHello(cluster, connection, link.introduction());
      // Report the mismatch only after the connection has closed. The process may exit as soon as it learns
      // of the mismatch, and the hello must be sent first.
      void connection.closed.then(() => link.disagree(error));
    }
    throw error;
  }
}

function sendHello(
  { self }: HandshakeCluster,
  connection: Connection,
  introduction: Pick<Hello, 'incarnation' | 'resume'>,
): void {
  connection.write({ kind: 'hello', body: encodeHello({ from: self, ...introduction }) });
}

/**
 * Decodes the first data unit (frame) from the peer, which must be a hello. Throws `DISAGREEMENT` if the peer
 * uses another version of the network protocol.
 */
function readHello(link: Link, frame: Frame): Hello {
  if (frame.kind === 'refusal') throw new HandshakeError(refusalByPeer(decodeRefusal(frame.body)));
  if (frame.kind !== 'hello') throw refused('malformed');
  try {
    const version = helloVersion(frame.body);
    if (version !== TRANSPORT_VERSION) throw new OtherVersionError(link.peer, version);
    const hello = decodeHello(frame.body);
    if (hello.from !== link.peer) throw refused('other-name');
    return hello;
  } catch (error) {
    if (error instanceof UndecodableError) throw refused('malformed');
    throw error;
  }
}

/**
 * Ends a connection that cannot be used. If `error.refusal` gives a reason, that reason is sent to the peer.
 */
function refuseConnection(connection: Connection, error: unknown): void {
  const refusal = error instanceof HandshakeError ? error.refusal : undefined;
  if (refusal === undefined) connection.end('the handshake failed');
  else connection.end(refusalOfPeer(refusal), { kind: 'refusal', body: encodeRefusal(refusal) });
}
