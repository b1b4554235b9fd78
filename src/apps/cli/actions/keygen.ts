/**
 * `ecdsa-mpc keygen`: generates a key together with the other parties. Each party stores its share in its
 * state folder.
 */

import type { CurveName } from '../../../mpc/crypto/curve/curve.js';
import type { MessageTypeName } from '../../../policy/content/content.js';
import { parseNetwork } from '../../../signer/party/request-fields.js';
import { runOperation } from '../daemon-or-store.js';
import { type CommandContext, parseJson, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printResult } from '../ui.js';

interface KeygenOptions extends SharedOptions {
  readonly name?: string;
  readonly curve?: CurveName;
  readonly policy?: string;
  readonly kinds?: readonly MessageTypeName[];
  readonly network?: string;
}

export async function keygen(options: KeygenOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { name, curve, policy, kinds } = options;
  const { network } = parseNetwork(options.network);
  await asParty(self, options, async (emit) => {
    const params = { name, curve, policy: policy && parseJson(policy), kinds: kinds && [...kinds], network };
    const result = await runOperation('keygen', params, { self, options, context, emit, create: true });
    if (result !== undefined) printResult(result, [], options);
  });
}
