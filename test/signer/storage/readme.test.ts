/** Tests that src/signer/storage/README.md agrees with the sources and the tests that it names. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { REPOSITORY } from '../../support/repository.js';

const SOURCES = join(REPOSITORY, 'src');
const pathOf = (link: string): string => join(SOURCES, 'signer/storage', link);
const read = (path: string): string => readFileSync(path, 'utf8');
const page = read(pathOf('README.md'));

/** Returns the first group of each match. */
const matches = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, group]) => group!);

/** Returns the anchors that GitHub gives to the headings of a Markdown text. */
const anchorsOf = (text: string): string[] =>
  matches(text, /^#+ (.+)$/gm).map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

test('the page names exactly the journal tables that the sources open', () => {
  const opened = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.includes('migrations/'))
    .flatMap((name) => matches(read(join(SOURCES, name)), /\.table\(\s*'?([^',]+)/g));
  const section = page.split(/^## /m).find((each) => each.startsWith('Journal tables')) ?? '';
  assert.deepEqual(matches(section, /^\| `([^`]+)` \|/gm).sort(), opened.sort());
});

test('every relative link leads to a file, and to a heading if it names one', () => {
  const links = matches(page, /\]\((?!https?:)([^)]+)\)/g);
  assert.ok(links.length > 0);
  for (const link of links) {
    const [file, anchor] = link.split('#');
    const path = pathOf(file || 'README.md');
    assert.ok(existsSync(path), link);
    if (anchor !== undefined) assert.ok(anchorsOf(read(path)).includes(anchor), link);
  }
});

test('every linked function or class occurs in the linked file', () => {
  for (const [, name, file] of page.matchAll(/\[`([\w.#]+)`\]\(([^)]+\.ts)\)/g)) {
    // Skip links whose text is the name of a file or a folder.
    if (file!.split('/').includes(name!)) continue;
    for (const part of name!.split('.')) assert.ok(read(pathOf(file!)).includes(part), `${file}: ${name}`);
  }
});

test('every cited test title occurs in the test file that is linked before it', () => {
  const cited = [...page.matchAll(/\]\(([^)]+\.test\.ts)\)((?:,? “[^”]+”)+)/g)].flatMap(([, file, titles]) =>
    matches(titles!, /“([^”]+)”/g).map((title) => ({ file: file!, title })),
  );
  assert.ok(cited.length > 0);
  assert.equal(cited.length, matches(page, /(“)/g).length, 'a title has no link to its file');
  for (const { file, title } of cited) assert.ok(read(pathOf(file)).includes(title), `${file}: ${title}`);
});
