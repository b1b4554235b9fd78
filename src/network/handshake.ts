/**
 * Turns a new TLS connection into the connection of a link. The dialling side judges the certificate and sends its hello.
 * The listening side judges the certificate and that hello before it sends its own. So when the link is up at the dialling
 * side, both sides have accepted it. A side that refuses tells the other why.
 */
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { equalBytes } from '../core/bytes.js';
import { UndecodableError } from '../core/codec.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { versionsDiffer } from '../protocol/session/hello.js';
import { judgePeer, type KnownParty, type ShownCertificate } from './certificate.js';
import { Connection } from './connection.js';
import type { Frame } from './frame.js';
import { decodeHello, encodeHello, type Hello, helloVersion, TRANSPORT_VERSION } from './hello.js';
import type { Link } from './link.js';
import {
  decodeRefusal,
  encodeRefusal,
  REFUSALS,
  type Refusal,
  refusalByPeer,
  refusalOfPeer,
} from './refusal.js';

/** What a handshake needs to know of the cluster. */
export interface Cluster {
  readonly self: PartyName;
  readonly parties: readonly KnownParty[];
  readonly authorities: readonly X509Certificate[];
  link(peer: PartyName): Link;
}

/** Why a connection cannot be used. The peer is told `refusal`, if given. */
export class HandshakeError extends Error {
  readonly refusal: Refusal | undefined;

  constructor(problem: string, refusal?: Refusal) {
    super(problem);
    this.name = 'HandshakeError';
    this.refusal = refusal;
  }
}

const refused = (refusal: Refusal): HandshakeError => new HandshakeError(refusalOfPeer(refusal), refusal);

/**
 * The dialling side: attaches the connection over `socket` to `link` and returns it. Throws {@link HandshakeError},
 * `DISAGREEMENT`, or the error that ended the socket.
 */
export async function greet(cluster: Cluster, link: Link, socket: TLSSocket): Promise<Connection> {
  const connection = new Connection(socket);
  try {
    const verdict = judgePeer(socket, cluster.authorities, cluster.self, cluster.parties);
    if (verdict.refusal !== undefined) throw refused(verdict.refusal);
    if (verdict.party !== link.peer) throw refused('other-party');
    const introduction = link.introduction();
    sayHello(cluster, connection, introduction);
    const hello = readHello(link, await connection.next());
    // The link may have given the peer up meanwhile. Then the incarnation in this side's hello is out of date.
    if (!equalBytes(introduction.incarnation, link.introduction().incarnation)) {
      throw new HandshakeError('given up during the handshake');
    }
    const refusal = link.meet(hello);
    if (refusal !== undefined) throw refused(refusal);
    link.attach(connection, verdict.certificate);
    return connection;
  } catch (error) {
    if (error instanceof MpcError) link.disagree(error);
    turnAway(connection, error);
    throw error;
  }
}

/** The listening side: attaches the connection to the link of the party that has dialled. Throws like {@link greet}. */
export async function welcome(cluster: Cluster, socket: TLSSocket): Promise<void> {
  const connection = new Connection(socket);
  try {
    const { link, certificate } = callerOf(cluster, socket);
    try {
      await meetCaller(cluster, link, connection);
      link.attach(connection, certificate);
    } catch (error) {
      if (!(error instanceof MpcError)) link.note((error as Error).message);
      throw error;
    }
  } catch (error) {
    turnAway(connection, error);
    throw error;
  }
}

/** The link of the party that has dialled, and its certificate. */
function callerOf(
  cluster: Cluster,
  socket: TLSSocket,
): { readonly link: Link; readonly certificate: ShownCertificate } {
  const verdict = judgePeer(socket, cluster.authorities, cluster.self, cluster.parties);
  if (verdict.refusal === undefined)
    return { link: cluster.link(verdict.party), certificate: verdict.certificate };
  if (verdict.claimed !== undefined && verdict.claimed !== cluster.self) {
    const problem = `a connection in the name of this peer was refused: ${REFUSALS[verdict.refusal]}`;
    cluster.link(verdict.claimed).noteHearsay(problem);
  }
  throw refused(verdict.refusal);
}

/** Exchanges hellos with the party that has dialled. */
async function meetCaller(cluster: Cluster, link: Link, connection: Connection): Promise<void> {
  const hello = await hearHello(cluster, link, connection);
  // Of each pair the later name dials. In version 0.1.0 it was the later one in cluster.json.
  if (link.peer < cluster.self) throw refused('malformed');
  const refusal = link.meet(hello);
  if (refusal !== undefined) throw refused(refusal);
  sayHello(cluster, connection, link.introduction());
}

async function hearHello(cluster: Cluster, link: Link, connection: Connection): Promise<Hello> {
  const frame = await connection.next();
  try {
    return readHello(link, frame);
  } catch (error) {
    if (error instanceof MpcError) {
      // Answer all the same: then the user of the peer sees the disagreement with both versions, too.
      sayHello(cluster, connection, link.introduction());
      // When this side knows of it, its process may end at once.
      void connection.closed.then(() => link.disagree(error));
    }
    throw error;
  }
}

function sayHello(
  { self }: Cluster,
  connection: Connection,
  introduction: Pick<Hello, 'incarnation' | 'resume'>,
): void {
  connection.write({ kind: 'hello', body: encodeHello({ from: self, ...introduction }) });
}

/** The peer's hello in its first frame. Throws `DISAGREEMENT` when it is of another version. */
function readHello(link: Link, frame: Frame): Hello {
  if (frame.kind === 'refusal') throw new HandshakeError(refusalByPeer(decodeRefusal(frame.body)));
  if (frame.kind !== 'hello') throw refused('malformed');
  try {
    const version = helloVersion(frame.body);
    if (version !== TRANSPORT_VERSION)
      throw versionsDiffer(link.peer, version, TRANSPORT_VERSION, 'transport');
    const hello = decodeHello(frame.body);
    if (hello.from !== link.peer) throw refused('other-name');
    return hello;
  } catch (error) {
    if (error instanceof UndecodableError) throw refused('malformed');
    throw error;
  }
}

/** Ends a connection that cannot be used, and tells the peer the reason if there is one for it. */
function turnAway(connection: Connection, error: unknown): void {
  const refusal = error instanceof HandshakeError ? error.refusal : undefined;
  if (refusal === undefined) connection.end('the handshake failed');
  else connection.end(refusalOfPeer(refusal), { kind: 'refusal', body: encodeRefusal(refusal) });
}
