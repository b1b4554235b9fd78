/** Which tokens and secrets authenticate a client, which payments it sees, and that no log has a token. */
import type { Edit, Mutant } from '../mutant.js';

const killedBy =
  (test: string, named: string) =>
  (name: string, file: string, ...edits: Edit[]): Mutant => ({ name, file, edits, test, named });

const TOKENS = 'apps/endpoints/http/oidc-tokens';
const IDENTITY = 'signer/service/clients/oidc';
const PAYER = 'treasury/payments/payer';

const token = killedBy('apps/endpoints/oidc-tokens', 'a token needs the issuer');
const expiry = killedBy('apps/endpoints/http', 'an expired secret opens no endpoint');
const visibility = killedBy('treasury/payments/payments', 'without the permission read');

export const mutants: readonly Mutant[] = [
  token("a token's signature is not verified", TOKENS, ['await jwtVerify(token,', 'void (token,']),
  token('a token needs no end', TOKENS, ["requiredClaims: ['exp'],", '']),
  token('a token counts for a minute after its end', TOKENS, ['payload.exp * 1000 <=', 'Infinity <=']),
  token('a token of any issuer counts', IDENTITY, ['token.iss !== issuer', 'false']),
  token('a token for any audience counts', IDENTITY, ['![token.aud].flat().includes(audience)', 'false']),
  token('a claim may have any value', IDENTITY, ['=> fits(pattern, value)', '=> true']),
  killedBy('apps/endpoints/oidc-tokens', 'matches two clients')('a token may match two clients', TOKENS, [
    'others.length === 0',
    'true',
  ]),
  killedBy('apps/endpoints/oidc-tokens', 'would admit strangers')('an id may have a wildcard', IDENTITY, [
    "!pattern.includes('*')",
    'true',
  ]),
  expiry('a secret never expires', 'apps/endpoints/http/server', ['checkExpiry(client, clock.now());', '']),
  expiry('a rotation brings an expired secret back', 'signer/service/clients/clients', [
    'Math.min(keepMillis, remaining)',
    'keepMillis',
  ]),
  visibility("a client lists everybody's payments", PAYER, ['this.maySee(payment) && isOf', 'isOf']),
  visibility("a client reads another caller's payment by its id", 'treasury/payments/lookup', [
    'payer.mayName(order) ||',
    'true ||',
  ]),
  visibility("a client repeats another caller's payment", 'treasury/payments/entry', [
    '!payer.mayName(latest.order)',
    'false',
  ]),
  killedBy('treasury/payments/payments', 'the retry of its own failed payment')(
    'a client does not see the retry that another caller has made for it',
    PAYER,
    ['payment.shownTo?.includes(client.name) === true', 'false'],
  ),
  killedBy('signer/party/command-gate', 'only the hash')(
    "the audit log keeps a token's signature",
    'signer/storage/audit/fields',
    ['isBearer ?', 'false ?'],
  ),
  killedBy('policy/content/bearer-tokens', 'under any message type')(
    'a JWT that is signed as bytes is no token',
    'policy/content/bearer-tokens',
    ['JWT.test(start) ||', ''],
  ),
];
