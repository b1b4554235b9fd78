/**
 * Parses and compares IP networks as they appear in the `source-address` option of an SSH certificate:
 * `10.0.0.0/8`, `2001:db8::/32`, or a single address.
 */

/**
 * Returns the network's prefix as a string of bits, preceded by `a` for IPv4 or `b` for IPv6. For example,
 * `10.0.0.0/8` becomes `a00001010`. Returns undefined if the text is not a valid network.
 */
function prefixOf(network: string): string | undefined {
  const [, address = '', length] = /^([\da-f:.]{2,45})(?:\/(0|[1-9]\d{0,2}))?$/i.exec(network) ?? [];
  const bits = address.includes(':') ? bitsOfVersion6(address) : bitsOfVersion4(address);
  const count = Number(length ?? bits?.length);
  if (bits === undefined || count > bits.length || bits.includes('1', count)) return undefined;
  return (bits.length === 32 ? 'a' : 'b') + bits.slice(0, count);
}

/**
 * Converts an IPv4 address to bits. Only the standard spelling is accepted, because servers interpret other
 * spellings in surprising ways: `010.1` means 8.0.0.1.
 */
function bitsOfVersion4(address: string): string | undefined {
  const parts = address.split('.');
  if (parts.length !== 4 || !parts.every((part) => /^(?:0|[1-9]\d*)$/.test(part) && Number(part) < 256))
    return undefined;
  return parts.map((part) => Number(part).toString(2).padStart(8, '0')).join('');
}

function bitsOfVersion6(address: string): string | undefined {
  const url = `http://[${address}]`;
  if (!URL.canParse(url)) return undefined;
  const [start = '', end = ''] = new URL(url).hostname
    .slice(1, -1)
    .split('::')
    .map((half) =>
      (half.match(/\w+/g) ?? []).map((group) => Number(`0x${group}`).toString(2).padStart(16, '0')).join(''),
    );
  return start.padEnd(128 - end.length, '0') + end;
}

export const isNetwork = (text: string): boolean => prefixOf(text) !== undefined;

/**
 * Returns a function that tests whether an address or network lies within one of `networks`. Invalid entries
 * in `networks` are ignored, and the test returns false for an invalid argument.
 */
export function isInNetworks(networks: readonly string[]): (network: string) => boolean {
  const prefixes = new Set(networks.map(prefixOf));
  return (network) => {
    const prefix = prefixOf(network) ?? '';
    return Array.from(prefix).some((_, at) => prefixes.has(prefix.slice(0, at + 1)));
  };
}
