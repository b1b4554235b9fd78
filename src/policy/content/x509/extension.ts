/**
 * The types and the common helpers for decoding a certificate extension. The table of known extensions is in
 * `extensions.ts`.
 */
import { toHex } from '../../../core/bytes.js';
import { visible } from '../../../core/untrusted.js';
import type { DisplayField } from '../message-type.js';
import { type Asn1, parseExactly } from './asn1.js';
import { nameIn, plainName } from './names.js';
import { derText, textIn } from './values.js';

export interface ExtensionContent {
  readonly fields: readonly DisplayField[];
  /** The names that the extension gives the certificate's subject. See `DecodedFields.names`. */
  readonly names?: readonly string[];
  /**
   * Set if some verifiers would let the subject issue certificates. The text names the cause, such as "the
   * key usage".
   */
  readonly caBy?: string | undefined;
  /** The purposes, such as `serverAuth`, from the extension "extended key usage". */
  readonly purposes?: readonly string[];
  /**
   * The purposes that other extensions grant, such as `cRLSign` from the extension "key usage". They apply in
   * addition to `purposes`, even if the certificate has no extended key usage.
   */
  readonly usages?: readonly string[];
  /** The name or object identifier of a Microsoft certificate template. */
  readonly template?: string;
  /** True if the meaning is unknown. The message then gets the risk flag `other-extensions`. */
  readonly isOther?: boolean;
}

export interface ExtensionInput {
  readonly asn1: Asn1;
  readonly der: Uint8Array;
  readonly title: string;
  /** The name of the value in error messages. */
  readonly what: string;
}

export type ExtensionDecoder = (input: ExtensionInput) => ExtensionContent;

/** The title and the decoder of each known extension or attribute, by object identifier. */
export type ExtensionDecoders = Readonly<Record<string, readonly [title: string, read: ExtensionDecoder]>>;

/**
 * Returns content that only shows `text` to approvers, and grants no name or permission. `text` is untrusted,
 * and is escaped here.
 */
export const displayOnly = ({ title }: Pick<ExtensionInput, 'title'>, text: string): ExtensionContent => ({
  fields: [{ name: title, value: visible(text) }],
});

/** Parses the value as one of the ASN.1 library's types. */
export const parsed = <T>({ asn1, der, what }: ExtensionInput, type: new () => T): T =>
  parseExactly(asn1, der, type, what);

/** Formats a value from the ASN.1 library as JSON, with names as text and byte strings in hex. */
export const jsonOf = ({ asn1, what }: ExtensionInput, value: unknown): string =>
  JSON.stringify(value, (_, item: unknown) => {
    if (item instanceof asn1.Name) return plainName(item);
    if (item instanceof asn1.OtherName) return `${item.typeId}:${derText(item.value, what)}`;
    const bytes = item instanceof asn1.OctetString ? item.buffer : item;
    return bytes instanceof ArrayBuffer ? toHex(new Uint8Array(bytes)) : item;
  });

/**
 * Creates a decoder for a value that grants no permission, and is only displayed. `typeIn` picks the value's
 * type from the ASN.1 library.
 */
export const asType =
  (typeIn: (asn1: Asn1) => new () => unknown): ExtensionDecoder =>
  (input) =>
    displayOnly(input, jsonOf(input, parsed(input, typeIn(input.asn1))));

/**
 * Creates a decoder for a value that grants no permission, and is only displayed. The value must have the
 * given tag.
 */
export const asValue =
  (tag: number): ExtensionDecoder =>
  (input) =>
    displayOnly(input, derText(input.der, input.what, tag));

/** Decodes a string that grants no permission, and is only displayed. */
export const asText: ExtensionDecoder = (input) => displayOnly(input, textIn(input.der, input.what));

/**
 * Creates a decoder for a string that names the subject. The string is added to `names` as `prefix=string`.
 */
export const asName =
  (prefix: string, textOf = ({ der, what }: ExtensionInput) => nameIn(der, what)): ExtensionDecoder =>
  (input) => {
    const text = textOf(input);
    return { ...displayOnly(input, text), names: [`${prefix}=${text}`] };
  };

/** Shows an unknown value in hex, and sets `isOther`. */
export const asUnknown = (input: Pick<ExtensionInput, 'title' | 'der'>): ExtensionContent => ({
  ...displayOnly(input, input.der.length === 0 ? 'empty' : toHex(input.der)),
  isOther: true,
});
