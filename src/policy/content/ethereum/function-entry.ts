/**
 * Interprets a function's entry in the catalog, which is the configured list of tokens and contracts. An
 * entry declares the function's name and parameters. It can also give *roles* to the arguments: which ones
 * hold the asset, the amount and the recipient.
 */
import { MpcError } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { quoted } from '../../../core/untrusted.js';
import type { Catalog, ListedFunction } from '../catalog.js';
import { type AssetUnit, coinOf, unitNamed } from './assets.js';
import type { ArgumentSelection } from './selection.js';
import {
  type AbiParameter,
  type AbiType,
  type FunctionSignature,
  parseSignature,
  plainTypesOf,
} from './signature.js';

/** Returns the parsed signature of a catalog entry. Throws `CONFIG` unless the entry declares a function. */
export const signatureOf = memoized(({ abi }: ListedFunction): FunctionSignature => parseSignature(abi));

/**
 * Where the unit of an amount comes from. Either the catalog entry names a fixed unit, such as USDC, or it
 * names the arguments that hold the token's address.
 */
export type UnitSource = AssetUnit | { readonly selection: ArgumentSelection };

export interface ArgumentRoles {
  readonly asset: UnitSource | undefined;
  /**
   * The arguments that hold the amount. If this is undefined and the asset is the native coin, the amount is
   * the value attached to the call.
   */
  readonly amount: ArgumentSelection | undefined;
  readonly to: ArgumentSelection | undefined;
  /** The units of numeric arguments other than `amount`. */
  readonly units: readonly (readonly [numbers: ArgumentSelection, unit: UnitSource | 'time'])[];
}

/**
 * Resolves an argument path such as `params.recipient`, `payments[].amount` or `path[-1]`. A list without an
 * index stands for all its items, so `path` means `path[]`. Returns undefined if the path does not exist, or
 * if it selects tuples rather than elementary values such as addresses.
 */
function resolvePath(text: string, parameters: readonly AbiParameter[]) {
  const selection: (number | 'all')[] = [];
  let type: AbiType = { kind: 'tuple', members: parameters };
  for (const part of text.split('.')) {
    const [, name, brackets = ''] = /^([\w$]+)((?:\[(?:-?\d{1,4})?\])*)$/.exec(part) ?? [];
    if (type.kind !== 'tuple') return undefined;
    const position: number = type.members.findIndex((member) => member.name === name);
    if (position < 0) return undefined;
    selection.push(position);
    const indices = Array.from(brackets.matchAll(/\[(.*?)\]/g), ([, index]) =>
      index ? Number(index) : 'all',
    );
    for (type = type.members[position]!.type; type.kind === 'list'; type = type.item) {
      const index = indices.shift() ?? 'all';
      const { length = Number.POSITIVE_INFINITY } = type;
      if (index !== 'all' && (index >= length || index < -length)) return undefined;
      selection.push(index);
    }
    if (indices.length > 0) return undefined;
  }
  return type.kind === 'plain' ? { selection, type: type.name } : undefined;
}

/**
 * Creates a `CONFIG` error for a field of a catalog entry. The message does not say where the entry is in the
 * configuration file, because the code that catches the error adds that.
 */
const entryError = (field: string, text: string, message: string, hint: string): MpcError =>
  new MpcError('CONFIG', `${field} ${quoted(text, 60)} ${message}`, { hint });

/** Returns an error hint that lists the arguments whose type begins with `wanted`. */
function choices({ parameters, name }: FunctionSignature, wanted: string): string {
  const names = [...plainTypesOf(parameters)]
    .filter(([, type]) => type.startsWith(wanted))
    .map(([path]) => path);
  return names.length === 0
    ? `${name} has no argument of type ${wanted}`
    : `name an argument of type ${wanted}: ${names.slice(0, 12).join(', ')}`;
}

/**
 * Resolves the roles of a catalog entry. Throws `CONFIG` if the entry refers to an argument or asset that
 * does not exist, or to an argument of the wrong type.
 */
export function rolesOf(entry: ListedFunction, chain: number, catalog: Partial<Catalog>): ArgumentRoles {
  const signature = signatureOf(entry);
  const argument = (field: string, text: string, wanted: 'address' | 'uint'): ArgumentSelection => {
    const found = resolvePath(text, signature.parameters);
    if (found?.type.startsWith(wanted)) return found.selection;
    const why = found === undefined ? `names no value of ${signature.name}` : `is of type ${found.type}`;
    throw entryError(field, text, why, choices(signature, wanted));
  };
  const source = (field: string, text: string): UnitSource => {
    const unit = unitNamed(text, chain, catalog);
    const found = resolvePath(text, signature.parameters);
    if (unit !== undefined && found?.type === 'address')
      throw entryError(field, text, 'is both a symbol and an argument', 'rename the argument');
    if (unit === undefined && found === undefined)
      throw entryError(
        field,
        text,
        `is neither a token or the coin of chain ${chain}, nor an argument`,
        `list the token in tokens, or the chain in chains; or ${choices(signature, 'address')}`,
      );
    return unit ?? { selection: argument(field, text, 'address') };
  };
  const { asset, amount, to } = entry;
  if (amount !== undefined && asset === undefined)
    throw entryError('amount', amount, 'requires asset', 'add the asset that the amount is counted in');
  // An entry can give `value` or `msg.value` as its amount. That means the native coin sent with the call,
  // unless the function has an argument of that name.
  const isAttached =
    amount !== undefined &&
    ['value', 'msg.value'].includes(amount) &&
    asset === coinOf(chain, catalog) &&
    resolvePath(amount, signature.parameters) === undefined;
  const units = Object.entries(entry.units ?? {}).map(([text, unit]) => {
    if (text === amount)
      throw entryError('units', text, 'is the amount, which is counted in asset', 'remove it from units');
    return [argument('units', text, 'uint'), unit === 'time' ? unit : source(`units.${text}`, unit)] as const;
  });
  return {
    asset: asset === undefined ? undefined : source('asset', asset),
    amount: amount === undefined || isAttached ? undefined : argument('amount', amount, 'uint'),
    to: to === undefined ? undefined : argument('to', to, 'address'),
    units,
  };
}
