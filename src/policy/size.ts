/** The size of the approval policy. The limits of all messages, records and files with it depend on this. */

/** This is enough for 5,000 payees with a hold and a name of 60 Chinese characters, in an indented file. */
export const MAX_POLICY_BYTES = 2 * 1024 * 1024;

/** A policy is itself JSON, so as a JSON string it takes at most two bytes for each of its own. */
export const MAX_QUOTED_POLICY_BYTES = 2 * MAX_POLICY_BYTES;

/** The file may be saved as UTF-16 with CRLF line endings, so one character can take up to four bytes. */
export const MAX_SAVED_POLICY_BYTES = 4 * MAX_POLICY_BYTES;
