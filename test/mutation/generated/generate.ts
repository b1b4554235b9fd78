/** The generator of mutants: each one drops an input of a hash, or disables a guard, in a compiled file. */
import { createHash } from 'node:crypto';
import { type AnyNode, type CallExpression, type IfStatement, parse } from 'acorn';

export interface Generated {
  /** File, enclosing declaration, change and code. Edits elsewhere in the file keep the name. */
  readonly name: string;
  /** The source file below src, without `.ts`. */
  readonly file: string;
  readonly change: Change;
  /** The range of the changed code in the compiled file. */
  readonly start: number;
  readonly end: number;
}

/** A constant of the type and size of `value`. The text of this function becomes a part of the mutant. */
function blank(value: unknown): unknown {
  if (typeof value === 'string') return '';
  if (typeof value === 'bigint') return 0n;
  if (typeof value === 'number') return 0;
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value.length);
  if (Array.isArray(value)) return value.map(blank);
  if ('isIdentity' in value && 'curve' in value) return (value.curve as { G: unknown }).G;
  // Of a secret, a session, its parameters or a curve, only this field is blanked.
  const known = ['bytes', 'sid', 'step', 'name'].find((key) => Reflect.get(value, key)?.length > 0);
  const keys = known === undefined ? Object.keys(value) : [known];
  const fields = keys.map((key) => [key, { value: blank(Reflect.get(value, key)) }]);
  return Object.create(value, Object.fromEntries(fields));
}

/**
 * Expressions are still evaluated, so that no mutant is killed for a missing side effect, such as a draw of
 * randomness.
 */
const CHANGES = {
  'hash without': (code: string): string => `...(${code}, [])`,
  'hash without all of': (code: string): string => `(${code}, [])`,
  'hash with constant': (code: string): string => `(${blank})(${code})`,
  'always true': (code: string): string => `(${code}, true)`,
  'always false': (code: string): string => `(${code}, false)`,
  'ignores failure of': (code: string): string => `try { ${code} } catch {}`,
  'schema without': (): string => '',
};
export type Change = keyof typeof CHANGES;

export const mutate = (text: string, { change, start, end }: Generated): string =>
  text.slice(0, start) + CHANGES[change](text.slice(start, end)) + text.slice(end);

/** The functions that take a tag and a list of fields: those of core/transcript.ts, and `hashTransfers`. */
const TRANSCRIPT = /^(hash|hashEach|hashTransfers|hashToScalar|hashStream)$/;
/**
 * Functions that hash their arguments. Those of the file itself that call a hash and return its result are
 * found without this list.
 */
const HASHING =
  /^(bindingFactors|nonceOf|challengeOf|chainCodeOf|keyIdOf|proofContext|sessionId|helloDigest|infoHash|challenge|hmac|sha256|labeledExpand|extractAndExpand|keyScheduleContext|update|setAAD)$/;
/** Arguments of those functions that are blank already, are not hashed, or are callbacks. */
const NO_INPUT = /^(EMPTY|curve|cut|\d+|\(\w*\) => .*)$/;
/** Declarations whose lists are hashed in another file. */
const FIELD_LISTS = /^(otFields|statementOf)$/;
const ASSERTION = /^(check[A-Z]\w*|verify\w*|compare\w*|confirm\w*|throwIf\w+)$/;
const REFUSAL = /\b(fail|refuse|reject|void|giveUp|(issues|problems|failures)\.push)\(/;
const PREDICATE = /^(is[A-Z]|are[A-Z]|has|equal|includes|every|some|verify)/;
const SCHEMA_LIMIT = /^(min|max|length|regex|positive|nonnegative)$/;

const childrenOf = (node: AnyNode): AnyNode[] =>
  Object.values(node)
    .flat()
    .filter((child): child is AnyNode => typeof child?.type === 'string');

/** The last name in `a`, `a.b`, `a.#b` or `await a.b()`. */
function nameOf(node: AnyNode | null | undefined): string {
  if (node?.type === 'MemberExpression') return nameOf(node.property);
  if (node?.type === 'CallExpression') return nameOf(node.callee);
  if (node?.type === 'AwaitExpression') return nameOf(node.argument);
  if (node?.type === 'ChainExpression') return nameOf(node.expression);
  return node && 'name' in node ? node.name : '';
}

function declaredBy(node: AnyNode): string {
  if (node.type === 'FunctionDeclaration' || node.type === 'VariableDeclarator') return nameOf(node.id);
  return node.type === 'MethodDefinition' || node.type === 'PropertyDefinition' ? nameOf(node.key) : '';
}

/** The expressions that a function returns. None if `node` is no function. */
function resultsOf(node: AnyNode | null | undefined): AnyNode[] {
  const returned = (inner: AnyNode): AnyNode[] => {
    if (inner.type === 'ReturnStatement') return childrenOf(inner);
    return 'params' in inner ? [] : childrenOf(inner).flatMap(returned);
  };
  if (!node || !('params' in node)) return [];
  return node.body.type === 'BlockStatement' ? returned(node.body) : [node.body];
}

const lastOf = (node: AnyNode): AnyNode => (node.type === 'BlockStatement' && node.body.at(-1)) || node;

function isBoolean(node: AnyNode): boolean {
  if (node.type === 'LogicalExpression') return node.operator !== '??' && isBoolean(node.right);
  return 'operator' in node ? /^(!|[!=]==|[<>]=?)$/.test(node.operator) : PREDICATE.test(nameOf(node));
}

class Generator {
  readonly mutants: Generated[] = [];
  readonly #parents = new Map<AnyNode, AnyNode>();
  readonly #uses = new Map<string, number>();
  /** The functions of this file that return a hash. */
  readonly #wrappers = new Set<string>();

  constructor(
    readonly file: string,
    readonly text: string,
  ) {
    const enter = (node: AnyNode): void => {
      // The compiler's helpers for `using` begin with two underscores.
      for (const child of childrenOf(node).filter((each) => !declaredBy(each).startsWith('__'))) {
        this.#parents.set(child, node);
        enter(child);
      }
    };
    enter(parse(text, { ecmaVersion: 'latest', sourceType: 'module' }));
    const isHash = (node: AnyNode): boolean => TRANSCRIPT.test(nameOf(node)) || HASHING.test(nameOf(node));
    for (const [node, parent] of this.#parents)
      if (resultsOf(node).some(isHash)) this.#wrappers.add(declaredBy(node) || declaredBy(parent));
    this.#wrappers.delete('');
    for (const node of this.#parents.keys()) this.#visit(node);
  }

  #visit(node: AnyNode): void {
    if (node.type === 'CallExpression') this.#call(node);
    if (node.type === 'IfStatement') this.#if(node);
    if (node.type === 'ExpressionStatement' && ASSERTION.test(nameOf(node.expression)))
      this.#add('ignores failure of', node);
    if (node.type === 'ArrayExpression' && FIELD_LISTS.test(this.#ownerOf(node))) this.#dropFields(node);
    if (node.type === 'ConditionalExpression') {
      if (nameOf(node.alternate) === 'undefined') this.#force(node.test, true);
      if (nameOf(node.consequent) === 'undefined') this.#force(node.test, false);
    }
    // A compound condition that is named or returned may decide a guard elsewhere.
    for (const value of node.type === 'VariableDeclarator' ? [node.init] : resultsOf(node))
      if (value?.type === 'LogicalExpression' && isBoolean(value))
        this.#force(value, value.operator === '&&');
  }

  #if(node: IfStatement): void {
    const last = lastOf(node.consequent);
    const isBeforeThrow = lastOf(this.#parents.get(node)!).type === 'ThrowStatement';
    if (last.type === 'ReturnStatement' && isBeforeThrow) this.#force(node.test, true);
    else if (/^(Throw|Return|Continue|Break)/.test(last.type) || REFUSAL.test(this.#code(last)))
      this.#force(node.test, false);
    // A returned value may be an acceptance, which each operand guards.
    if (last.type === 'ReturnStatement' && last.argument) this.#force(node.test, true, true);
  }

  #call(node: CallExpression): void {
    const { callee, arguments: args } = node;
    const name = nameOf(callee);
    if (name === 'invariant') this.#force(args[0]!, true);
    else if (/^(check|refine|filter)$/.test(name))
      for (const result of args.flatMap(resultsOf)) this.#force(result, true);
    else if (TRANSCRIPT.test(name)) {
      this.#add('hash with constant', args[0]!);
      if (args[1]!.type === 'CallExpression') this.#add('hash without all of', args[1]!);
      this.#dropFields(args[1]!);
    } else if (HASHING.test(name) || this.#wrappers.has(name))
      for (const arg of args.filter((each) => !NO_INPUT.test(this.#code(each)))) {
        if (arg.type !== 'SpreadElement') this.#add('hash with constant', arg);
        this.#dropFields(arg);
      }
    else if (
      callee.type === 'MemberExpression' &&
      SCHEMA_LIMIT.test(name) &&
      nameOf(callee.object) !== 'Math'
    )
      this.#add('schema without', node, callee.object.end);
  }

  /** Drops each item of the lists in `node`, and of the lists that its variables hold. */
  #dropFields(node: AnyNode | null | undefined): void {
    const drop = (item: AnyNode): void => {
      if (item.type === 'SpreadElement') this.#add('hash without all of', item.argument);
      else this.#add('hash without', item);
      this.#dropFields(item);
    };
    if (node?.type === 'ArrayExpression') childrenOf(node).forEach(drop);
    else if (node?.type === 'SpreadElement') this.#dropFields(node.argument);
    else if (node?.type === 'Identifier') this.#dropFields(this.#valueOf(node));
    else if (node?.type === 'ConditionalExpression')
      for (const branch of [node.consequent, node.alternate]) this.#dropFields(branch);
    else if (node?.type === 'CallExpression') {
      if (nameOf(node) === 'concatBytes') node.arguments.forEach(drop);
      for (const result of node.arguments.flatMap(resultsOf)) this.#dropFields(result);
    }
  }

  /**
   * Moves a condition towards `value`, one operand at a time. `onlyOperands`: no mutant forces all of `node`.
   */
  #force(node: AnyNode, value: boolean, onlyOperands = false): void {
    if (node.type === 'Literal') return;
    if (node.type === 'UnaryExpression' && node.operator === '!') {
      this.#force(node.argument, !value, onlyOperands);
      return;
    }
    const isCompound = node.type === 'LogicalExpression' && node.operator !== '??';
    const needsBoth = isCompound && value === (node.operator === '&&');
    if (!needsBoth && !onlyOperands) this.#add(`always ${value}`, node);
    if (isCompound) for (const operand of childrenOf(node)) this.#force(operand, value, !needsBoth);
  }

  #add(change: Change, node: AnyNode, start = node.start): void {
    const { file, mutants } = this;
    const { end } = node;
    if (mutants.some((each) => each.start === start && each.end === end && each.change === change)) return;
    const name = `${file} ${this.#ownerOf(node)}: ${change} ${this.#code({ start, end }).slice(0, 70).trim()}`;
    const use = (this.#uses.get(name) ?? 0) + 1;
    this.#uses.set(name, use);
    mutants.push({ name: use === 1 ? name : `${name} #${use}`, file, change, start, end });
  }

  #code({ start, end }: Pick<AnyNode, 'start' | 'end'>): string {
    return this.text.slice(start, end).replace(/\s+/g, ' ');
  }

  #ancestorsOf(node: AnyNode): AnyNode[] {
    const parent = this.#parents.get(node);
    return parent === undefined ? [] : [parent, ...this.#ancestorsOf(parent)];
  }

  /** The outermost function, method or constant around `node`. */
  #ownerOf(node: AnyNode): string {
    return this.#ancestorsOf(node).map(declaredBy).findLast(Boolean) ?? 'module';
  }

  #valueOf(variable: AnyNode): AnyNode | null | undefined {
    return this.#ancestorsOf(variable)
      .flatMap(childrenOf)
      .flatMap((node) => (node.type === 'VariableDeclaration' ? node.declarations : []))
      .find(({ id, end }) => nameOf(id) === nameOf(variable) && end < variable.start)?.init;
  }
}

/** The mutants of the compiled `text` of `file`. */
export const generate = (file: string, text: string): Generated[] => new Generator(file, text).mutants;

/** The first `size` mutants in the order of `seed`. A mutant's rank does not depend on the other mutants. */
export const sample = (mutants: readonly Generated[], seed: string, size: number): Generated[] =>
  mutants
    .map((mutant) => ({ mutant, rank: createHash('sha256').update(`${seed} ${mutant.name}`).digest() }))
    .sort((a, b) => a.rank.compare(b.rank))
    .slice(0, size)
    .map(({ mutant }) => mutant);
