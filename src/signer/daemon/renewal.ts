/**
 * Notices that a party's TLS certificate was renewed on disk, and uses the new certificate without a restart.
 */
import { asMpcError, type MpcError } from '../../core/errors.js';
import type { Party } from '../party/party.js';

const CHECK_EVERY_MILLIS = 60_000;

export interface RenewalOptions {
  readonly party: Pick<Party, 'certificateExpires' | 'renew'>;
  /** Called when the party has started to use a new certificate. */
  readonly renewed: (expires: Date) => void;
  /**
   * Called with the reason why the certificate on disk cannot be used. The same reason is not reported twice
   * in a row. The party keeps its current certificate.
   */
  readonly unfit: (error: MpcError) => void;
}

export class CertificateRenewal implements Disposable {
  readonly #options: RenewalOptions;
  readonly #timer: NodeJS.Timeout;
  #lastErrorMessage = '';
  #checking: Promise<void> | undefined;

  constructor(options: RenewalOptions) {
    this.#options = options;
    this.#timer = setInterval(() => void this.check(), CHECK_EVERY_MILLIS).unref();
  }

  /** Checks the files on disk now, unless a check is already running. */
  check(): Promise<void> {
    this.#checking ??= this.#check().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  async #check(): Promise<void> {
    const { party, renewed, unfit } = this.#options;
    try {
      // The certificate and its private key are separate files, which are replaced one after the other. If
      // they do not match yet, they may match at the next check.
      if (await party.renew()) renewed(party.certificateExpires);
      this.#lastErrorMessage = '';
    } catch (cause) {
      const error = asMpcError(cause);
      if (error.message === this.#lastErrorMessage) return;
      this.#lastErrorMessage = error.message;
      unfit(error);
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
