/** What a transaction does: its authorizations, and its call or new contract. */
import { keccak_256 } from '@noble/hashes/sha3.js';
import { type Context, type Facts, one, publicKeyOf, type Reading } from '../kind.js';
import { type Action, NO_ADDRESS, type Scene } from './action.js';
import { chainName, coinAmount, contractAt } from './assets.js';
import { readDelegation } from './delegation.js';
import { readDeployment } from './deployment.js';
import { loadLibrary } from './library.js';
import { CallReader } from './nested.js';
import { addressText, UNLISTED_ACCOUNT } from './shown.js';
import { callsOf, headline, highFee, type Step, summaryOf } from './steps.js';
import { frameFields, partsOf, type Transaction } from './transaction-parts.js';

type Calls = Action & { readonly steps?: readonly Step[] };

/** Throws `CONTENT` unless it reads all of `message`. */
export async function readTransaction(message: Uint8Array, context: Context): Promise<Reading> {
  const library = await loadLibrary();
  const transaction = partsOf(message, library);
  const { chain, to, value, gasLimit, price } = transaction;
  const signer = library.addr.fromPublicKey(publicKeyOf(context));
  const scene = { chain, signer, account: signer, context, library };
  const fee = gasLimit * price;
  const whole = { chain, fee: coinAmount(fee) };
  const {
    what,
    isWarning,
    fields,
    facts,
    grave,
    calls,
    steps = [],
  }: Calls = to === undefined ? readDeployment(transaction, scene) : readCalls(transaction, to, whole, scene);
  // Only a payment, or a function that every token has, is not grave.
  const basic = {
    asset: facts.asset,
    function: facts.function,
    to: facts.to,
    amount: facts.amount,
    ...(facts.account !== undefined && { account: facts.account }),
  };
  const phrase = { what: `${what} on ${chainName(chain, context)}`, isWarning };
  const { summary, gist } = summaryOf(phrase, steps, scene, highFee(fee, value, scene));
  return {
    summary,
    gist,
    fields: [{ name: 'from', value: signer }, ...fields, ...frameFields(transaction, context)],
    facts: { ...whole, ...facts },
    basicFacts: grave?.length ? undefined : { ...whole, ...basic },
    grave,
    calls,
    signer,
    consumes: [`${chain} ${signer} ${transaction.nonce}`],
    digests: one(keccak_256(message), context),
  };
}

/** Reads the authorizations and the call. Each inner call inherits the facts `whole`. Throws `CONTENT` unless it reads all. */
function readCalls(transaction: Transaction, to: string, whole: Facts, scene: Scene): Calls {
  const { value, data, authorizations } = transaction;

  const reader = new CallReader(withDelegate(transaction, to, scene));
  for (const each of authorizations) {
    const action = readDelegation(each, scene);
    reader.take({ ...action, fields: [...action.fields, { name: 'signature', value: each.signature }] });
  }
  // A transaction of type 4 needs a receiver, even if it only carries authorizations.
  const idle = [scene.signer, NO_ADDRESS, ...authorizations.map(({ authority }) => authority)];
  const isIdle = authorizations.length > 0 && value === 0n && data.length === 0 && idle.includes(to);
  const wrapper = isIdle ? undefined : reader.read({ to, value, data, account: scene.signer, way: 'entry' });
  const { steps, fields, grave } = reader;
  const fault = steps.find((step) => step.fault !== undefined)?.fault;
  if (fault !== undefined) throw fault;
  if (wrapper === undefined && authorizations.length === 0) return { ...steps[0]!, fields, steps };
  return {
    ...headline(steps, scene),
    fields: isIdle ? [...fields, { name: 'empty call of', value: addressText(to, scene) }] : fields,
    facts: { contract: to, function: wrapper, value: coinAmount(value) },
    grave,
    steps,
    calls: callsOf(steps, whole),
  };
}

/**
 * `scene`, in which `to` has the functions of its delegate, if the transaction gives it just one. Anybody can delegate an account
 * to listed code and keep its key, so the account does not get the delegate's name.
 */
function withDelegate({ authorizations }: Transaction, to: string, scene: Scene): Scene {
  const { chain, context } = scene;
  const [only, ...others] = authorizations.filter(({ authority }) => authority === to);
  const delegate = only && contractAt(context.contracts, chain, only.delegate);
  if (delegate === undefined || others.length > 0) return scene;
  const name = to === scene.signer ? delegate.name : UNLISTED_ACCOUNT;
  const account = { chain, address: to, name, functions: delegate.functions };
  return { ...scene, context: { ...context, contracts: [...(context.contracts ?? []), account] } };
}
