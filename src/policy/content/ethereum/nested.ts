/**
 * Decodes nested calls. A wrapper is a call that contains other calls, such as a batch (see `wrappers.ts`).
 * This file opens the wrappers, and collects the innermost calls. If one call cannot be decoded, the
 * remaining calls are still decoded. Otherwise an undecodable call could hide a high-risk call that follows
 * it.
 *
 * The catalog is the configured list of tokens and contracts. "Listed" means that something is in the
 * catalog.
 */
import { MpcError } from '../../../core/errors.js';
import { type DisplayField, refusal } from '../message-type.js';
import { catalogFile } from '../names.js';
import { type RiskFlag, riskFlagsOf } from '../risk-flags.js';
import { decodeCall, selectorOf } from './abi.js';
import type { CallContext, CallEffect } from './action.js';
import { chainText, coinAmount, coins, contractAt } from './assets.js';
import { decodeSingleCall } from './call.js';
import { type DecodedCall, lossFlagsOf } from './call-summary.js';
import { addressText, restFields } from './display.js';
import { decodeInnermostCall, isSelfCall, listedSignature } from './leaf.js';
import { MAX_CALLS, MAX_DEPTH, type RawCall, type WrapperContents } from './raw-call.js';
import { type CallWrapper, WRAPPERS } from './wrappers.js';

interface CallNesting {
  /** The number of wrappers around the call. */
  readonly depth: number;
  /** The risk flags that the call inherits from those wrappers. */
  readonly riskFlags: readonly RiskFlag[];
  /**
   * Identifies the native coin that is attached to a `multicall`. All its inner calls get the same `purse`
   * number, because any of them can spend that coin.
   */
  readonly purse?: number | undefined;
}

const TOP: CallNesting = { depth: 0, riskFlags: [] };

/** The risk flags of a wrapper that cannot be decoded. It could contain anything, so the worst is assumed. */
const WORST_CASE_FLAGS: readonly RiskFlag[] = ['calls', 'delegatecalls', 'self-calls', 'unread-bytes'];

export const REFUND = 'a refund of gas, which can empty the Safe';

export const isRefusal = (error: unknown): error is MpcError =>
  error instanceof MpcError && error.code === 'CONTENT';

/**
 * Decodes the calls of one message. The innermost calls are collected in `steps`, and the values that
 * approvers see are collected in `fields`.
 *
 * The methods throw a `CONTENT` error only if the message has too many calls, or nests them too deeply. If a
 * call cannot be decoded, the error is stored in that call's item of `steps`.
 *
 * The names in `fields` number the calls by their position in `steps`, as in "call 2 amount". Approval rules
 * and audit records use the same numbers.
 */
export class CallDecoder {
  readonly steps: DecodedCall[] = [];
  readonly fields: DisplayField[] = [];
  #count = 0;
  #wrappers = 0;
  #lastPayer: string | undefined;

  constructor(private readonly scene: CallContext) {}

  get riskFlags(): readonly RiskFlag[] {
    return riskFlagsOf(...this.steps.map(({ riskFlags }) => riskFlags));
  }

  /**
   * Decodes a call and its inner calls. Returns the function name if the call is a wrapper, and undefined
   * otherwise.
   */
  decode(rawCall: RawCall, outer: CallNesting = TOP): string | undefined {
    const { chain, context } = this.scene;
    const nesting = { ...outer, riskFlags: riskFlagsOf(outer.riskFlags, rawCall.riskFlags) };
    const isDelegatecall = rawCall.way === 'delegatecall';
    if (isDelegatecall && contractAt(context.contracts, chain, rawCall.to)?.delegate !== true) {
      this.#fail(
        nesting,
        riskFlagsOfUndecoded(rawCall),
        `a delegatecall to ${rawCall.to}, whose code can take over the account`,
        refusal(
          `the account ${rawCall.account} makes a delegatecall to ${rawCall.to} on ${chainText(chain, context)}, which is not listed as a delegate`,
          `if you trust that code with all that the account has, list the contract in "contracts" with "delegate": true, in ${catalogFile(context)}`,
        ),
      );
      return undefined;
    }
    const wrapper = this.#wrapperOf(rawCall);
    if (wrapper === undefined) this.#decodeInnermostCall(rawCall, nesting);
    else this.#decodeWrapper(wrapper, rawCall, nesting);
    return wrapper?.signature.name;
  }

  decodeContents(
    { fields, moves, hasRefund }: WrapperContents,
    { depth, riskFlags, purse }: CallNesting = TOP,
  ): void {
    if (depth >= MAX_DEPTH)
      throw refusal(
        `the message has calls inside more than ${MAX_DEPTH} wrappers`,
        'nest the calls less deeply',
      );
    this.#tally(moves.length);
    this.#addFields('', fields);
    if (hasRefund)
      this.#fail(
        { depth, riskFlags },
        [],
        REFUND,
        refusal(
          'the Safe pays a refund: gasPrice is not 0',
          'set gasPrice to 0: a refund can take any amount of any token out of the Safe',
        ),
      );
    const shared = purse ?? this.#count;
    for (const rawCall of moves)
      this.decode(rawCall, {
        depth: depth + 1,
        riskFlags,
        purse: rawCall.way === 'shared' && rawCall.value !== 0n ? shared : undefined,
      });
  }

  /**
   * Adds an already decoded effect, such as an EIP-7702 delegation, as if it were a call by the signing key.
   */
  addDecoded(effect: CallEffect): void {
    this.#tally(1);
    this.#add(effect, this.scene.signer, TOP, this.#nextCallLabel);
  }

  get #nextCallLabel(): string {
    return `call ${this.steps.length + 1} `;
  }

  #tally(calls: number): void {
    this.#count += calls;
    if (this.#count > MAX_CALLS)
      throw refusal(`the message has more than ${MAX_CALLS} calls`, 'split the calls among several messages');
  }

  #wrapperOf({ to, data, account, way }: RawCall): CallWrapper | undefined {
    const { chain, context, signer } = this.scene;
    const wrapper = WRAPPERS.get(selectorOf(data));
    if (wrapper === undefined || way === 'init') return undefined;
    const contract = contractAt(context.contracts, chain, to);
    // `isOwn`: the key calls a smart account function, such as `execute`, on its own address. That address
    // need not be listed if some contract on this chain is listed with `"delegate": true`. This is safe,
    // because the account can only run the code of such a contract: the key signs no other EIP-7702
    // delegations.
    const isOwn = to === signer && account === signer && wrapper.sort === 'account';
    if (contract === undefined)
      return isOwn && context.contracts?.some((each) => each.chain === chain && each.delegate)
        ? wrapper
        : undefined;
    // Compare the full signature, because a different listed function can have the same selector.
    const { selector, text } = wrapper.signature;
    const listed = listedSignature(contract, selector);
    return listed === undefined || listed.text === text ? wrapper : undefined;
  }

  #decodeWrapper({ signature, sort, open }: CallWrapper, rawCall: RawCall, outer: CallNesting): void {
    const { scene } = this;
    const { to, value, account, way } = rawCall;
    const isDelegatecall = way === 'delegatecall';
    let contents: WrapperContents;
    let rest: Uint8Array;
    try {
      if (isDelegatecall && sort !== 'library')
        throw refusal(`${signature.name} cannot be read in a delegatecall`, 'use multiSend for a batch');
      const decoded = decodeCall(signature, rawCall.data, scene.library);
      [contents, rest] = [open(decoded.values, rawCall, scene), decoded.rest];
      if (contents.moves.length === 0) throw refusal(`${signature.name} has no calls`, 'add a call');
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const how = isDelegatecall ? 'delegatecall' : 'call';
      this.#fail(
        outer,
        WORST_CASE_FLAGS,
        `a ${how} of ${signature.name} at ${to} that cannot be read`,
        error,
        rawCall,
      );
      return;
    }
    const riskFlags = riskFlagsOf(outer.riskFlags, [
      'calls',
      ...(isDelegatecall ? (['delegatecalls'] as const) : []),
      // A top-level call of the account's own `execute` or `executeBatch` is the normal way to use a smart
      // account, so it is not flagged as a self-call.
      ...(isSelfCall(rawCall) && !(way === 'entry' && sort === 'account') ? (['self-calls'] as const) : []),
      ...(rest.length > 0 ? (['unread-bytes'] as const) : []),
    ]);
    const nesting = { ...outer, riskFlags };
    const label = outer.depth === 0 ? '' : `wrapper ${++this.#wrappers} `;
    this.#addFields(label, [
      ...wrapperFieldsOf(rawCall, scene),
      { name: 'contract', value: addressText(to, scene) },
      { name: 'function', value: signature.text },
      ...(isDelegatecall || value === 0n
        ? []
        : [{ name: 'attached', value: coins(scene.chain, value, scene.context) }]),
      ...contents.fields,
      ...restFields(rest),
    ]);
    const first = this.steps.length + 1;
    const at = this.fields.length;
    // Native coin that is attached to the wrapper counts as a separate payment to the wrapper's contract. The
    // exceptions are:
    //
    // - A delegatecall, or a call from an account to itself: no coin moves.
    // - A `multicall` (`shared`): its inner calls report the coin.
    if (value !== 0n && !isDelegatecall && to !== account && contents.moves[0]!.way !== 'shared') {
      const payment = decodeSingleCall({ to, value, data: new Uint8Array() }, { ...scene, account });
      this.#add(payment, account, nesting, this.#nextCallLabel);
    }
    this.decodeContents({ ...contents, fields: [] }, nesting);
    const last = this.steps.length;
    const range = first === last ? `call ${first}` : `calls ${first} to ${last}`;
    if (label !== '') this.fields.splice(at, 0, { name: `${label}holds`, value: range });
  }

  #decodeInnermostCall(rawCall: RawCall, nesting: CallNesting): void {
    try {
      const effect = decodeInnermostCall(rawCall, { ...this.scene, account: rawCall.account });
      // The value attached to a `multicall` is shown once, with the wrapper, and not again for each inner
      // call.
      const own = effect.fields.filter(({ name }) => rawCall.way !== 'shared' || name !== 'attached');
      const fields = [...wrapperFieldsOf(rawCall, this.scene), ...own];
      const isAlone = nesting.depth === 0 && this.steps.length === 0;
      this.#add({ ...effect, fields }, rawCall.account, nesting, isAlone ? '' : this.#nextCallLabel);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const what =
        rawCall.way === 'delegatecall'
          ? `a delegatecall to ${rawCall.to} that cannot be read`
          : isSelfCall(rawCall) && rawCall.way !== 'entry'
            ? 'a self-call that cannot be read, and can change who controls the account'
            : `a call of ${rawCall.to} that cannot be read`;
      this.#fail(
        nesting,
        riskFlagsOfUndecoded(rawCall),
        what,
        unlistedWrapper(rawCall, this.scene) ?? error,
        rawCall,
      );
    }
  }

  #add(
    { what, isWarning, fields, facts, outflows, riskFlags: own = [] }: CallEffect,
    account: string,
    { riskFlags, purse }: CallNesting,
    label: string,
  ): void {
    // Show the paying account whenever it differs from the payer of the previous call. For the first call,
    // show it if it is not the signing key.
    if (account !== (this.#lastPayer ?? this.scene.signer))
      this.#addFields(label, [{ name: 'by', value: addressText(account, this.scene) }]);
    this.#lastPayer = account;
    this.#addFields(label, fields);
    const factsWithAccount =
      account === this.scene.signer ? facts : { ...facts, account: facts.account ?? account };
    // A call also gets a warning if a wrapper around it is a self-call, which is a call from an account to
    // itself.
    const isWarned = riskFlags.includes('self-calls') && !isWarning;
    const text = isWarned ? `a self-call with ${what}` : what;
    this.steps.push({
      what: text,
      isWarning: isWarning || isWarned,
      facts: factsWithAccount,
      payer: account,
      outflows,
      own,
      riskFlags: riskFlagsOf(riskFlags, own, lossFlagsOf({ facts, outflows }, this.scene)),
      purse,
    });
  }

  #fail(
    { depth, riskFlags, purse }: CallNesting,
    flags: readonly RiskFlag[],
    what: string,
    error: MpcError,
    rawCall?: RawCall,
  ): void {
    const own = riskFlagsOf(flags, ['unread-bytes']);
    const problem =
      depth === 0
        ? error
        : new MpcError('CONTENT', `call ${this.steps.length + 1}: ${error.message}`, {
            hint: error.hint,
            cause: error,
          });
    const facts =
      rawCall && rawCall.way !== 'delegatecall'
        ? { contract: rawCall.to, value: coinAmount(rawCall.value) }
        : {};
    this.steps.push({
      what,
      facts,
      payer: rawCall?.account,
      purse,
      own,
      riskFlags: riskFlagsOf(riskFlags, own),
      fault: problem,
    });
  }

  #addFields(label: string, fields: readonly DisplayField[]): void {
    for (const { name, value } of fields) this.fields.push({ name: `${label}${name}`, value });
  }
}

/**
 * Returns the additional values that approvers see for a call because of its wrapper, such as `allowFailure`.
 */
function wrapperFieldsOf(
  { fields = [], way, value }: RawCall,
  { chain, context }: CallContext,
): readonly DisplayField[] {
  return way === 'delegatecall' && value !== 0n
    ? [...fields, { name: 'unused value', value: coins(chain, value, context) }]
    : fields;
}

/**
 * If the call looks like a wrapper but its contract is not listed, returns an error that says what to add to
 * the catalog.
 */
function unlistedWrapper(
  { to, data }: RawCall,
  { chain, context, signer }: CallContext,
): MpcError | undefined {
  const wrapper = WRAPPERS.get(selectorOf(data));
  if (wrapper === undefined || contractAt(context.contracts, chain, to) !== undefined) return undefined;
  return refusal(
    `the contract ${to} on ${chainText(chain, context)} is not in the list of contracts, so its ${wrapper.signature.name} cannot be read`,
    to === signer
      ? `list the delegate of the key's account in contracts, with "delegate": true, in ${catalogFile(context)}`
      : `add { "chain": ${chain}, "address": "${to}", "name": "NAME" } to contracts in ${catalogFile(context)}`,
  );
}

/**
 * Returns the risk flags for a call whose data cannot be decoded. They depend only on how the call is made,
 * for example as a delegatecall.
 */
function riskFlagsOfUndecoded(rawCall: RawCall): readonly RiskFlag[] {
  return riskFlagsOf(
    ['calls'],
    rawCall.way === 'delegatecall' ? ['delegatecalls'] : [],
    rawCall.way === 'init' ? ['delegations'] : [],
    isSelfCall(rawCall) ? ['self-calls'] : [],
  );
}
