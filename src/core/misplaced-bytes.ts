/**
 * Searches decoded CBOR for byte strings in places where a schema expects a map, before zod sees the data.
 * zod treats a byte string as an object with one key per byte. It would accept an empty byte string as an
 * empty map, and would need most of a second to reject one of a megabyte.
 */
import type { z } from 'zod';

type Schema = z.core.$ZodType;
type DecodedMap = Readonly<Record<string, unknown>>;

/**
 * The path of the first byte string in `value` where `schema` expects a map. zod tries every option of a
 * union without a discriminator, so such a union must not allow both a map and a byte string in one place.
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
  for (const [key, item] of Object.entries(value)) {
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
