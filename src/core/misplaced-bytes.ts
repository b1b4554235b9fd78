/**
 * Searches decoded CBOR for byte strings in places where a schema expects a map. This check must run before
 * zod sees the data, because zod treats a byte string as an object with one key per byte. zod would accept an
 * empty byte string as an empty map. It would also need most of a second to reject a byte string of one
 * megabyte.
 */
import type { z } from 'zod';

type Schema = z.core.$ZodType;
type DecodedMap = Readonly<Record<string, unknown>>;

/**
 * Returns the path of the first byte string in `value` that appears where `schema` expects a map.
 *
 * Do not use it with a union such as `{ a: map } | { a: bytes }`, which has no discriminator. All options of
 * such a union are checked, so the first option would report valid bytes in `a` as misplaced.
 */
export function misplacedBytes(schema: Schema | null | undefined, value: unknown): string[] | undefined {
  if (!schema || typeof value !== 'object' || value === null) return undefined;
  const { def } = (schema as z.core.$ZodTypes)._zod;
  switch (def.type) {
    case 'object':
      if (value instanceof Uint8Array) return [];
      return within(value, (key) => (Object.hasOwn(def.shape, key) ? def.shape[key] : def.catchall));
    case 'record':
      return within(value, () => def.valueType);
    case 'array':
      return within(value, () => def.element);
    case 'tuple':
      return within(value, (key) => def.items[Number(key)] ?? def.rest);
    case 'pipe':
      return misplacedBytes(def.in, value);
    case 'union':
      return optionsFor(def, value as DecodedMap)
        .map((option) => misplacedBytes(option, value))
        .find((path) => path !== undefined);
    default:
      return 'innerType' in def ? misplacedBytes(def.innerType, value) : undefined;
  }
}

function within(value: object, schemaAt: (key: string) => Schema | null | undefined): string[] | undefined {
  if (value instanceof Uint8Array) return undefined;
  for (const key of Object.keys(value)) {
    const item = (value as DecodedMap)[key];
    if (typeof item !== 'object') continue;
    const path = misplacedBytes(schemaAt(key), item);
    if (path !== undefined) return [key, ...path];
  }
  return undefined;
}

/** Returns the options of a union that zod would try for `value`. */
function optionsFor(
  { options, discriminator }: { readonly options: readonly Schema[]; readonly discriminator?: string },
  value: DecodedMap,
): readonly Schema[] {
  if (discriminator === undefined) return options;
  const tag = value[discriminator] as z.core.util.Primitive;
  return options.filter((option) => option._zod.propValues?.[discriminator]?.has(tag));
}
