/** Tests that a denial lists only the first few values if a rule allows many. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shownAll } from '#src/policy/rules/comparisons.js';

test('lists three of eight allowed values, and gives the number of the others', () => {
  assert.equal(shownAll([...'abcde']), 'a, b, c, d, e');
  assert.equal(shownAll([...'abcdefgh']), "a, b, c or any of the rule's 5 others");
});
