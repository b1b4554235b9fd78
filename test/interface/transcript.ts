/**
 * A transcript holds the output that the interface script has observed from one version. This file normalises
 * transcripts so that they are the same in every run, and compares two of them.
 */

export type Json = null | boolean | number | string | Json[] | { [field: string]: Json };

/** The output of one step: an exit status or an HTTP status, and lines of JSON. */
export interface Step {
  readonly status?: number | null | undefined;
  readonly lines: readonly Json[];
  /** Whether the last line is the result. Applications find the result by that position. */
  readonly endsWithResult: boolean;
}

export type Transcript = ReadonlyMap<string, Step>;

/** The fields whose numbers are random, or depend on the speed of the machine. */
const VARYING = /^(millis|\w+Millis|bytes|recovery|n|records|made|until|closed|\w+Date)$/;

/**
 * The fields with human-readable text, whose wording may change. `message` also counts as such a field if its
 * object has an error `code`.
 */
const PROSE = /^(hint|reason|reasons|stage|meaning|problem|warnings)$/;

/** The lists that are sorted by random key ids. */
const BY_KEY = /^(keys|Keys|missing)$/;

/** The lists whose length is random. */
const SAMPLED = /^(seeds|closed)$/;

const ALWAYS: readonly (readonly [RegExp, string])[] = [
  [/\d{4}-?\d\d-?\d\dT[\d:.]+Z/g, '<time>'],
  [/(?<=127\.0\.0\.1:|localhost:)\d+/g, '<port>'],
  [/(?<=backup-[a-z]+-)\d{10}/g, '<seconds>'],
];

/** Patterns of tokens that may be random, each with the placeholder that replaces a random match. */
const TOKENS: readonly (readonly [RegExp, (token: string) => string])[] = [
  [/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g, () => '<pem>'],
  [/\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g, () => '<uuid>'],
  [/\b[0-9a-f]{4}([ -][0-9a-f]{4}){3,}\b/gi, () => '<fingerprint>'],
  [/^30[0-9a-f]{130,142}$/g, () => '<der>'],
  [
    /(?<![\w+/])(0x)?[0-9a-fA-F]{16,}(?![\w+/])/g,
    ({ length }) => (length > 140 ? '<hex>' : `<hex ${length}>`),
  ],
  [/[\w+/=-]{20,}/g, () => '<random>'],
];

const isObject = (value: Json | undefined): value is { [field: string]: Json } =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * Replaces the parts of `value` that vary between runs with placeholders. A token that looks random is kept
 * if `isConstant` returns true for it.
 */
function masked(value: Json, field: string, isConstant: (token: string) => boolean): Json {
  if (typeof value === 'number') return VARYING.test(field) ? '<number>' : value;
  if (typeof value === 'string') {
    if (PROSE.test(field)) return '<text>';
    // This random id is too short to be recognised as a token.
    if (field === 'lifting') return '<random>';
    const fixed = ALWAYS.reduce((text, [pattern, name]) => text.replace(pattern, name), value);
    return TOKENS.reduce(
      (text, [pattern, nameOf]) =>
        text.replace(pattern, (token) => (isConstant(token) ? token : nameOf(token))),
      fixed,
    );
  }
  if (Array.isArray(value)) {
    const kept = SAMPLED.test(field) ? value.slice(0, 1) : value;
    const items = kept.map((item) => masked(item, field, isConstant));
    const keyOf = (item: Json): string => /<key \w+>/.exec(JSON.stringify(item))?.[0] ?? '';
    return BY_KEY.test(field) ? items.sort((a, b) => keyOf(a).localeCompare(keyOf(b))) : items;
  }
  if (!isObject(value)) return value;
  const isError = 'code' in value || '__type' in value;
  const maskedAs = (name: string): string =>
    field === 'millis' ? field : isError && name === 'message' ? 'hint' : name;
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, masked(each, maskedAs(name), isConstant)]),
  );
}

/** The tokens of a transcript that look random. */
export function tokensOf(transcript: Transcript): Set<string> {
  const tokens = new Set<string>();
  for (const { lines } of transcript.values()) masked([...lines], '', (token) => Boolean(tokens.add(token)));
  return tokens;
}

/**
 * Normalises a transcript so that it is the same in every run. It masks all random-looking tokens except
 * `constants`, and removes duplicate lines.
 */
export function steady(transcript: Transcript, constants: ReadonlySet<string>): Transcript {
  const steadyLines = (lines: readonly Json[]): Json[] => {
    const texts = lines.map((line) => JSON.stringify(masked(line, '', (token) => constants.has(token))));
    return texts.filter((text, at) => texts.lastIndexOf(text) === at).map((text) => JSON.parse(text));
  };
  return new Map([...transcript].map(([name, step]) => [name, { ...step, lines: steadyLines(step.lines) }]));
}

/** Lists the values of `then` that are missing or different in `now`. Extra fields in `now` are allowed. */
function differencesOf(then: Json, now: Json | undefined, path: string): string[] {
  if (now === undefined) return [`${path} is missing`];
  if (isObject(then) && isObject(now))
    return Object.entries(then).flatMap(([name, each]) => differencesOf(each, now[name], `${path}.${name}`));
  // The list of fields that approvers see may grow, as long as new fields come after the existing ones.
  const mayGrow = path.endsWith('.fields');
  if (Array.isArray(then) && Array.isArray(now) && (mayGrow || then.length === now.length))
    return then.flatMap((each, at) => differencesOf(each, now[at], `${path}[${at}]`));
  return then === now ? [] : [`${path} was ${JSON.stringify(then)}, and is ${JSON.stringify(now)}`];
}

const eventOf = (line: Json): string => (isObject(line) && typeof line.event === 'string' ? line.event : '');

/**
 * Compares one step. Events may come in a different order, and there may be extra events. But a result must
 * remain the last line, and a result that was the only line must remain the only line.
 */
function differencesOfStep(then: Step, now: Step | undefined): string[] {
  if (now === undefined) return ['the step is missing'];
  const found = then.status === now.status ? [] : [`the status was ${then.status}, and is ${now.status}`];
  if (then.endsWithResult && then.lines.length === 1 && now.lines.length > 1)
    found.push('the result was the only line');
  for (const [at, line] of then.lines.entries()) {
    const event = eventOf(line);
    const isResult = then.endsWithResult && at === then.lines.length - 1;
    const [nearest = [`${event} is missing${isResult ? ' at the end' : ''}`]] = now.lines
      .slice(isResult ? -1 : 0)
      .filter((each) => event === '' || eventOf(each) === event)
      .map((each) => differencesOf(line, each, event))
      .sort((a, b) => a.length - b.length);
    found.push(...nearest);
  }
  return [...new Set(found)];
}

/**
 * Lists everything that an application written for `then` would miss in `now`, each as `STEP: WHAT`. Both
 * transcripts must have been normalised with {@link steady}.
 */
export const differences = (then: Transcript, now: Transcript): string[] =>
  [...then].flatMap(([name, step]) =>
    differencesOfStep(step, now.get(name)).map((what) => `${name}: ${what}`),
  );

/**
 * Merges several runs of the same version into one transcript. A token that looks random is kept if it is the
 * same in all runs. Throws if the normalised runs differ, because that indicates a race in the script.
 */
export function agreed(runs: readonly Transcript[]): Transcript {
  const tokens = runs.map(tokensOf);
  const constants = new Set([...tokens[0]!].filter((token) => tokens.every((each) => each.has(token))));
  const [first, ...others] = runs.map((run) => steady(run, constants));
  const races = others.flatMap((other) => [...differences(first!, other), ...differences(other, first!)]);
  if (races.length > 0) throw new Error(`the runs of the script differ:\n${races.join('\n')}`);
  return first!;
}

export const TRANSCRIPT = new URL('../../../test/fixtures/interface.jsonl', import.meta.url);

/** Serialises a transcript with one line for each step, sorted by the steps' names. */
export const textOf = (transcript: Transcript): string =>
  [...transcript.keys()]
    .sort()
    .map((step) => `${JSON.stringify({ step, ...transcript.get(step) })}\n`)
    .join('');

export const transcriptOf = (text: string): Transcript =>
  new Map(
    text
      .trim()
      .split('\n')
      .map((line) => {
        const { step, ...rest } = JSON.parse(line);
        return [step, rest];
      }),
  );
