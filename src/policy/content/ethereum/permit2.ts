/**
 * Decodes the typed data (EIP-712) of Permit2. Permit2 is a contract to which owners give token allowances.
 * An owner then signs typed data to let a spender use a part of such an allowance.
 *
 * The typed data is decoded only if it is addressed to one of these contracts:
 *
 * - Permit2 at its standard address. That address is derived from the contract's code (CREATE2), so no other
 *   code can be there.
 * - Any contract that the configuration lists. This supports copies of Permit2 at other addresses.
 */
import { decimal, unitsOf } from '../amount.js';
import { countOf, type DecodedFields, type DisplayField } from '../message-type.js';
import { contractAt, PERMIT2, tokenAt, tokens } from './assets.js';
import {
  addressInLine,
  addressShown,
  dateOf,
  deadlineField,
  type KnownType,
  type TypedDataContext,
  type TypedDataMeaning,
  unknownContractResult,
} from './typed-meaning.js';

/** The amount of one token that the spender may take. */
interface TokenGrant {
  readonly token: string;
  readonly amount: bigint;
  /** The expiry time of an allowance. Absent if the grant is for a single transfer. */
  readonly expiration?: bigint;
}

interface AllowanceMessage {
  readonly details: TokenGrant | readonly TokenGrant[];
  readonly spender: string;
  readonly sigDeadline: bigint;
}

interface TransferMessage {
  readonly permitted: TokenGrant | readonly TokenGrant[];
  readonly spender: string;
  readonly deadline: bigint;
}

interface Permit2Permission {
  readonly grants: readonly TokenGrant[];
  readonly spender: string;
  readonly deadline: bigint;
  readonly unlimited: bigint;
}

const allowance: KnownType['read'] = (message, scene) => {
  const { details, spender, sigDeadline } = message as Record<
    keyof AllowanceMessage,
    unknown
  > as AllowanceMessage;
  return decodePermission(
    { grants: [details].flat(), spender, deadline: sigDeadline, unlimited: 2n ** 160n - 1n },
    scene,
  );
};

const transfer: KnownType['read'] = (message, scene) => {
  const { permitted, spender, deadline } = message as Record<
    keyof TransferMessage,
    unknown
  > as TransferMessage;
  return decodePermission(
    { grants: [permitted].flat(), spender, deadline, unlimited: 2n ** 256n - 1n },
    scene,
  );
};

const DETAILS = 'PermitDetails(address token,uint160 amount,uint48 expiration,uint48 nonce)';
const PERMISSIONS = 'TokenPermissions(address token,uint256 amount)';
const COMMON_MEMBERS = 'address spender,uint256 nonce,uint256 deadline';

/**
 * Returns a pattern that matches the EIP-712 type of a transfer with a "witness". The witness is one extra
 * field, with data that only the spender checks. So the witness does not limit what the spender may take.
 */
function withWitness(beginning: string): RegExp {
  const literal = (text: string): string => text.replace(/[()[\]]/g, '\\$&');
  return new RegExp(
    `^${literal(`${beginning},${COMMON_MEMBERS}`)},[^,)]+\\)(?:.*\\))?${literal(PERMISSIONS)}`,
  );
}

export const PERMIT2_TYPES: readonly KnownType[] = [
  {
    type: `PermitSingle(PermitDetails details,address spender,uint256 sigDeadline)${DETAILS}`,
    read: allowance,
  },
  {
    type: `PermitBatch(PermitDetails[] details,address spender,uint256 sigDeadline)${DETAILS}`,
    read: allowance,
  },
  { type: `PermitTransferFrom(TokenPermissions permitted,${COMMON_MEMBERS})${PERMISSIONS}`, read: transfer },
  {
    type: `PermitBatchTransferFrom(TokenPermissions[] permitted,${COMMON_MEMBERS})${PERMISSIONS}`,
    read: transfer,
  },
  { type: withWitness('PermitWitnessTransferFrom(TokenPermissions permitted'), read: transfer },
  { type: withWitness('PermitBatchWitnessTransferFrom(TokenPermissions[] permitted'), read: transfer },
];

function isPermit2({ chain, contract, domain, context }: TypedDataContext): boolean {
  if (chain === undefined || contract === undefined || domain.name !== 'Permit2') return false;
  return contract === PERMIT2 || contractAt(context.contracts, chain, contract) !== undefined;
}

function decodePermission(
  { grants, spender, deadline, unlimited }: Permit2Permission,
  scene: TypedDataContext,
): TypedDataMeaning | undefined {
  if (!isPermit2(scene))
    return unknownContractResult(
      'Permit2 accepts this type as a permission to take tokens, and the domain names neither Permit2 nor a listed copy of it',
      scene,
    );
  const totals = totalsByToken(grants).map((sum) => describeGrant(sum, unlimited, scene));
  // The summary names the token with the largest amount (`first`), where "unlimited" is the largest. It also
  // names all tokens that the configuration lists. Other tokens are only counted, as in "3 other tokens". If
  // the permit has just two tokens, both are named.
  const sizeOf = ({ facts }: GrantDescription): bigint => unitsOf(facts.amount ?? '0');
  const [first, ...others] = totals.toSorted(
    (a, b) => Number(b.isAll) - Number(a.isAll) || Number(sizeOf(b) - sizeOf(a)),
  );
  if (first === undefined) return undefined;
  const [second] = others;
  const named = others.filter(({ facts }) => facts.asset !== undefined || others.length === 1);
  const rest = others.length > named.length ? [countOf(others.length - named.length, 'other token')] : [];
  const all = [first.text, ...named.map(({ text }) => text), ...rest].join(' and ');
  const factsOf = ({ facts }: GrantDescription): DecodedFields => ({
    ...facts,
    function: 'permit',
    to: [spender],
  });
  return {
    summary: `a permission for ${addressInLine(spender, scene)} to take ${all} on ${scene.where}`,
    fields: [
      { name: 'who may take', value: addressShown(spender, scene) },
      ...grants.map(
        (grant): DisplayField => ({
          name: 'amount',
          value: `${describeGrant(grant, unlimited, scene).text}, ${validityText(grant)}`,
        }),
      ),
      deadlineField(deadline),
    ],
    facts: second === undefined ? factsOf(first) : {},
    calls: second && totals.map((sum) => ({ facts: { ...scene.facts, ...factsOf(sum) }, riskFlags: [] })),
  };
}

/**
 * Adds up the grants for each token. Otherwise a requester could get around the amount limit of an approval
 * rule by splitting one amount into several grants.
 */
function totalsByToken(grants: readonly TokenGrant[]): readonly TokenGrant[] {
  const totals = new Map<string, bigint>();
  for (const { token, amount } of grants) totals.set(token, (totals.get(token) ?? 0n) + amount);
  return [...totals].map(([token, amount]) => ({ token, amount }));
}

interface GrantDescription {
  readonly text: string;
  readonly isAll: boolean;
  readonly facts: DecodedFields;
}

function describeGrant(
  { token: address, amount }: TokenGrant,
  unlimited: bigint,
  { chain = 0, context }: TypedDataContext,
): GrantDescription {
  const token = tokenAt(context.tokens, chain, address);
  const isAll = amount >= unlimited;
  if (token === undefined)
    return {
      text: `${isAll ? 'all' : `${amount} units`} of the unlisted token ${address}`,
      isAll,
      facts: {},
    };
  return {
    text: isAll ? `all ${token.symbol}` : tokens(token, amount),
    isAll,
    facts: { asset: token.symbol, amount: decimal(amount, token.decimals) },
  };
}

function validityText({ expiration }: TokenGrant): string {
  if (expiration === undefined) return 'once';
  if (expiration === 0n) return 'only in the block that uses the signature';
  const end = dateOf(expiration);
  return end === undefined ? 'for ever' : `until ${end}`;
}
