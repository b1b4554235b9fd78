/** The reasons for refusing a connection. Both sides show the reason to their users. */

/**
 * Returns the text for each refusal. Only a code such as `expired` is sent to the peer, and each side looks
 * up the text itself. The parameter `certificate` lets the two sides word it differently: "its certificate
 * has expired", or "this party's certificate has expired".
 */
const textsOf = (certificate: string) =>
  ({
    tls: 'not TLS 1.3 with the ecdsa-mpc protocol',
    'no-certificate': 'no certificate was shown',
    expired: `${certificate} has expired`,
    'not-yet-valid': `${certificate} is not valid yet; compare the clocks`,
    'other-authority': `${certificate} is not signed by the cluster's CA`,
    purpose: `${certificate} is not valid for both TLS roles`,
    'weak-key': `${certificate} has an RSA key of less than 2048 bits`,
    untrusted: `${certificate} is not valid`,
    'no-name':
      "none of the certificate's DNS names is a party in the cluster.json of the side that refuses it",
    'several-names': `${certificate}'s DNS names include several parties of the cluster`,
    self: `${certificate} is of the party that it was shown to`,
    'other-party': `${certificate} is of another party`,
    fingerprint: `${certificate} does not match the public_key or fingerprint that cluster.json pins`,
    locked: `${certificate} has a key that was locked with \`certs lock\``,
    'other-name': 'the name in the first frame is not the one in the certificate',
    malformed: 'the data received do not follow the ecdsa-mpc protocol',
    superseded: 'another process has been started under the same name',
    'two-machines': 'two machines run under the same name',
    unacknowledged: 'messages are not acknowledged',
    inconsistent: 'messages are left out or repeated, or acknowledged though never sent',
  }) as const;

export const REFUSALS = textsOf('the certificate');

export type ConnectionRefusal = keyof typeof REFUSALS;

export const encodeRefusal = (refusal: ConnectionRefusal): Uint8Array =>
  new Uint8Array(Buffer.from(refusal, 'latin1'));

/**
 * Decodes a refusal that the peer has sent. Returns undefined if this version of ecdsa-mpc does not know it.
 */
export function decodeRefusal(body: Uint8Array): ConnectionRefusal | undefined {
  const text = Buffer.from(body).toString('latin1');
  return Object.hasOwn(REFUSALS, text) ? (text as ConnectionRefusal) : undefined;
}

export const refusalOfPeer = (refusal: ConnectionRefusal): string => textsOf('its certificate')[refusal];

export function refusalByPeer(refusal: ConnectionRefusal | undefined): string {
  const reason =
    refusal === undefined ? 'for an unknown reason' : textsOf("this party's certificate")[refusal];
  return `the peer refuses this party: ${reason}`;
}
