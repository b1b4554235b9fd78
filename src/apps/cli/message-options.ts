/** The options that name the key and the messages to sign. `sign` and `approvals check` share them. */

import { type Command, Option } from 'commander';
import { MESSAGE_TYPE_NAMES } from '../../policy/content/message-type-names.js';
import { keyOption } from './options.js';

export const withMessageOptions = (command: Command): Command =>
  command
    .addOption(keyOption())
    .addOption(
      new Option('--kind <kind>', "message type (default: the key's only message type, or bytes)").choices(
        MESSAGE_TYPE_NAMES,
      ),
    )
    .option('--message <text>', 'message to sign: UTF-8 text, a transaction in hex, or a PSBT in base64')
    .option(
      '--message-file <file>',
      'read the message from this file, or - for standard input; may be repeated',
      (file: string, files: readonly string[] = []) => [...files, file],
    )
    .option('--digest <hex>', 'sign this raw 32-byte digest (blind signing, message type digest)')
    .option('--derive <path>', 'sign with a derived key, such as 0/5');
