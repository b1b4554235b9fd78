// Tests that an invoice has one payment id, and that no two invoices share one.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { paymentIdField } from '#src/signer/party/payment-fields.js';
import { invoiceIdOf } from '#src/treasury/ids/invoice-ids.js';
import { attemptBefore } from '#src/treasury/ids/payment-attempts.js';

test('the ids of invoices do not change between versions', () => {
  assert.equal(invoiceIdOf('Acme Ltd', 'inv-2041'), 'Acme-Ltd:INV-2041');
  assert.equal(invoiceIdOf('Müller & Co.', '7'), 'Muller-Co~16a343cae8f8e433:7');
});

test('an invoice has the same id however it is typed', () => {
  const typed = ['INV-7', ' inv-7 ', '#Inv\u20137', 'ＩＮＶ－７', 'INV-\u200b7'];
  assert.equal(new Set(typed.map((each) => invoiceIdOf('Acme', each))).size, 1);
  assert.equal(invoiceIdOf('Müller', 'счёт  1'), invoiceIdOf('Mu\u0308ller', 'СЧЁТ 1'));
  assert.throws(() => invoiceIdOf('Acme', ' # '), { code: 'USAGE' });
});

test('different payees or invoices get different ids, which can all be retried', () => {
  const long = 'x'.repeat(59);
  const payees = [
    ...['Acme', 'ACME', 'Acme 1', 'Acme-1', 'Acme:1', 'Acme.', '\u0410cme', 'Muller', 'Müller'],
    ...['東京商事', '大阪商事', 'شركة', `${long}é`, `${long}è`, `${long}e`],
  ];
  const invoices = [
    '1',
    '01',
    '1-2',
    '1 2',
    '12',
    '1:2',
    '1#2',
    '2',
    '請求1',
    '請書1',
    `${long}yy1`,
    `${long}yy2`,
  ];
  const ids = payees.flatMap((payee) => invoices.map((invoice) => invoiceIdOf(payee, invoice)));
  assert.equal(new Set(ids).size, payees.length * invoices.length);
  for (const id of ids) {
    assert.ok(paymentIdField.safeParse(`${id}#999`).success, id);
    assert.equal(attemptBefore(id), undefined);
  }
});
