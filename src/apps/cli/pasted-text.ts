/**
 * Packs a public file into text that operators paste into a chat or a terminal. The text has a checksum, so
 * that damage is noticed. The checksum proves nothing about the sender, so operators still compare
 * fingerprints over another channel.
 */
import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPartyName } from '../../mpc/crypto/access/policy.js';
import { MAX_FILE_BYTES } from '../../signer/storage/files/files.js';

const NAMES = {
  invitation: 'an invitation',
  'recovery key': 'a public recovery key',
  CSR: 'a CSR',
  bundle: 'a bundle',
} as const;
export type PastedKind = keyof typeof NAMES;

export interface PastedFile {
  readonly kind: PastedKind;
  /** The party that the file is about. A recovery key has none. */
  readonly party?: PartyName | undefined;
  readonly content: string;
}

const CHECKSUM_BYTES = 8;

const checksumOf = (bytes: Uint8Array): Buffer =>
  createHash('sha256').update(bytes).digest().subarray(0, CHECKSUM_BYTES);

/** The markers have no rows of dashes, because chat programs replace those. */
export function pastedLines({ kind, party, content }: PastedFile): string[] {
  const packed = deflateRawSync(`${kind}\n${party ?? ''}\n${content}`);
  const body = Buffer.concat([checksumOf(packed), packed]).toString('base64');
  const label = `ecdsa-mpc ${kind}${party === undefined ? '' : ` for ${party}`}`;
  return [`BEGIN ${label}:`, ...body.match(/.{1,72}/g)!, `END ${label}`];
}

const BEGIN = /BEGIN\s+ecdsa-mpc\s[^:]{1,80}:/;
const END = /END\s+ecdsa-mpc\s/;

/** Whether `text` has a marker of {@link pastedLines}, and so is not the plain content of a file. */
export const isPacked = (text: string): boolean => BEGIN.test(text) || END.test(text);

/** Whether the last block in `text`, packed or PEM, still lacks its last line. */
export function isUnfinished(text: string): boolean {
  const blocks = text.split(isPacked(text) ? BEGIN : /-BEGIN /);
  return blocks.length > 1 && !(isPacked(text) ? END : /-END /).test(blocks.at(-1)!);
}

const wrongText = (message: string, hint = 'paste it again, from BEGIN to END'): MpcError =>
  new MpcError('USAGE', message, { hint });

/**
 * Returns the files of the wanted kind in `text`. With `party`, returns only that party's. Other text, quote
 * marks and changed line breaks are ignored. Throws `USAGE` if there is no such file, or if one is damaged.
 */
export function unpack(text: string, kind: PastedKind, party?: PartyName): [PastedFile, ...PastedFile[]] {
  const [, ...blocks] = text.split(BEGIN);
  if (blocks.length === 0)
    throw wrongText(END.test(text) ? 'the first line of the text is missing' : `that is not ${NAMES[kind]}`);
  // A block without an end may be followed by a second, complete attempt.
  const files = blocks.filter((block) => END.test(block)).map((block) => decode(block.split(END)[0]!));
  const [first] = files;
  if (first === undefined) throw wrongText('the text is cut off before its last line');
  const ofKind = files.filter((file) => file.kind === kind);
  if (ofKind[0] === undefined)
    throw wrongText(`that is ${NAMES[first.kind]}, not ${NAMES[kind]}`, `paste the ${kind}`);
  const [wanted, ...more] = ofKind.filter((file) => party === undefined || file.party === party);
  if (wanted !== undefined) return [wanted, ...more];
  throw wrongText(`that ${kind} is for ${ofKind[0].party}, not for ${party}`, `paste the one for ${party}`);
}

function decode(body: string): PastedFile {
  const bytes = Buffer.from(body.replace(/[^A-Za-z0-9+/]/g, ''), 'base64');
  const packed = bytes.subarray(CHECKSUM_BYTES);
  if (!checksumOf(packed).equals(bytes.subarray(0, CHECKSUM_BYTES)))
    throw wrongText(
      'the text is damaged: its checksum is wrong',
      'have it sent again, as a code block or a file, and paste all of it',
    );
  const [, kind = '', party = '', content = ''] = /^(.*)\n(.*)\n([\s\S]*)$/.exec(inflated(packed)) ?? [];
  if (!Object.hasOwn(NAMES, kind) || !(party === '' || isPartyName(party)))
    throw wrongText('this version of ecdsa-mpc cannot read the text', 'install the same version everywhere');
  return { kind: kind as PastedKind, party: party || undefined, content };
}

/** Returns an empty text for data that is invalid, or larger than any file that is pasted. */
function inflated(packed: Uint8Array): string {
  try {
    return inflateRawSync(packed, { maxOutputLength: MAX_FILE_BYTES + 100 }).toString();
  } catch {
    return '';
  }
}
