/** What a page of the console has on the server. Its scripts are in ../page. */
import type { User } from '../../../service/parts.js';
import type { Service } from '../../../service/service.js';

/** A call from a window that has a session. */
export interface Asked {
  readonly service: Service;
  /** The query of a GET, or the JSON body of a POST. Nothing has checked it. */
  readonly order: Readonly<Record<string, unknown>>;
  /** The parts of the path that the route names with a colon. */
  readonly params: Readonly<Record<string, string>>;
  /** Who has signed in with a passkey. A session that a link has opened has no person. */
  readonly person: string | undefined;
  readonly user: User;
  /** Throws once the session has ended. For answers that take long. */
  readonly check: () => unknown;
}

/** An answer that is no JSON, and is made while the window reads it. */
export class Download {
  constructor(
    readonly type: string,
    private readonly texts: AsyncGenerator<string>,
  ) {}

  stream(): ReadableStream<Uint8Array> {
    return new ReadableStream({
      pull: async (controller) => {
        const { done, value } = await this.texts.next();
        if (done) controller.close();
        else controller.enqueue(Buffer.from(value));
      },
      cancel: async () => void (await this.texts.return(undefined)),
    });
  }
}

/** Returns the JSON of the answer, or a {@link Download}. The page gets the message and hint of an `MpcError`. */
export type Route = (asked: Asked) => object | Promise<object>;

export interface Section {
  /** The CSS that only this page needs. */
  readonly style: string;
  /** By method and path: `GET /keys/:id`. Every route needs a session. */
  readonly routes: Readonly<Record<`${'GET' | 'POST'} /${string}`, Route>>;
}
