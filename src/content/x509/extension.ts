/** What an extension of a certificate says, and the usual ways to read one. extensions.ts has the table. */
import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import type { Field } from '../kind.js';
import { type Asn1, exactly } from './asn1.js';
import { nameIn, plainName } from './names.js';
import { derText, textIn } from './values.js';

/** What an extension, or an attribute of a request, says of the holder. */
export interface Statement {
  readonly fields: readonly Field[];
  /** See `Facts.names`. */
  readonly names?: readonly string[];
  /** Why some program lets the holder issue certificates. */
  readonly caBy?: string | undefined;
  /** The extended key usage. */
  readonly purposes?: readonly string[];
  /** Purposes that come on top of the extended key usage, also of a missing one. */
  readonly usages?: readonly string[];
  /** Microsoft's template: its name or object identifier. */
  readonly template?: string;
  /** Whether the meaning is not known here, which is grave. */
  readonly isOther?: boolean;
}

/** The value of an extension or attribute, as its reader gets it. */
export interface Given {
  readonly asn1: Asn1;
  readonly der: Uint8Array;
  readonly title: string;
  /** What refusals call it. */
  readonly what: string;
}

export type Reader = (given: Given) => Statement;

/** By object identifiers: what each is called, and its reader. */
export type Readers = Readonly<Record<string, readonly [title: string, read: Reader]>>;

/** One field with a text of others. */
export const saying = ({ title }: Pick<Given, 'title'>, text: string): Statement => ({
  fields: [{ name: title, value: visible(text) }],
});

/** The value as a type of the library. */
export const parsed = <T>({ asn1, der, what }: Given, type: new () => T): T => exactly(asn1, der, type, what);

/** A value of the library as JSON, with names as text, and byte strings in hex. */
export const jsonOf = ({ asn1, what }: Given, value: unknown): string =>
  JSON.stringify(value, (_, item: unknown) => {
    if (item instanceof asn1.Name) return plainName(item);
    if (item instanceof asn1.OtherName) return `${item.typeId}:${derText(item.value, what)}`;
    const bytes = item instanceof asn1.OctetString ? item.buffer : item;
    return bytes instanceof ArrayBuffer ? toHex(new Uint8Array(bytes)) : item;
  });

/** Shows a value that gives no right, and has this type in the library. */
export const asType =
  (typeIn: (asn1: Asn1) => new () => unknown): Reader =>
  (given) =>
    saying(given, jsonOf(given, parsed(given, typeIn(given.asn1))));

/** Shows a value that gives no right, and has this tag. */
export const asValue =
  (tag: number): Reader =>
  (given) =>
    saying(given, derText(given.der, given.what, tag));

/** Shows a text that gives no right. */
export const asText: Reader = (given) => saying(given, textIn(given.der, given.what));

/** Shows a text that names the holder. */
export const asName =
  (prefix: string, textOf = ({ der, what }: Given) => nameIn(der, what)): Reader =>
  (given) => {
    const text = textOf(given);
    return { ...saying(given, text), names: [`${prefix}=${text}`] };
  };

/** Shows a value whose meaning is not known here. */
export const asOther = (given: Pick<Given, 'title' | 'der'>): Statement => ({
  ...saying(given, given.der.length === 0 ? 'empty' : toHex(given.der)),
  isOther: true,
});
