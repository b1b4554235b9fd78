/**
 * `ecdsa-mpc approvals check FILE --message …`: says what a draft of the approval policy would do with the
 * messages, or with a payment. Some messages can be decoded only with the key that signs them. The key comes
 * from the daemon, or from the state folder if there is a passphrase file. Otherwise a stand-in takes its
 * place.
 */

import { fromHex } from '../../../core/bytes.js';
import { systemClock } from '../../../core/clock.js';
import { asMpcError, MpcError } from '../../../core/errors.js';
import { type CurveName, curveByName } from '../../../mpc/crypto/curve/curve.js';
import { curvesOf, guessMessageType, MESSAGE_TYPES } from '../../../policy/content/content.js';
import type { MessageTypeName } from '../../../policy/content/message-type-names.js';
import { isKeyName } from '../../../policy/key-attributes.js';
import type { ApprovalPolicy } from '../../../policy/policy.js';
import { budgetUses } from '../../../policy/rules/budgets.js';
import type { TriedPayment } from '../../../signer/api/dry-run-schemas.js';
import { loadCluster } from '../../../signer/config/cluster.js';
import { verdictOf } from '../../../signer/daemon/approvals/verdict.js';
import { answerOf, type DryRunAnswer, outcomeOf } from '../../../signer/service/dry-run/dry-run-answer.js';
import {
  type DraftTrial,
  requestUnder,
  type TriedKey,
  triedKeyIn,
} from '../../../signer/service/dry-run/dry-run-draft.js';
import { sampleOf } from '../../../signer/service/dry-run/sample-payment.js';
import { exists } from '../../../signer/storage/files/files.js';
import { findDaemon } from '../daemon.js';
import { checkParams } from '../daemon-or-store.js';
import { askDryRun } from '../dry-run.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { hasStateFolder } from '../party-files.js';
import { SignCommandRequest, type SigningOptions } from '../signing.js';
import { withStore } from '../store.js';

export interface TryOptions extends SharedOptions, SigningOptions {
  readonly from?: string;
  readonly client?: string;
  readonly sender?: string;
  readonly to?: string;
  readonly chain?: string;
}

export async function tryDraft(
  draft: ApprovalPolicy,
  payment: TriedPayment | undefined,
  options: TryOptions,
  context: CommandContext,
): Promise<DryRunAnswer> {
  const { self, client, sender } = options;
  const { signal } = context;
  const sample = payment && sampleOf(draft, payment);
  const params = sample
    ? { key: options.key, items: undefined }
    : (await SignCommandRequest.of(options, signal, async () => true)).params;
  if (params.items !== undefined) await checkParams('sign', params);
  // An author may have nothing but the draft. Then `--self` only names the party that asks.
  const mayRun = self !== undefined && (exists(options.config) || hasStateFolder(options, self));
  const socket = mayRun ? await findDaemon(options, self) : undefined;
  if (socket !== undefined)
    return await askDryRun(
      { socket, signal },
      { ...params, draft: { text: draft.text, from: options.from, client, sender, payment } },
    );

  const cluster = exists(options.config) ? loadCluster(options.config) : undefined;
  const from = options.from ?? self ?? cluster?.parties[0]?.name ?? [...draft.consoles.keys()][0];
  if (from === undefined)
    throw new MpcError('USAGE', 'the draft names no party', { hint: 'name the party that asks with --from' });
  const trial = { draft, items: params.items, sample, from, client, sender, cluster };
  const why =
    self === undefined ? 'no daemon was asked (name one with --self)' : `no daemon of ${self} runs here`;
  const used = draft.budgets.length > 0 ? 'limit or budget' : 'limit';
  const assumptions = [
    ...(sample?.assumptions ?? []),
    `no ${used} has been used and no approver is suspended, because ${why}`,
  ];
  if ((options.from ?? self) === undefined) assumptions.push(`${from} asks (name another party with --from)`);
  if (options.passphraseFile === undefined) return await withStandIn(trial, params.key, assumptions);
  return await withStore(options, { self: requireSelf(options), tellsDue: false, ...context }, (store) =>
    answerFor({ ...trial, key: triedKeyIn(store, params.key, sample?.kind) }, assumptions),
  );
}

async function answerFor(trial: DraftTrial, assumptions: string[]): Promise<DryRunAnswer> {
  const request = await requestUnder(trial);
  const verdict = verdictOf({
    request,
    policy: trial.draft,
    isBehind: false,
    key: { keyName: trial.key.name, names: [] },
    approvals: [],
    rejection: undefined,
    suspended: new Set(),
    spent: () => '0',
    spentOrReserved: undefined,
    now: systemClock.now(),
  });
  const uses = budgetUses(trial.draft, {
    request: { ...request, keyName: trial.key.name },
    spent: () => '0',
  });
  const outcome = outcomeOf(verdict, trial.draft, request, uses);
  return answerOf(request, outcome, { keyName: trial.key.name, assumptions });
}

/** Tries a stand-in on each curve that signs the message type, because a JWT names its curve. */
async function withStandIn(
  trial: Omit<DraftTrial, 'key'>,
  wanted: string | undefined,
  assumptions: string[],
): Promise<DryRunAnswer> {
  const { kind: givenKind } = trial.sample ?? trial.items![0]!;
  const kind = givenKind ?? guessMessageType(trial.items![0]!.message) ?? 'text';
  if (givenKind === undefined) assumptions.push(`the message type is ${kind} (name another with --kind)`);
  const { draft, sample } = trial;
  const naming = [
    ...draft.rules.filter(({ operation }) => operation === 'sign'),
    ...draft.budgets.filter(({ assets }) => !sample || assets.some(({ asset }) => asset === sample.asset)),
  ];
  const named = new Set(naming.flatMap(({ key = [] }) => key));
  if (wanted === undefined && named.size > 1)
    throw new MpcError('USAGE', 'the rules name several keys: which one? --key is missing', {
      hint: `choose among ${[...named].join(', ')}, or name any other key`,
    });
  const name = wanted?.toLowerCase() ?? [...named][0];
  assumptions.push(`the key signs ${kind}; a stand-in with another address has taken its place`);
  let refusal: MpcError | undefined;
  for (const curve of curvesOf(MESSAGE_TYPES[kind])) {
    try {
      return await answerFor({ ...trial, key: standIn(name, curve, kind) }, assumptions);
    } catch (cause) {
      const error = asMpcError(cause);
      if (error.code !== 'CONTENT') throw error;
      refusal ??= error;
    }
  }
  const remedy =
    'a stand-in has taken the place of the key: if the message names its key, start the daemon of --self, or give --passphrase-file';
  throw new MpcError('CONTENT', refusal!.message, {
    hint: [refusal!.hint, remedy].filter(Boolean).join('; '),
    cause: refusal,
  });
}

/** An arbitrary private key, which signs nothing. */
const STAND_IN_SCALAR = 0x7374616e642d696en;

/** `wanted` is a key's name or its full id, as in a rule. */
function standIn(wanted: string | undefined, curveName: CurveName, kind: MessageTypeName): TriedKey {
  const curve = curveByName(curveName);
  const keyId = wanted?.length === 32 ? fromHex(wanted) : undefined;
  if (wanted !== undefined && keyId === undefined && !isKeyName(wanted))
    throw new MpcError('USAGE', 'without a daemon, --key needs the name or the full id of the key');
  return {
    id: keyId && wanted,
    name: keyId ? undefined : wanted,
    kinds: [kind],
    sharing: {
      curve,
      keyId: keyId ?? new Uint8Array(16),
      publicKey: curve.multiplyBase(STAND_IN_SCALAR),
      history: { sid: new Uint8Array(32), chainCode: new Uint8Array(32), onceWhole: true },
    },
  };
}
