/**
 * The webhook of the chat service that receives notifications. Its URL is secret, so no error from this
 * module contains any part of the URL.
 */
import type { NotificationSettings } from '../../config/notification-settings.js';
import { Secret } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { asMpcError, MpcError } from '../../core/errors.js';
import type { HttpProxy } from '../../network/http-proxy.js';
import { certificatesIn, checkedUrl } from '../../service/clients/webhook.js';
import { displayPath, readPem, readText } from '../../storage/files/files.js';
import { checkPrivateFile } from '../../storage/files/private.js';
import { post, type WebhookMessage } from '../webhooks/post.js';

export class ChatWebhook implements Disposable {
  readonly url: Secret;
  readonly ca: string | null;

  /**
   * `text` contains the URL. `source` says where the text came from, for error messages. Throws `CONFIG` or
   * `FILE`.
   */
  constructor(text: string, source: string, caFile?: string) {
    try {
      this.ca = caFile === undefined ? null : certificatesIn(readPem(caFile));
      // Reject whitespace inside the URL, because the URL parser would silently join several lines into one.
      this.url = Secret.own(new TextEncoder().encode(checkedUrl(/^\s*(\S+)\s*$/.exec(text)?.[1] ?? '').href));
    } catch (error) {
      const { code, message } = asMpcError(error);
      if (code !== 'USAGE') throw error;
      throw new MpcError('CONFIG', `${source}: ${message}`, {
        hint: 'give only the URL of an incoming webhook, with https and without a password',
      });
    }
  }

  static read({ urlFile, ca }: NotificationSettings): ChatWebhook {
    checkPrivateFile(urlFile, 'store the URL again: ecdsa-mpc notifications setup');
    return new ChatWebhook(readText(urlFile), displayPath(urlFile), ca);
  }

  /** Posts a message. Resolves to undefined on success, and otherwise to the reason for the failure. */
  async post(
    message: WebhookMessage,
    clock: Clock,
    signal: AbortSignal,
    proxy?: HttpProxy,
  ): Promise<string | undefined> {
    const url = new TextDecoder().decode(this.url.bytes);
    const outcome = await post({ url, ca: this.ca }, message, clock, signal, proxy);
    if (typeof outcome === 'string') return outcome;
    return outcome >= 200 && outcome < 300 ? undefined : `status ${outcome}`;
  }

  [Symbol.dispose](): void {
    this.url[Symbol.dispose]();
  }
}
