// Tests the daemon's verification of Signature Version 4 against AWS's own signer.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import * as fc from 'fast-check';
import { checkSignature } from '#src/apps/endpoints/http/authenticate.js';
import { type Client, secretText } from '#src/signer/service/clients/clients.js';
import { either } from '../../support/torture.js';

const client = { secret: new Uint8Array(32).fill(7), oldSecrets: [] } as Partial<Client> as Client;
const credentials = { accessKeyId: 'A'.repeat(20), secretAccessKey: secretText(client.secret!) };
const signer = new SignatureV4({ credentials, region: 'eu-west-1', service: 'kms', sha256: Sha256 });
const text = fc.string({ unit: fc.constantFrom(..."aB1-_~!'(*+%=&/ \tü\u00a0"), maxLength: 4 });

test('accepts any request that AWS’s signer has signed, and rejects it once it is modified', () =>
  fc.assert(
    fc.property(
      fc.array(text),
      fc.dictionary(text, fc.array(text, { minLength: 1 })),
      text,
      async (steps, query, value) => {
        const path = `/${steps.map(encodeURIComponent).join('/')}`;
        const pairs = Object.entries(query).flatMap(([name, all]) =>
          all.map((each) => [name, each].map(encodeURIComponent).join('=')),
        );
        const [now, body] = [new Date(), Buffer.from(value)];
        const { method, headers } = await signer.sign(
          {
            method: 'POST',
            protocol: 'https:',
            hostname: 'h',
            path,
            query,
            body,
            headers: { host: 'h', other: `a${value}b` },
          },
          { signingDate: now },
        );
        const sent = { method, headers, body, url: `${path}?${pairs.join('&')}` };
        await checkSignature(client, sent, now);
        for (const change of [
          { method: 'PUT' },
          { url: `/x${sent.url}` },
          { url: `${sent.url}&x=1` },
          { body: Buffer.from('x') },
          { headers: { ...headers, other: 'x' } },
        ])
          await assert.rejects(checkSignature(client, { ...sent, ...change }, now), {
            type: 'InvalidSignatureException',
          });
      },
    ),
    { numRuns: either(200, 3_000) },
  ));
