/**
 * Parses the parameters of an AWS KMS command, and paginates lists. AWS uses the word "members" for the
 * fields of a request or response.
 */
import { z } from 'zod';
import { KmsError } from './errors.js';

/**
 * Parses the members of `input` that `shape` lists. As in the AWS protocol, unknown members are ignored and
 * `null` counts as missing.
 */
export function membersOf<S extends z.ZodRawShape>(shape: S, input: unknown): z.output<z.ZodObject<S>> {
  const given = Object.entries(input ?? {}).filter(([, value]) => value !== null);
  const { data, error } = safeParse(z.object(shape), Object.fromEntries(given));
  const [issue] = error?.issues ?? [];
  if (issue === undefined) return data!;
  throw new KmsError('ValidationException', `${issue.path.join('.')}: ${issue.message}`);
}

/**
 * Wraps zod's `safeParse`, which can throw despite its name. It throws if a value has a `length` that cannot
 * be compared with a number. An example is `{"length": {"toString": 1}}` in place of a string.
 */
function safeParse<T>(schema: z.ZodType<T>, input: unknown): z.ZodSafeParseResult<T> {
  try {
    return schema.safeParse(input);
  } catch {
    throw new KmsError('ValidationException', 'a member of the body has a wrong type');
  }
}

const PAGE = {
  Limit: z.int().min(1).max(1000).default(100),
  Marker: z.string().min(1).max(1024).optional(),
};

export interface KmsPage<T> {
  readonly entries: readonly T[];
  /** The response members that a client needs to fetch the next page. */
  readonly more: { readonly Truncated: boolean; readonly NextMarker?: string };
}

/**
 * Returns the page of `all` that the members `Limit` and `Marker` of `input` select: at most `Limit` entries
 * after the marker, sorted by name.
 *
 * A marker contains the name of the list and the name of the last entry on the previous page. It contains no
 * index, so the next page is correct even if that entry has been removed.
 */
export function pageOf<T>(
  list: string,
  all: readonly T[],
  nameOf: (entry: T) => string,
  input: unknown,
): KmsPage<T> {
  const { Limit, Marker } = membersOf(PAGE, input);
  const last = Marker === undefined ? '' : lastNameInMarker(list, Marker);
  const rest = all
    .map((entry) => ({ entry, name: nameOf(entry) }))
    .filter(({ name }) => name > last)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const entries = rest.slice(0, Limit).map(({ entry }) => entry);
  if (rest.length <= Limit) return { entries, more: { Truncated: false } };
  return { entries, more: { Truncated: true, NextMarker: markerOf(list, rest[Limit - 1]!.name) } };
}

const markerOf = (list: string, last: string): string =>
  Buffer.from(`${list} ${last}.`).toString('base64url');

function lastNameInMarker(list: string, marker: string): string {
  const last = Buffer.from(marker, 'base64url')
    .toString()
    .slice(list.length + 1, -1);
  if (markerOf(list, last) === marker) return last;
  throw new KmsError(
    'InvalidMarkerException',
    `the marker is not one of this list: give the NextMarker of its last page, or none`,
  );
}
