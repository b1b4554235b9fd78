import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { deflateRawSync } from 'node:zlib';
import { isUnfinished, type PastedFile, pastedLines, unpack } from '#src/apps/cli/pasted-text.js';

const FILE: PastedFile = {
  kind: 'bundle',
  party: 'bob',
  content: `é\n${randomBytes(300).toString('hex')}\n`,
};
const LINES = pastedLines(FILE);
const TEXT = LINES.join('\n');
const textOf = (change: Partial<PastedFile>): string => pastedLines({ ...FILE, ...change }).join('\n');

/** Packs any payload with a correct checksum. */
function packed(payload: string): string {
  const bytes = deflateRawSync(payload);
  const sum = createHash('sha256').update(bytes).digest().subarray(0, 8);
  return `${LINES[0]}\n${Buffer.concat([sum, bytes]).toString('base64')}\n${LINES.at(-1)}`;
}

test('a text survives what chats and mail programs do to it', () => {
  for (const text of [
    TEXT,
    LINES.join('\r\n'),
    LINES.join(' '),
    LINES.join('\n\n'),
    LINES.map((line) => `> ${line}`).join('\n'),
    LINES.map((line) => `    ${line.replaceAll(' ', '\u00a0')}\u200b`).join('\n'),
    `alice 10:42\nHere it is:\n\`\`\`\n${TEXT}\n\`\`\`\nThanks!`,
    `${LINES.slice(0, 3).join('\n')}\n${TEXT}`,
    `${textOf({ party: 'charlie' })}\nand\n${TEXT}\n${textOf({ kind: 'invitation' })}`,
  ])
    assert.deepEqual(unpack(text, 'bundle', 'bob'), [FILE], text);
});

test('a changed, lost or repeated part is noticed', () => {
  const [first, ...body] = LINES.slice(0, -1) as [string, ...string[]];
  const refused = (lines: readonly string[]): void =>
    assert.throws(
      () => unpack([first, ...lines, LINES.at(-1)].join('\n'), 'bundle'),
      /damaged: its checksum is wrong/,
    );
  for (const [at, line] of body.entries()) {
    refused(body.toSpliced(at, 1));
    if (at < body.length - 1) refused(body.toSpliced(at, 0, line));
    refused(body.with(at, `${line[0] === 'A' ? 'B' : 'A'}${line.slice(1)}`));
  }
  refused([]);
});

test('a wrong text is named for what it is', () => {
  for (const [text, message] of [
    ['', /that is not a bundle/],
    [LINES.slice(1).join('\n'), /the first line of the text is missing/],
    [LINES.slice(0, -1).join('\n'), /cut off before its last line/],
    [textOf({ kind: 'CSR' }), /that is a CSR, not a bundle/],
    [textOf({ party: 'charlie' }), /that bundle is for charlie, not for bob/],
    [textOf({ party: 'charlie' }).replaceAll('for charlie', 'for bob'), /that bundle is for charlie/],
    [packed('ticket\nbob\n'), /cannot read the text/],
    [packed('bundle\n../bob\n'), /cannot read the text/],
    [packed(`bundle\nbob\n${' '.repeat(2 * 1024 * 1024)}`), /cannot read the text/],
  ] as const)
    assert.throws(() => unpack(text, 'bundle', 'bob'), { code: 'USAGE', message });
});

test('a paste is unfinished until its last block has ended', () => {
  const texts = [
    TEXT,
    LINES[0]!,
    `${TEXT}\n${LINES[0]}`,
    '-----BEGIN X-----\nAA',
    '-----BEGIN X-----\n-----END X-----',
    'a.pem',
  ];
  assert.deepEqual(texts.map(isUnfinished), [false, true, true, true, false, false]);
});
