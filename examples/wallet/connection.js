// The browser's connection to the server. Requests and answers are JSON, and the library's messages binary.
import { createParty } from 'ecdsa-mpc/protocol';
import { pack, unpack } from './common.js';

const ENDED = 'the connection to the server has ended';
let current;

/** Opens a connection as the holder `name`, unless it is open. Each has a party object of its own. */
export async function connect(token, name) {
  if (current?.name === name && current.socket.readyState === WebSocket.OPEN) return current;
  current?.socket.close();
  const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/${name}?token=${token}`);
  socket.binaryType = 'arraybuffer';
  await new Promise((resolve, reject) => {
    socket.onopen = resolve;
    socket.onerror = () => reject(new Error('no connection: open the link that the server has printed'));
  });

  const transport = {
    send: (to, message) => socket.send(pack(to, message)),
    subscribe(receive) {
      const listener = ({ data }) => typeof data !== 'string' && receive(...unpack(new Uint8Array(data)));
      socket.addEventListener('message', listener);
      return () => socket.removeEventListener('message', listener);
    },
  };
  const party = createParty({ self: name, transport });
  socket.addEventListener('close', () => party.close());

  /** Returns the server's answer. The worker's lock allows only one request at a time. */
  const answerTo = (session) =>
    new Promise((resolve, reject) => {
      socket.onclose = () => reject(new Error(ENDED));
      socket.onmessage = ({ data }) => {
        const answer = typeof data === 'string' ? JSON.parse(data) : undefined;
        if (answer?.session !== session) return;
        if (answer.error) reject(new Error(`the server refuses: ${answer.error}`));
        else resolve(answer.result);
      };
    });

  function send(request) {
    const session = crypto.randomUUID();
    socket.send(JSON.stringify({ ...request, session }));
    return session;
  }

  /** Gives up on a silent connection, because all tabs wait for the lock that the caller holds. */
  function ask(request, timeout = 30_000) {
    let timer;
    const silence = new Promise((_, reject) => {
      timer = setTimeout(() => {
        socket.close();
        reject(new Error('no answer has come in time'));
      }, timeout);
    });
    return Promise.race([answerTo(send(request)), silence]).finally(() => clearTimeout(timer));
  }

  /** Makes a call of the library that the server makes too. The server answers only to refuse. */
  async function takePart(session, call) {
    const refusal = new AbortController();
    answerTo(session).catch((error) => refusal.abort(error));
    try {
      return await call({ session, signal: refusal.signal });
    } catch (error) {
      if (error.code === 'TIMEOUT') socket.close();
      throw error.code === 'INTERRUPTED' ? refusal.signal.reason : error;
    }
  }

  const together = (request, call) => takePart(send(request), call);

  current = { name, socket, party, ask, takePart, together };
  return current;
}
