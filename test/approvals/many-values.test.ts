/** A refusal names the first of many allowed values. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shownAll } from '#src/approvals/comparisons.js';

test('of eight allowed values, three are named and the others counted', () => {
  assert.equal(shownAll([...'abcde']), 'a, b, c, d, e');
  assert.equal(shownAll([...'abcdefgh']), "a, b, c or any of the rule's 5 others");
});
