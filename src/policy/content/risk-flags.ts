/**
 * The risk flags. Each flag names a way in which a message can do more than its recipient and amount suggest.
 * A message with a flag is "high-risk". Unless a party approves manually, its configuration must allow each
 * flag of the message explicitly:
 *
 * - With an approval policy, a rule must list the flags in its field `allow`.
 * - With automatic approval (the setting `"approval": "auto"`) or an approval hook, the setting `approveAlso`
 *   must list the flags.
 *
 * When you extend a decoder to accept more messages, give those messages a new flag. Then no existing
 * configuration allows them by accident.
 */
export const RISK_FLAGS = {
  calls: 'a call of a contract, other than `transfer`, `transferFrom` and `approve` of a listed token',
  deployments: 'a new contract',
  delegations: 'an account gets code: EIP-7702, and `initCode` of a user operation',
  delegatecalls: 'a smart account runs the code of another contract as its own',
  'self-calls': 'a smart account calls itself, which can change its owners and modules',
  'unread-bytes':
    'extra bytes after the arguments of a call, or `bytes` arguments that cannot be decoded as a call',
  'other-scripts':
    'a Bitcoin transaction with inputs other than single-key SegWit, or outputs other than addresses',
  'other-extensions': 'X.509 content that cannot be decoded: an unknown extension, or an irregular name',
  'key-headers':
    'a JWT that tells the verifier where to fetch the key (`jku`, `x5u`), or an ACME request (`url`)',
  'unbound-logins': 'an SSH login that does not name its server',
  'durable-nonces': 'a Solana transaction that never expires',
  'unspendable-recipients':
    "a payment to an address that cannot spend it, such as a burn address or a token's contract",
  'far-change': "Bitcoin change far beyond the inputs' addresses, where the wallet may never look",
  'unlisted-accounts': 'a signature for an unlisted Safe or EntryPoint, whose calls no rule can judge',
} as const;

export type RiskFlag = keyof typeof RISK_FLAGS;

export const RISK_FLAG_NAMES = Object.keys(RISK_FLAGS) as readonly RiskFlag[];

/**
 * Merges lists of risk flags. The result has no duplicates, and is in the order of {@link RISK_FLAGS}.
 */
export const riskFlagsOf = (...lists: readonly (readonly RiskFlag[] | undefined)[]): readonly RiskFlag[] =>
  RISK_FLAG_NAMES.filter((name) => lists.some((list) => list?.includes(name)));
