/**
 * Tests certificates and CSRs like those of real CAs: the text that approvers see, and the names and
 * permissions in the decoded fields.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import { element, sequenceOf } from '#src/core/der.js';
import { type DecodedMessage, decodeMessage } from '#src/policy/content/content.js';
import {
  asked,
  context,
  hex,
  issued,
  profile,
  raw,
  SID_LINE,
  timestampLine,
  UPN,
  withPart,
} from '../../support/input/certificates.js';
import { lacks, refused } from '../../support/input/content.js';

const skip = lacks('openssl');
const read = (message: Uint8Array) => decodeMessage('certificate', message, context);
const readRequest = (message: Uint8Array) => decodeMessage('certificate-request', message, context);
const SERVER = 'extendedKeyUsage=serverAuth';
const server = (...lines: string[]) => issued('/CN=a.example.com', [SERVER, ...lines]);

function shows({ fields }: DecodedMessage, ...wanted: readonly string[]): void {
  const lines = fields.map(({ name, value }) => `${name}: ${value}`);
  for (const line of wanted) assert.ok(lines.includes(line), `${line}\n\n${lines.join('\n')}`);
}

test('decodes the certificates of common issuers without a risk flag', { skip }, async () => {
  const check = async (name: Parameters<typeof profile>[0], names: string[], ...lines: string[]) => {
    const decoded = await read(profile(name));
    assert.deepEqual([decoded.facts.names, decoded.riskFlags], [names, []]);
    shows(decoded, ...lines);
  };
  await check('kubeadm', ['kubernetes', 'kubernetes.default', '10.96.0.1', 'kube-apiserver']);
  await check('step-ca', ['a.example.com'], 'step-ca provisioner: type 1, name "admin", credential "kid"');
  await check('cert-manager', ['spiffe://cluster.local/ns/a/sa/b'], 'critical: alternative names');
  await check(
    'AD CS',
    ['UPN=ann@example.com', 'DC=example', 'Users', 'Ann Lee', 'SID=S-1-5-21-1-2-3-500'],
    'UPN: ann@example.com',
    'template name: User',
    'template: (1.2.3.4, 100, 2)',
    'application policies: ["TLS client"]',
    'S/MIME capabilities: ((AES-256-CBC))',
  );
  await check(
    'a public CA',
    ['businessCategory=Private', 'organizationIdentifier=NTRCH-1', 'a.example.com'],
    'holder postalCode: 8001',
    'holder jurisdictionC: CH',
    'issuer alternative names: email address "ca@example.com"',
    'TLS features: status_request (OCSP must-staple)',
    'qualified statements: ((QcCompliance))',
    `policies: [{"policyIdentifier":"2.25.329800735698586629295641978511506172918"},{"policyIdentifier":"1.2.3","qualifiers":"((CPS, 'https://ca.example/cps'), (notice, ('No warranty')))"}]`,
    `log timestamp (SCT): log ${hex('11'.repeat(32)).toString('base64')}, at 2026-01-01 00:00:00 UTC, algorithm 0403, signature abcd`,
  );
  await check(
    'a bridge CA',
    ['Bridge'],
    'policy constraints: requireExplicitPolicy 0, inhibitPolicyMapping 2',
    'policy mappings: ((1.2.3, 1.2.4))',
    'inhibit any policy: 0',
    'Netscape comment: made by hand',
    'name constraints: permits IP address "10.0.0.0/8", directory name "O=Example"',
    'critical: basic constraints, name constraints',
  );
});

test('the summary lists purposes other than TLS, and names the account before its domain', {
  skip,
}, async () => {
  for (const [line, end] of [
    ['extendedKeyUsage=serverAuth,clientAuth', ''],
    ['extendedKeyUsage=codeSigning', ', to be used for signing programs'],
    ['extendedKeyUsage=OCSPSigning', ', to be used for answers about revocation'],
    ['extendedKeyUsage=clientAuth,1.3.6.1.4.1.311.20.2.2', ', to be used for login by smart card, TLS'],
    [
      'extendedKeyUsage=1.2.3,1.2.4,1.2.5,codeSigning',
      ', to be used for signing programs, "1.2.3", "1.2.4" and 1 more',
    ],
    ['keyUsage=digitalSignature', ', to be used for any purpose'],
  ] as const)
    assert.equal((await read(issued('/CN=a', [line]))).summary, `a certificate for a, for 30 days${end}`);
  const request = await readRequest(asked([], ['extendedKeyUsage=codeSigning']));
  assert.match(request.summary, /a\.example\.com, to be used for signing programs$/);
  assert.match(
    (await read(profile('AD CS'))).summary,
    /for UPN=ann@example.com, "Ann Lee", SID=S-1-5-21-1-2-3-500 and 2 more,/,
  );
  assert.match(
    (await read(issued('/DC=a/DC=b/DC=c/O=d/CN=e', [SERVER]))).summary,
    /for e, O=d, DC=a and 2 more,/,
  );
});

test("the summary shows a certificate's exact lifetime, and a start in the future", { skip }, async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2030, 0, 1) });
  const time = (text: string) => element(0x17, Buffer.from(`${text}Z`));
  for (const [from, until, words, days] of [
    ['300101000000', '300101000500', '5 minutes', 1],
    ['300101000000', '300102000100', '1 day 1 minute', 1],
    ['300101000000', '300102000600', '1 day 6 minutes', 2],
    ['300101000000', '300130235959', '30 days', 30],
    ['300101000000', '300101000000', '0 seconds', 0],
    ['300201000000', '300201080001', '8 hours 1 second from 2030-02-01 00:00:00 UTC', 1],
  ] as const) {
    const { summary, facts } = await read(withPart(server(), 4, element(0x30, time(from), time(until))));
    assert.deepEqual([summary, facts.days], [`a certificate for a.example.com, for ${words}`, days]);
  }
});

test('describes name constraints, information access and distribution points in words', {
  skip,
}, async () => {
  const decoded = await read(
    server(
      'nameConstraints=permitted;DNS:.example.com,excluded;email:example.org',
      'authorityInfoAccess=OCSP;URI:http://o.example,caIssuers;URI:http://c.example',
      'crlDistributionPoints=URI:http://a.example,point',
      ...['[point]', 'fullname=URI:http://b.example', 'reasons=keyCompromise', 'CRLissuer=DNS:c.example'],
    ),
  );
  shows(
    decoded,
    'name constraints: permits DNS name ".example.com"; excludes email address "example.org"',
    'about the issuer: OCSP at URI "http://o.example"; certificate at URI "http://c.example"',
    'revocation lists: at URI "http://a.example"; at URI "http://b.example", only for keyCompromise, signed by DNS name "c.example"',
  );
});

test('decodes names of every string type, and multi-valued and empty levels', { skip }, async () => {
  const joined = await read(issued('/O=Example/CN=ann+UID=7', [SERVER]));
  assert.deepEqual(joined.facts.names, ['O=Example', 'ann', 'UID=7']);
  shows(joined, 'holder CN: ann', 'holder + UID: 7');
  for (const [mask, type] of [
    ['MASK:0x800', 'bmpString'],
    ['MASK:0x4', 'teletexString'],
  ]) {
    const decoded = await read(issued('/O=Zürich', [SERVER], mask));
    assert.deepEqual(decoded.facts.names, ['O=Zürich']);
    shows(decoded, `holder O (${type}): Z\\u{fc}rich`);
  }
  const attribute = (id: string, value: string) => element(0x31, element(0x30, hex(id), hex(value)));
  const subject = element(
    0x30,
    attribute('06022a03', '0c0178'),
    attribute('06022a03', '020105'),
    attribute('0603550410', '30030c0178'),
    attribute('060355040a', '1c04000000fc'),
    hex('3100'),
  );
  const rare = await read(withPart(server(), 5, subject));
  assert.deepEqual(rare.facts.names, ['1.2.3=x', '1.2.3;DER=5', 'O=ü', 'emptyLevel=']);
  shows(rare, 'holder postalAddress;DER: ("x")');
  assert.equal((await read(issued('/C=CH', [SERVER]))).summary, 'a certificate for no name, for 30 days');
});

test('a name of one type cannot be mistaken for a name of another type', { skip }, async () => {
  const alternative = (line: string, ...more: string[]) => issued('/', [`subjectAltName=${line}`, ...more]);
  const cases: readonly (readonly [Uint8Array, string])[] = [
    [alternative(`${UPN}a@example.com`), 'UPN=a@example.com'],
    [issued('/CN=UPN=a@example.com', [SERVER]), 'CN=UPN=a@example.com'],
    [alternative('email:UPN=a@example.com'), 'email=UPN=a@example.com'],
    [alternative('email:a@example.com'), 'a@example.com'],
    [alternative('DNS:UPN=a@example.com'), 'DNS=UPN=a@example.com'],
    [alternative('URI:a.example.com'), 'URI=a.example.com'],
    [alternative('RID:1.2.3.4'), 'registeredID=1.2.3.4'],
    [alternative('otherName:1.2.3;UTF8:a.example.com'), 'otherName=1.2.3:"a.example.com"'],
    [alternative('dirName:dir', '[dir]', 'O=a', 'CN=b'), 'directoryName=O=a, CN=b'],
    [alternative('dirName:dir', '[dir]', 'O=a, CN=b'), 'directoryName=O=a\\, CN=b'],
    [issued('/', [SID_LINE]), 'SID=S-1-5-21-1-2-3-500'],
    [issued('/', ['nsSslServerName=a.example.com']), 'nsSslServerName=a.example.com'],
  ];
  for (const [message, name] of cases) assert.deepEqual((await read(message)).facts.names, [name]);
  const upn = element(0xa0, hex('060a2b060104018237140203'), element(0xa0, hex('0c03610062')));
  await refused('certificate', server(raw('2.5.29.17', element(0x30, upn))), context, /"UPN" cannot be read/);
});

test('rejects a control character in a name or template inside an extension or attribute', {
  skip,
}, async () => {
  const cut = element(0x16, Buffer.from('a.example.com\0.other.example'));
  for (const id of ['2.16.840.1.113730.1.12', '1.3.6.1.4.1.311.20.2'])
    for (const text of [cut, hex('1e02d800')])
      await refused('certificate', server(raw(id, text)), context, /name" cannot be read/);
  const attribute = element(0x30, hex('06092a864886f70d010902'), element(0x31, cut));
  const request = withPart(asked([]), 3, element(0xa0, attribute));
  await refused('certificate-request', request, context, /"unstructured name" cannot be read/);
});

test('sets the decoded field ca for everything that some verifier treats as a CA', { skip }, async () => {
  const version1 = withPart(withPart(server(), 7), 0);
  for (const [message, by] of [
    [server('basicConstraints=CA:false', 'keyUsage=keyCertSign'), 'the key usage'],
    [server('nsCertType=sslCA'), "Netscape's type"],
    [server('nsCertType=objCA'), "Netscape's type"],
    [server('proxyCertInfo=critical,language:id-ppl-inheritAll'), 'the extension "proxy certificate"'],
    [version1, 'its version 1'],
  ] as const) {
    const decoded = await read(message);
    assert.equal(decoded.facts.ca, true);
    assert.match(decoded.summary, /^a certificate of a CA/);
    assert.deepEqual(decoded.fields[0], {
      name: 'warning',
      value: `some programs take the holder for a CA, by ${by}`,
    });
  }
  assert.equal((await read(server('basicConstraints=CA:true', 'keyUsage=digitalSignature'))).facts.ca, true);
  assert.equal((await read(server('nsCertType=server,client'))).facts.ca, false);
});

test('includes the purposes from every part of the certificate in the decoded fields', { skip }, async () => {
  for (const [line, ...more] of [
    ['nsCertType=server'],
    ['nsCertType=email,objsign', 'emailProtection', 'codeSigning'],
    ['noCheck=ignored', 'OCSPSigning'],
    [raw('1.3.6.1.4.1.311.21.10', hex('300c300a06082b06010505070303')), 'codeSigning'],
    [raw('1.3.6.1.4.1.311.21.10', hex('3000')), 'any'],
    ['1.3.6.1.4.1.311.20.2=ASN1:BMP:WebServer'],
    ['1.3.6.1.4.1.311.20.2=ASN1:BMP:DomainController', 'template=DomainController'],
    // A key usage that is written with all nine bits, as in two public root certificates.
    [raw('2.5.29.15', hex('0303078200')), 'cRLSign'],
  ])
    assert.deepEqual((await read(server(line!))).facts.purposes, ['serverAuth', ...more], line);
  // The purposes include `any`, because verifiers that ignore the Netscape type see no restriction.
  assert.deepEqual((await read(issued('/CN=a', ['nsCertType=server']))).facts.purposes, [
    'any',
    'serverAuth',
  ]);
  const signer = await read(issued('/CN=a', ['extendedKeyUsage=1.3.6.1.4.1.11129.2.4.4']));
  assert.deepEqual(signer.facts.purposes, ['1.3.6.1.4.1.11129.2.4.4']);
  shows(signer, 'purposes: ["1.3.6.1.4.1.11129.2.4.4 (signing precertificates for the CA)"]');
});

test('only a critical poison extension marks a precertificate', { skip }, async () => {
  const summaryOf = async (value: string) => (await read(server(`1.3.6.1.4.1.11129.2.4.3=${value}`))).summary;
  assert.equal(await summaryOf('critical,ASN1:NULL'), 'a precertificate for a.example.com, for 30 days');
  assert.equal(await summaryOf('ASN1:NULL'), 'a certificate for a.example.com, for 30 days');
});

test('shows unknown or irregular content, and sets a risk flag', { skip }, async () => {
  const uuid = '2.25.329800735698586629295641978511506172918';
  const plain = server();
  const withId = withPart(plain, 7, Buffer.concat([hex('820205a0'), sequenceOf(plain)![7]!.whole]));
  for (const [message, ...lines] of [
    [server('1.2.3.4=critical,DER:c0ffee'), 'extension 1.2.3.4: c0ffee', 'critical: extension 1.2.3.4'],
    [server(`${uuid}=DER:0500`), `extension ${uuid}: 0500`],
    [server('subjectAltName=DNS:a*.example.com'), 'irregular DNS name: a*.example.com'],
    [server('subjectAltName=DNS:*'), 'irregular DNS name: *'],
    [
      server(raw('2.5.29.30', hex('300ea00c300a8708c0a8010101020304'))),
      'name constraints: 300ea00c300a8708c0a8010101020304',
    ],
    [server(timestampLine('01'))],
    [server(timestampLine('00', 'ff'))],
    [withId, 'holder unique id: 05a0'],
  ] as const) {
    const decoded = await read(message);
    assert.deepEqual(decoded.riskFlags, ['other-extensions']);
    shows(decoded, ...lines);
  }
});

test('rejects a known extension that is malformed', { skip }, async () => {
  for (const [id, value, why] of [
    ['2.5.29.15', '030100', /key usage is empty/],
    ['2.5.29.17', '3004a3023000', /name of X\.400 or EDI/],
    ['2.5.29.30', '3003', /"name constraints" is not encoded/],
    ['2.5.29.32', '30023000', /"policies" is not encoded/],
    ['2.5.29.36', '3006810100800100', /"policy constraints" is not encoded/],
    ['2.5.29.37', '300506032a8001', /"purposes" is not encoded/],
    ['2.5.29.54', '02020001', /"inhibit any policy" is not encoded/],
    ['1.3.6.1.5.5.7.48.1.5', '050100', /"ocsp-nocheck" is not encoded/],
    ['1.3.6.1.4.1.311.25.2', '3003820161', /"SID" is not encoded/],
    ['1.3.6.1.4.1.11129.2.4.2', '040400020005', /not a list of timestamps/],
  ] as const)
    await refused('certificate', issued('/CN=a', [raw(id, hex(value))]), context, why);
  const unset = element(0x18, Buffer.from('00010101000000Z'));
  await refused(
    'certificate',
    withPart(server(), 4, element(0x30, unset, unset)),
    context,
    /before the year 100/,
  );
  const notCritical = element(0xa3, element(0x30, element(0x30, hex('06022a03010100'), hex('0400'))));
  await refused(
    'certificate',
    withPart(server(), 7, notCritical),
    context,
    /list of extensions is not encoded/,
  );
});

test('points out weak keys and irregular serial numbers', { skip }, async () => {
  const plain = server();
  const withKey = ({ publicKey }: { publicKey: KeyObject }) =>
    read(withPart(plain, 6, publicKey.export({ type: 'spki', format: 'der' })));
  const keyOf = ({ fields }: DecodedMessage) => fields.find(({ name }) => name === 'key')!.value;
  for (const [pair, why] of [
    [generateKeyPairSync('rsa', { modulusLength: 1024 }), /^rsa 1024 bits.*weak: RSA needs at least 2048/],
    [generateKeyPairSync('ec', { namedCurve: 'prime192v1' }), /weak: no known curve of at least 256/],
    [generateKeyPairSync('dsa', { modulusLength: 1024, divisorLength: 160 }), /weak: DSA/],
  ] as const) {
    const decoded = await withKey(pair);
    assert.match(keyOf(decoded), why);
    assert.equal(decoded.summary, 'a certificate with a weak key, for a.example.com, for 30 days');
  }
  for (const pair of [
    generateKeyPairSync('ed25519'),
    generateKeyPairSync('ec', { namedCurve: 'P-384' }),
    generateKeyPairSync('rsa', { modulusLength: 2048 }),
  ])
    assert.doesNotMatch(JSON.stringify(await withKey(pair)), /weak/);
  const unknown = await read(withPart(plain, 6, hex('300a300406022a0303020001')));
  assert.match(keyOf(unknown), /^algorithm 1\.2\.3, SHA-256 \w{64} \(its strength is not known here\)$/);
  for (const serial of ['00', '80', '01'.repeat(21)])
    shows(
      await read(withPart(plain, 1, element(2, hex(serial)))),
      `serial number: ${serial} (irregular: no positive number of at most 20 bytes)`,
    );
});

test('rejects a key that is the point at infinity, or is too large', { skip }, async () => {
  const infinity = hex('3019301306072a8648ce3d020106082a8648ce3d03010703020000');
  await refused('certificate', withPart(server(), 6, infinity), context, /key cannot be read/);
  await refused('certificate-request', withPart(asked([]), 2, infinity), context, /key cannot be read/);
  const huge = element(0x30, hex('300406022a03'), element(3, new Uint8Array(16_384)));
  await refused('certificate', withPart(server(), 6, huge), context, /more than 16384 bytes/);
});

test('certificates that differ only in their encoding have different display fields', { skip }, async () => {
  const plain = server();
  const subjects = ['utf8only', 'nombstr'].map(
    (mask) => sequenceOf(issued('/CN=a', [SERVER], mask))![5]!.whole,
  );
  const [one, other] = await Promise.all(subjects.map((subject) => read(withPart(plain, 5, subject))));
  assert.deepEqual(one!.facts, other!.facts);
  assert.notDeepEqual(one!.fields, other!.fields);
});

test('shows the attributes of a CSR, but hides its challenge password', { skip }, async () => {
  const decoded = await readRequest(
    asked(['challengePassword=open sesame', 'unstructuredName=router.example.com']),
  );
  assert.deepEqual(decoded.facts.names, ['a.example.com', 'unstructuredName=router.example.com']);
  assert.deepEqual(decoded.riskFlags, []);
  shows(decoded, 'challenge password: a secret of 11 characters, not shown');
  assert.doesNotMatch(JSON.stringify(decoded), /sesame|736573616d65/);

  const plain = asked([]);
  const withAttribute = (id: string, value: string) =>
    withPart(plain, 3, element(0xa0, element(0x30, hex(id), element(0x31, hex(value)))));
  const windows = await readRequest(withAttribute('060a2b0601040182370d0203', '160431302e30'));
  shows(windows, 'version of Windows: 10.0');
  assert.deepEqual(windows.riskFlags, []);
  const pairs = await readRequest(withAttribute('060a2b0601040182370d0201', '3000'));
  shows(pairs, 'attribute 1.3.6.1.4.1.311.13.2.1: 3000');
  assert.deepEqual(pairs.riskFlags, ['other-extensions']);
  const older = await readRequest(
    withAttribute('060a2b06010401823702010e', '300e300c0603551d13040530030101ff'),
  );
  assert.equal(older.facts.ca, true);
  await refused('certificate-request', withAttribute('06022a03', ''), context, /has no value/);
});

test('the template in a CSR counts as a purpose', { skip }, async () => {
  const { facts } = await readRequest(asked([], ['1.3.6.1.4.1.311.20.2=ASN1:BMP:SubCA']));
  assert.deepEqual(facts.purposes, ['template=SubCA']);
});
