/** Tests the check of whether a party can listen on the address that its peers dial. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { mock, test } from 'node:test';
import { ownAddressProblem } from '#src/signer/network/own-address.js';

const HOSTS: Readonly<Record<string, string>> = { 'here.test': '127.0.0.1', 'far.test': '192.0.2.7' };
const { lookup } = dns;
mock.method(dns, 'lookup', (host: string, ...rest: unknown[]) => {
  const known = host.endsWith('.test') ? HOSTS[host] : host;
  if (known !== undefined) return Reflect.apply(lookup, dns, [known, ...rest]);
  process.nextTick(rest.at(-1) as () => void, Object.assign(new Error('unknown'), { code: 'ENOTFOUND' }));
});

const problemOf = (hosts: readonly string[], port = 8001): Promise<string | undefined> =>
  ownAddressProblem(
    { parties: hosts.map((host, index) => ({ name: ['alice', 'bob', 'charlie'][index]!, host, port })) },
    'alice',
  );

test('an address that this machine lacks is named with its cause', async () => {
  assert.equal(
    await problemOf(['far.test', 'here.test']),
    'the address of alice, far.test:8001, is not an address of this machine',
  );
  assert.match((await problemOf(['none.test', 'here.test']))!, /has a host name that cannot be resolved$/);
});

test('a loopback address is a problem only for peers on other machines', async () => {
  assert.equal(await problemOf(['here.test', '127.0.0.2', '::1']), undefined);
  assert.equal(await problemOf(['0.0.0.0', 'far.test']), undefined);
  assert.equal(
    await problemOf(['here.test', 'far.test', 'none.test']),
    'the address of alice, here.test:8001, resolves to the loopback address 127.0.0.1 here, which bob, charlie cannot reach',
  );
  assert.match(
    (await problemOf(['127.0.0.1', 'here.test', '2001:db8::1']))!,
    /is a loopback address, which charlie cannot reach$/,
  );
});

test('a daemon that listens on the port makes no difference', async (t) => {
  const server = createServer();
  t.after(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  assert.equal(
    await problemOf(['here.test', 'here.test'], (server.address() as AddressInfo).port),
    undefined,
  );
});
