/** What the package needs of a way to a daemon. The types stand alone, so that a user's compiler reads no inner ones. */

export interface Door {
  publicKey(key: string | undefined, path: string | undefined): Promise<KeyFacts>;
  sign(order: SignOrder, signal: AbortSignal | undefined): Promise<Signed>;
}

/** The address where a daemon serves applications, and the secrets of a client. */
export interface HttpsAddress {
  /** The daemon's URL, such as `https://localhost:8443`, or `https://gateway.example/mpc` behind a proxy. */
  readonly url: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** PEM of the authority that issued the daemon's certificate. Default: those that Node.js trusts. */
  readonly ca?: string | undefined;
}

export interface KeyFacts {
  readonly keyId: string;
  readonly curve: string;
  /** SEC 1 uncompressed, hex. */
  readonly publicKey: string;
  readonly pem: string;
  readonly path?: string | undefined;
  readonly ethereum?: string | undefined;
}

export interface SignOrder {
  readonly key: string;
  readonly items: {
    readonly kind: string | undefined;
    readonly message: Uint8Array;
    readonly path: string | undefined;
  }[];
}

export interface Signed {
  /** `r` and `s` are hex. Missing when another party was the receiver. */
  readonly signatures?:
    | readonly { readonly r: string; readonly s: string; readonly recovery: number }[]
    | undefined;
}
