/**
 * Defines which display names and titles are valid, and when two of them count as the same. Examples are the
 * names of wallets and of approval rules. `src/core/untrusted.ts` decides how a valid name is shown.
 *
 * All parties must reach the same result, even if they run different versions of Node.js. Unicode's character
 * classes differ between those versions, so this file lists characters by code point instead.
 */

const anyOf = (ranges: string): string => `[${ranges.replace(/(\w+)\s*/g, '\\u{$1}')}]`;

/**
 * The forbidden characters: control characters, marks that change the text direction, invisible characters,
 * private-use characters and unusual spaces. Also forbidden are characters that result from a wrong encoding,
 * such as U+FFFD.
 */
const FORBIDDEN =
  anyOf(`0-1f 7f-9f ad 34f 61c 115f-1160 1680 17b4-17b5 180b-180f 2000-200b 200e-200f 2028-202e 205f-206f
  2800 3164 d800-f8ff fdd0-fdef fe00-fe0d feff ffa0 fff0-ffff 1bca0-1bca3 1d159 1d173-1d17a e0000-10ffff`);
/**
 * Joiners and variation selectors: invisible characters that change how their neighbours are drawn. They are
 * allowed in emoji, and after a character of a script that needs them, such as Arabic or Devanagari.
 * Everywhere else, `HIDDEN` below treats them as forbidden.
 */
const JOINER = anyOf('200c-200d fe0e-fe0f');
const HIDDEN = new RegExp(
  `${FORBIDDEN}|(?<!${anyOf('a9 ae 620-dff 203c-3299 fe0f 1f000-1faff')})${JOINER}(?!\\u20e3)`,
  'gu',
);

/** Escapes the characters that no name may contain. The result is the same on every machine. */
export const escapeHidden = (text: string): string =>
  text.replace(HIDDEN, (hidden) => `\\u{${hidden.codePointAt(0)!.toString(16)}}`);

/**
 * Whether `text` is not empty, is at most `max` long, and has no forbidden characters. `max` counts UTF-16
 * code units, each of which takes at most three bytes in UTF-8.
 */
export const isDisplayText = (text: string, max: number): boolean =>
  text !== '' && text.length <= max && text.search(HIDDEN) < 0;

export const isDisplayName = (text: string, max: number): boolean =>
  isDisplayText(text, max) && !/^\s|\s\s|\s$/.test(text);

/**
 * `normalName` applies Unicode normalisation only to these characters. All of them already exist in Unicode
 * 14, so their normal forms will never change (UAX 15, section 3). `normalName` therefore gives the same
 * result in every version of Node.js.
 */
const STABLE =
  anyOf(`a0-374 37a-37e 384-38a 38c 38e-390 3aa-4f9 587 591-5c7 610-6ed 711-74a 7eb-7f3 7fd-82d 859-85b 898-95f 9bc 9cb-9cd 9dc-9dd
  9df 9fe a33 a36 a3c a4d a59-a5b a5e abc acd b3c b48 b4b-b4d b5c-b5d b94 bca-bcd c3c c48 c4d c55-c56 cbc-cc0 cc7-cc8 cca-ccd
  d3b-d3c d4a-d4d dca dda-dde e33-e3a e48-e4b eb3-eba ec8-ecb edc-edd f0c-f43 f4d-f69 f71-f93 f9d-fb9 fc6 1026-108d 10fc
  135d-135f 1714-1715 1734 17d2-17dd 18a9 1939-193b 1a17-1a18 1a60-1a7c 1a7f 1ab0-1ace 1b06-1b44 1b6b-1b73 1baa-1bf3 1c37
  1cd0-1cf9 1d2c-1f15 1f18-1f1d 1f20-1f45 1f48-1f4d 1f50-1f57 1f59 1f5b 1f5d 1f5f-1f7d 1f80-1fb4 1fb6-1fc4 1fc6-1fd3 1fd6-1fdb
  1fdd-1fef 1ff2-1ff4 1ff6-1ffe 2000-205f 2070-2071 2074-208e 2090-209c 20a8 20d0-20f0 2100-2189 219a-232a 2460-2adc 2c7c-2cf1
  2d6f 2d7f 2de0-2dff 2e9f-2ef3 2f00-2fd5 3000-303a 304c-3094 3099-30ff 3131-318e 3192-319f 3200-321e 3220-33ff a66f-a6f1 a770
  a7f2-a82c a8c4 a8e0-a953 a9b3-a9c0 aab0-aac1 aaf6 ab5c-ab69 abed ac00-d7a3 f900-fa6d fa70-fad9 fb00-fb06 fb13-fb17 fb1d-fb36
  fb38-fb3c fb3e fb40-fb41 fb43-fb44 fb46-fbb1 fbd3-fd8f fd92-fdc7 fdf0-fe19 fe20-fe52 fe54-fe66 fe68-fe6b fe70-fe74 fe76-fefc
  ff01-ffbe ffc2-ffc7 ffca-ffcf ffd2-ffd7 ffda-ffdc ffe0-ffe6 ffe8-ffee 1109a-110ab 1112e-1112f 1134b-1134c 114bb-114be
  115ba-115bb 11938 1d15e-1d1c0 2f800-2fa1d`);
const STABLE_RUN = new RegExp(`${STABLE}+`, 'gu');
const JOINERS = new RegExp(JOINER, 'gu');

/**
 * Normalises a name for comparison. Two names give the same result if they differ only in joiners, or in how
 * the same characters are encoded (Unicode normal form NFKD).
 */
export const normalName = (name: string): string =>
  name.replace(JOINERS, '').replace(STABLE_RUN, (run) => run.normalize('NFKD'));

/** Groups of look-alike characters. Each group begins with the ASCII character that the others resemble. */
const LOOK_ALIKES: readonly string[] =
  `(❨❪❲⟮⦅⦗⸨〔﴾ )❩❫❳⟯⦆⦘⸩〕﴿ aаАαΑɑ bВΒЬ cсСᴄ dԁ eеЕΕ gɡԌց hһНΗհ iіІιΙıɩ kкКκΚ lӏӀǀ
  mМΜ nΝո oоОοΟօᴏ pрРρΡ rг sѕЅꜱ tтТτΤ uսՍ vνѵᴠ wԝԜᴡ xхХΧ× yуУүγΥ`.split(/\s+/);

const RESEMBLED: ReadonlyMap<string, string> = new Map(
  LOOK_ALIKES.flatMap((group) => Array.from(group, (each) => [each, group[0]!] as const)),
);

/**
 * Reduces a name to what a hasty reader would see, so that it can be compared with ASCII text. Converts the
 * name to lower case, removes accents, and replaces look-alike characters with their ASCII counterparts.
 */
export const skeleton = (name: string): string =>
  normalName(name)
    .replace(/[A-Z]/g, (letter) => letter.toLowerCase())
    .replace(/[\u0300-\u036f]/g, '')
    .replace(/[^ -~]/g, (other) => RESEMBLED.get(other) ?? other);

/**
 * Whether all round brackets in the name come in matching pairs that are not nested. Characters that look
 * like round brackets count too.
 */
export const hasPairedBrackets = (name: string): boolean =>
  !/[()]/.test(skeleton(name).replace(/\([^()]*\)/g, ''));
