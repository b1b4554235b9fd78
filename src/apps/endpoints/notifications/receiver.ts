/**
 * The webhook of the chat service that receives notifications. Its URL is secret, so no error from this
 * module contains any part of the URL.
 */

import { Secret } from '../../../core/bytes.js';
import type { Clock } from '../../../core/clock.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import type { ChatFormat } from '../../../signer/config/chat-formats.js';
import type { NotificationSettings } from '../../../signer/config/notification-settings.js';
import type { HttpProxy } from '../../../signer/network/http-proxy.js';
import { certificatesIn, checkedUrl } from '../../../signer/service/clients/webhook.js';
import { displayPath, readPem, readText } from '../../../signer/storage/files/files.js';
import { checkPrivateFile } from '../../../signer/storage/files/private.js';
import { type PostResult, post } from '../webhooks/post.js';
import { type ChatMessage, type ChatService, serviceOf } from './formats.js';

export class ChatWebhook implements Disposable {
  readonly url: Secret;
  readonly ca: string | null;
  readonly service: ChatService;

  /**
   * `text` contains the URL. `source` says where the text came from, for error messages. Throws `CONFIG` or
   * `FILE`.
   */
  constructor(text: string, source: string, caFile?: string, format?: ChatFormat) {
    try {
      this.ca = caFile === undefined ? null : certificatesIn(readPem(caFile));
      // Reject whitespace inside the URL, because the URL parser would silently join several lines into one.
      const url = checkedUrl(/^\s*(\S+)\s*$/.exec(text)?.[1] ?? '');
      this.service = serviceOf(url, format);
      this.url = Secret.own(new TextEncoder().encode(url.href));
    } catch (error) {
      const { code, message } = asMpcError(error);
      if (code !== 'USAGE') throw error;
      throw new MpcError('CONFIG', `${source}: ${message}`, {
        hint: 'give only the URL of an incoming webhook, with https and without a password',
      });
    }
  }

  static read({ urlFile, ca, format }: NotificationSettings): ChatWebhook {
    checkPrivateFile(urlFile, 'store the URL again: ecdsa-mpc notifications setup');
    return new ChatWebhook(readText(urlFile), displayPath(urlFile), ca, format);
  }

  post(
    id: string,
    message: ChatMessage,
    clock: Clock,
    signal: AbortSignal,
    proxy?: HttpProxy,
  ): Promise<PostResult> {
    const url = new URL(new TextDecoder().decode(this.url.bytes));
    this.service.adjust?.(url);
    const body = JSON.stringify(this.service.bodyOf(message));
    return post({ url: url.href, ca: this.ca }, { id, body }, clock, signal, proxy);
  }

  [Symbol.dispose](): void {
    this.url[Symbol.dispose]();
  }
}
