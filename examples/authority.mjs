// A certificate authority whose key no machine holds: node examples/authority.mjs p256 www.example The key is
// on P-256 and signs `certificate`. Prints the authority's certificate and one for a new key of www.example.
// Export ECDSA_MPC_URL and ECDSA_MPC_SECRET first: the HTTPS address and ID.SECRET of a client, or what
// `ecdsa-mpc dev` prints.
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { connect } from 'ecdsa-mpc';
import { certificateKeysOf } from 'ecdsa-mpc/x509';

const [name, host] = process.argv.slice(2);
const service = await connect({ url: process.env.ECDSA_MPC_URL, secret: process.env.ECDSA_MPC_SECRET });
const { keys, crypto } = await certificateKeysOf(await service.key(name));
const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' };
const inDays = (days) => new Date(Date.now() + days * 86_400_000);

const authority = await x509.X509CertificateGenerator.createSelfSigned(
  {
    serialNumber: '01',
    name: 'CN=Example authority',
    notBefore: inDays(0),
    notAfter: inDays(3650),
    keys,
    signingAlgorithm,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
    ],
  },
  crypto,
);
const server = await webcrypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
  'sign',
  'verify',
]);
const certificate = await x509.X509CertificateGenerator.create(
  {
    serialNumber: '02',
    subject: `CN=${host}`,
    issuer: authority.subject,
    notBefore: inDays(0),
    notAfter: inDays(90),
    publicKey: server.publicKey,
    signingKey: keys.privateKey,
    signingAlgorithm,
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }])],
  },
  crypto,
);
console.log([authority, certificate].map((each) => each.toString('pem')).join('\n'));
