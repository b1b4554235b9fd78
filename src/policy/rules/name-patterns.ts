/**
 * Patterns for names in approval rules, such as `*.example.com` and `web.*.example.com`. A *label* is one
 * dot-separated part of a name.
 *
 * A `*` that forms a whole label matches exactly one label. Any other `*` is a literal character. As an
 * exception, the text `*` alone is not a pattern. If it were, it would match every name without a dot,
 * including the user name `root`.
 */

const ANY = '*';

/**
 * The labels that a `*` can match. They contain no `@`, `/` or `:`, because these characters would change the
 * meaning of the rest of the name. For example, `*.example.com` must not match the email address
 * `ann@mail.example.com`.
 */
const LABEL = /^[\w-]+$/;

/**
 * Recognises patterns for IP addresses, such as `192.168.*.*`. In such a pattern, a `*` matches only a
 * number.
 */
const ADDRESS = /^[\d*.]+$/;

export const isPattern = (text: string): boolean => text !== ANY && text.split('.').includes(ANY);

/** Whether `text` contains a `*` that is a literal character and not a wildcard. */
export const hasLiteralAsterisk = (text: string): boolean =>
  text === ANY || text.split('.').some((label) => label !== ANY && label.includes(ANY));

/**
 * Whether software that verifies the signed message may treat `name` as a wildcard. `kind` is the message
 * type. Some verifiers treat a `*` anywhere in the name as a wildcard, and OpenSSH does the same for `?`. In
 * an X.509 certificate, the name of an organisation (`O=…` or `OU=…`) is not a wildcard.
 */
export const isWildcard = (name: string, kind: string): boolean =>
  kind === 'ssh-certificate' ? /[*?]/.test(name) : name.includes(ANY) && !/^OU?=/.test(name);

interface LabelNode {
  readonly next: Map<string, LabelNode>;
  /** Set if a pattern ends here. */
  end?: 'name' | 'address';
}

const newNode = (): LabelNode => ({ next: new Map() });

/**
 * Matches names against the patterns in a list of strings. The patterns are stored as a tree of labels for
 * speed, because both a list and a certificate can contain thousands of names.
 */
export class NamePatterns {
  readonly #root: LabelNode = newNode();

  constructor(texts: Iterable<string>) {
    for (const text of texts) {
      if (!isPattern(text)) continue;
      let node = this.#root;
      for (const label of text.split('.')) {
        if (!node.next.has(label)) node.next.set(label, newNode());
        node = node.next.get(label)!;
      }
      node.end = ADDRESS.test(text) ? 'address' : 'name';
    }
  }

  /**
   * Whether a pattern matches `name`. The pattern `*.example.com` also matches the wildcard name
   * `*.example.com` itself. The rule's `wildcards` field separately decides whether such a name is allowed.
   */
  match(name: string): boolean {
    let nodes: readonly LabelNode[] = [this.#root];
    for (const label of name.split('.')) {
      const steps = LABEL.test(label) ? [label, ANY] : [label];
      nodes = nodes.flatMap(({ next }) => steps.flatMap((step) => next.get(step) ?? []));
      if (nodes.length === 0) return false;
    }
    return nodes.some(({ end }) => end === 'name' || (end === 'address' && ADDRESS.test(name)));
  }
}
