import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isSavedText, savedBase64, savedBytes, savedHex, savedText } from '#src/core/saved-text.js';
import { encodedForms } from '../support/input/saved-forms.js';

const TEXT = ' first line: é € 😀 \n\nlast\n';

test('every encoding and line end gives the clean text', () => {
  for (const [name, bytes] of encodedForms(TEXT)) {
    assert.equal(savedText(bytes), TEXT, name);
    assert.ok(isSavedText(bytes), name);
  }
  assert.equal(savedText(Buffer.from('\ufeffa\r\n\ufeffb\ufeff')), 'a\nb\ufeff');
});

test('the cleaned bytes are a copy, so wiping them does not change the input', () => {
  const saved = Buffer.from('secret');
  savedBytes(saved).fill(0);
  assert.equal(saved.toString(), 'secret');
});

test('binary data and broken UTF-16 do not count as text', () => {
  for (const hex of ['70736274ff01', '02f86c01', '3041020100', 'fffe00d86100', 'fffe610062', '00000000'])
    assert.equal(isSavedText(Buffer.from(hex, 'hex')), false, hex);
  assert.equal(savedText(Buffer.from('one zero\0 is damage.')), 'one zero\0 is damage.');
});

test('hex is read in either case, with 0x and on several lines', () => {
  for (const text of ['00abff', '0x00ABff\n', ' 0X00a\n  bff ', '00\u00a0ab\u200bff'])
    assert.deepEqual(savedHex(text), Uint8Array.of(0, 0xab, 0xff), text);
  for (const text of ['', '0x', 'abc', '0xzz', '0x00\n0x01']) assert.equal(savedHex(text), undefined, text);
});

test('base64 is read with or without padding and on several lines', () => {
  for (const text of ['+/8AAQ==', '+/8AAQ', '-_8AAQ', ' +/8\n AAQ=\n=\n'])
    assert.deepEqual(savedBase64(text), Uint8Array.of(0xfb, 0xff, 0, 1), text);
  for (const text of ['', 'A', 'AA=', 'AA==AA==', 'AA!A', '===='])
    assert.equal(savedBase64(text), undefined, text);
});
