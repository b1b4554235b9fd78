/**
 * The forms of the body that is posted to a chat. `slack` also suits Mattermost, and programs that read the
 * fields. They have a file of their own, because the help lists them, and must load no library.
 */
export const CHAT_FORMATS = ['slack', 'teams', 'google-chat', 'discord'] as const;
export type ChatFormat = (typeof CHAT_FORMATS)[number];
