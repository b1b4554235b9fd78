/**
 * The body that each chat service expects, and how it confirms a message. All bodies are built from the text
 * of `message.ts`, in which whatever users wrote is escaped and stands between backticks.
 */
import type { ChatFormat } from '../../../signer/config/chat-formats.js';
import { fieldOf } from '../webhooks/post.js';
import { idLiteralsOf, type Notification, requestIdLine } from './message.js';

export type ChatMessage = Notification & { readonly text: string };

export interface ChatService {
  readonly bodyOf: (message: ChatMessage) => object;
  /** Whether the body of an answer with status 200 says that the message is in the channel. */
  readonly confirms: (answer: string) => boolean;
  /** Changes the URL before a post. */
  readonly adjust?: (url: URL) => void;
}

const DISCORD_CHARACTERS = 2_000;
const GOOGLE_CHAT_BYTES = 32_000;
const TEAMS_BYTES = 28_000;
/** Discord's flag that turns off previews of links. */
const SUPPRESS_EMBEDS = 4;

const DISCORD_HOST = /(^|\.)discord(app)?\.com$/;
const WORKFLOWS_HOST = /\.(logic\.azure\.(com|us)|api\.powerplatform\.com)$/;

const bytesOf = (body: object): number => Buffer.byteLength(JSON.stringify(body));

/**
 * Shortens a text until it `fits`. The longest values are cut first, so that a long note cannot push out the
 * amount or the link. Ids stay whole. If that is not enough, the lines before the request's id and the link
 * are left out.
 */
function fitted(message: ChatMessage, fits: (text: string) => boolean): string {
  const { text } = message;
  const ids = idLiteralsOf(message);
  let short = text;
  for (let max = 500; max >= 50 && !fits(short); max -= 25)
    short = text.replace(/`([^`]*)`/g, (whole, value: string) =>
      value.length <= max || ids.includes(whole)
        ? whole
        : `\`${value.slice(0, max).replace(/\p{Cs}$/u, '')}…\``,
    );
  const lines = short.split('\n');
  const last = lines.splice(lines.at(-2) === requestIdLine(message) ? -2 : -1);
  for (let kept = lines.length - 1; kept > 0 && !fits(short); kept -= 1)
    short = [...lines.slice(0, kept), '…', ...last].join('\n');
  return short;
}

/**
 * Turns a line into a `RichTextBlock`, which unlike a `TextBlock` has no Markdown. It still expands
 * `{{DATE(…)}}`, so two braces become full-width ones.
 */
const richTextOf = (line: string, index: number): object => ({
  type: 'RichTextBlock',
  spacing: 'None',
  inlines: line
    .replaceAll('{{', '\uff5b\uff5b')
    .split('`')
    .map((text, part) => ({
      type: 'TextRun',
      text,
      weight: index === 0 ? 'Bolder' : undefined,
      fontType: part % 2 === 1 ? 'Monospace' : undefined,
    }))
    .filter(({ text }) => text !== ''),
});

/** Returns the body for the trigger "When a Teams webhook request is received", with one Adaptive Card. */
const cardOf = (text: string, link: string | undefined): object => ({
  type: 'message',
  attachments: [
    {
      contentType: 'application/vnd.microsoft.card.adaptive',
      contentUrl: null,
      content: {
        $schema: 'http://adaptivecards.io/schemas/adaptive-card.json',
        type: 'AdaptiveCard',
        version: '1.2',
        body: text
          .split('\n')
          .filter((line) => line !== link)
          .map(richTextOf),
        actions: link ? [{ type: 'Action.OpenUrl', title: 'Open the console', url: link }] : undefined,
      },
    },
  ],
});

const SERVICES: Readonly<Record<ChatFormat, ChatService>> = {
  // Slack and Mattermost ignore the other fields, and themselves cut or split a text that is too long.
  slack: { bodyOf: (message) => message, confirms: (answer) => answer.trim() === 'ok' },
  teams: {
    bodyOf: (message) =>
      cardOf(
        fitted(message, (short) => bytesOf(cardOf(short, message.link)) <= TEAMS_BYTES),
        message.link,
      ),
    // A workflow answers before it runs.
    confirms: () => false,
  },
  'google-chat': {
    // Google Chat refuses fields that it does not know.
    bodyOf: (message) => ({
      text: fitted(message, (short) => bytesOf({ text: short }) <= GOOGLE_CHAT_BYTES),
    }),
    confirms: (answer) => typeof fieldOf(answer, 'name') === 'string',
  },
  discord: {
    bodyOf: (message) => ({
      content: fitted(message, (short) => short.length <= DISCORD_CHARACTERS),
      allowed_mentions: { parse: [] },
      flags: SUPPRESS_EMBEDS,
    }),
    confirms: (answer) => typeof fieldOf(answer, 'id') === 'string',
    adjust(url) {
      // Without `wait`, Discord answers 204 even if it does not save the message.
      url.searchParams.set('wait', 'true');
      // A URL without a version may get an old API, which gives `retry_after` in milliseconds.
      if (DISCORD_HOST.test(url.hostname))
        url.pathname = url.pathname.replace(/^\/api\/webhooks\//, '/api/v10/webhooks/');
    },
  },
};

/** A workflow need not be one of Teams. It may read the fields, so it gets them beside the card. */
const ANY_WORKFLOW: ChatService = {
  ...SERVICES.teams,
  bodyOf: (message) => ({ ...message, ...SERVICES.teams.bodyOf(message) }),
};

/** Returns the service that `format` names, or else the one to which the URL's host belongs. */
export function serviceOf({ hostname, pathname }: URL, format?: ChatFormat): ChatService {
  if (format !== undefined) return SERVICES[format];
  if (hostname === 'chat.googleapis.com') return SERVICES['google-chat'];
  // Discord takes Slack's body at a URL that ends with `/slack`.
  if (DISCORD_HOST.test(hostname) && !/\/slack\/?$/.test(pathname)) return SERVICES.discord;
  return WORKFLOWS_HOST.test(hostname) ? ANY_WORKFLOW : SERVICES.slack;
}
