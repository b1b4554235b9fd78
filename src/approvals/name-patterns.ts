/**
 * Patterns for names, such as `*.example.com` and `web.*.example.com`. Each `*` between dots, or at an end, stands for exactly one
 * label. Any other `*` is a plain character. So is a `*` alone, which would otherwise allow the user `root`.
 */

const ANY = '*';

/** What a `*` stands for. It takes no `@`, `/` or `:`, which would change what the rest of a name means. */
const LABEL = /^[\w-]+$/;

/** A pattern such as `192.168.*.*` means addresses, so its `*` stands for a number. */
const ADDRESS = /^[\d*.]+$/;

export const isPattern = (text: string): boolean => text !== ANY && text.split('.').includes(ANY);

/** Whether a text has a `*` that stands for nothing but itself. */
export const hasLiteralAsterisk = (text: string): boolean =>
  text === ANY || text.split('.').some((label) => label !== ANY && label.includes(ANY));

/**
 * Whether a verifier may take a name in a message of this kind for many names. Some accept a `*` anywhere, and OpenSSH also a `?`.
 * The name of an organisation is never a pattern.
 */
export const isWildcard = (name: string, kind: string): boolean =>
  kind === 'ssh-certificate' ? /[*?]/.test(name) : name.includes(ANY) && !/^OU?=/.test(name);

interface Node {
  readonly next: Map<string, Node>;
  /** Set if a pattern ends here. */
  end?: 'name' | 'address';
}

const newNode = (): Node => ({ next: new Map() });

/** The patterns among some texts. They form a tree of labels, because a list can have thousands and so can a certificate. */
export class NamePatterns {
  readonly #root: Node = newNode();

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

  /** A `*` also matches a label that is itself `*`. The condition `wildcards` judges such a name. */
  match(name: string): boolean {
    let nodes: readonly Node[] = [this.#root];
    for (const label of name.split('.')) {
      const steps = LABEL.test(label) ? [label, ANY] : [label];
      nodes = nodes.flatMap(({ next }) => steps.flatMap((step) => next.get(step) ?? []));
      if (nodes.length === 0) return false;
    }
    return nodes.some(({ end }) => end === 'name' || (end === 'address' && ADDRESS.test(name)));
  }
}
