/**
 * Contract functions that can be decoded without a declaration in the catalog, which is the configured list
 * of tokens and contracts:
 *
 * - `deposit` and `withdraw` of the wrapped native coin, such as WETH,
 * - the transfer and approval functions of NFT collections (ERC-721, ERC-1155),
 * - `approve` of the Permit2 contract.
 */
import type { Contract, ListedFunction, Token } from '../catalog.js';
import { countOf } from '../message-type.js';
import type { AbiValue } from './abi.js';
import type { CallContext, EthereumCall } from './action.js';
import { amountText } from './arguments.js';
import { COIN_DECIMALS, coinOf, coins, PERMIT2, UNLIMITED } from './assets.js';
import { addressInSummary, payeeText } from './display.js';
import { signatureOf } from './function-entry.js';
import type { BuiltInWording } from './listed-call.js';

export interface BuiltInFunction {
  /** The function's Solidity declaration. */
  readonly abi: ListedFunction;
  /**
   * Says which parameters hold the asset, the amount and the recipient. `names` are the parameter names, in
   * order. They can differ from those in `abi` if the catalog also declares the function.
   */
  readonly roles: (names: readonly string[]) => Omit<ListedFunction, 'abi'>;
  readonly meaning: BuiltInWording;
}

/** The catalog's information about the called address. */
export interface Callee {
  readonly name: string;
  readonly token: Token | undefined;
  readonly contract: Contract | undefined;
}

const DEPOSIT = { abi: 'deposit()' };
const WITHDRAW = { abi: 'withdraw(uint256 amount)' };
const PERMIT2_APPROVE = { abi: 'approve(address token, address spender, uint160 amount, uint48 expiration)' };
const SAFE_TRANSFER = { abi: 'safeTransferFrom(address from, address to, uint256 tokenId)' };
const SAFE_TRANSFER_WITH_DATA = {
  abi: 'safeTransferFrom(address from, address to, uint256 tokenId, bytes data)',
};
const TRANSFER_SOME = {
  abi: 'safeTransferFrom(address from, address to, uint256 id, uint256 value, bytes data)',
};
const TRANSFER_BATCH = {
  abi: 'safeBatchTransferFrom(address from, address to, uint256[] ids, uint256[] values, bytes data)',
};
const APPROVE_ALL = { abi: 'setApprovalForAll(address operator, bool approved)' };
/**
 * The next two functions transfer and approve one NFT (ERC-721). ERC-20 tokens have functions with the same
 * signatures, but their last argument is an amount instead of an item id.
 */
const TRANSFER_ITEM = { abi: 'transferFrom(address from, address to, uint256 tokenId)' };
const APPROVE_ITEM = { abi: 'approve(address to, uint256 tokenId)' };

export function builtInsOf(
  call: EthereumCall,
  callee: Callee,
  scene: CallContext,
): readonly BuiltInFunction[] {
  const { token, contract, name } = callee;
  const isPermit2 = call.to === PERMIT2 || (token === undefined && /permit.?2/i.test(name));
  if (isPermit2) return [permit2(scene)];
  if (isWrappedCoin(callee, scene)) return wrappedCoin(call, callee, scene);
  return token === undefined && contract !== undefined ? collection(contract, scene) : [];
}

/**
 * Whether the called contract is the chain's wrapped native coin, judging by its name in the catalog. The
 * name must match the chain's coin. For example, on a chain whose coin is not ETH, WETH is a bridged token
 * with different functions.
 */
function isWrappedCoin({ token, name }: Callee, { chain, context }: CallContext): boolean {
  const coin = (coinOf(chain, context) ?? 'ETH').toUpperCase();
  const coins = [coin, ...(coin === 'ETH' ? ['ETHER'] : []), ...(coin === 'POL' ? ['MATIC'] : [])];
  const word = (token?.symbol ?? name).toUpperCase();
  const isNamed = coins.some((text) => [`W${text}`, `W${text}9`, `WRAPPED ${text}`].includes(word));
  return isNamed && (token === undefined || token.decimals === COIN_DECIMALS);
}

function wrappedCoin(
  { value }: EthereumCall,
  { token, name }: Callee,
  { chain, context }: CallContext,
): readonly BuiltInFunction[] {
  const coin = coinOf(chain, context);
  return [
    {
      abi: DEPOSIT,
      roles: () => ({ asset: coin }),
      meaning: {
        what: () => `a deposit that wraps ${coins(chain, value, context)} into ${name}`,
        namesCoin: true,
      },
    },
    {
      abi: WITHDRAW,
      roles: ([amount = '']) =>
        token !== undefined ? { asset: token.symbol, amount } : { units: coin ? { [amount]: coin } : {} },
      meaning: {
        what: ([amount]) =>
          `a withdrawal that unwraps ${coins(chain, amount as bigint, context)} out of ${name}`,
        namesCoin: false,
      },
    },
  ];
}

const permit2 = (scene: CallContext): BuiltInFunction => ({
  abi: PERMIT2_APPROVE,
  roles: ([asset, to, amount, expiration = '']) => ({ asset, to, amount, units: { [expiration]: 'time' } }),
  meaning: {
    what: ([, spender, amount], { unit }) =>
      `a permission for ${addressInSummary(spender as string, scene)} to take ${amountText(amount as bigint, unit, 'uint160')} through Permit2`,
    namesCoin: false,
  },
});

const ONLY_OF_COLLECTIONS = [
  SAFE_TRANSFER,
  SAFE_TRANSFER_WITH_DATA,
  TRANSFER_SOME,
  TRANSFER_BATCH,
  APPROVE_ALL,
];

/**
 * Returns the built-in functions of an NFT collection. A call of these functions reports no `asset` and no
 * `amount` to the approval rules. Otherwise a rule that was written for a token could allow an NFT transfer.
 */
function collection({ name, functions }: Contract, scene: CallContext): readonly BuiltInFunction[] {
  const listed = new Set(functions.map((entry) => signatureOf(entry).text));
  const isCollection = ONLY_OF_COLLECTIONS.some((entry) => listed.has(signatureOf(entry).text));
  const who = (address: AbiValue | undefined): string => addressInSummary(address as string, scene);
  const transfer = (
    abi: ListedFunction,
    items: (values: readonly AbiValue[]) => string,
    remark?: string,
  ): BuiltInFunction => ({
    abi,
    roles: ([, to]) => ({ to }),
    meaning: {
      what: ([from, to, ...values]) =>
        `a transfer of ${items(values)} of ${name} to ${payeeText(to as string, scene)}${from === scene.account ? '' : ` out of ${who(from)}`}`,
      remark,
    },
  });
  const remark = isCollection
    ? undefined
    : `if ${name} is a token (ERC-20), the number is an amount in its smallest unit`;
  const item = (id: AbiValue | undefined): string => {
    if (isCollection) return `item ${id}`;
    return id === UNLIMITED ? 'all (the largest number)' : `the item or amount ${id}`;
  };
  const likeTokens: readonly BuiltInFunction[] = [
    transfer(TRANSFER_ITEM, ([id]) => item(id), remark),
    {
      abi: APPROVE_ITEM,
      roles: ([to]) => ({ to }),
      meaning: { what: ([to, id]) => `a permission for ${who(to)} to take ${item(id)} of ${name}`, remark },
    },
  ];
  return [
    transfer(SAFE_TRANSFER, ([id]) => `item ${id}`),
    transfer(SAFE_TRANSFER_WITH_DATA, ([id]) => `item ${id}`),
    transfer(TRANSFER_SOME, ([id, count]) => `${count} of item ${id}`),
    transfer(TRANSFER_BATCH, ([ids]) =>
      countOf((ids as readonly AbiValue[]).length, 'kind').concat(' of items'),
    ),
    {
      abi: APPROVE_ALL,
      roles: ([to]) => ({ to }),
      meaning: {
        what: ([operator, approved]) =>
          `${approved ? 'a permission' : 'the end of the permission'} for ${who(operator)} to take all items of ${name}`,
      },
    },
    // Include `transferFrom` and `approve` only if the catalog declares an NFT function for the contract, or
    // no function at all. Any other contract may be an ERC-20 token, where the last argument is an amount and
    // not an item id.
    ...(isCollection || functions.length === 0 ? likeTokens : []),
  ];
}
