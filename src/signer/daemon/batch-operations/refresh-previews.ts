/**
 * Predicts how the holders would decide on the refresh of each key. The automatic refresh (the setting
 * `refreshEvery`) uses the predictions to group keys into requests that will be approved. A prediction is not
 * shown to approvers and is not binding. The actual requests are decided as usual.
 */
import { toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { inForce } from '../../party/sharings.js';
import type { DaemonContext } from '../context.js';
import type { ControlBody } from '../control-messages.js';
import type { RefreshPreview } from '../keys/refresh-schedule.js';
import { Survey } from './survey.js';
import type { PreviewVerdict } from './survey-messages.js';

const VERDICTS = { approved: 'allow', waiting: 'wait', rejected: 'deny' } as const;

export class RefreshPreviews {
  readonly survey: Survey<ControlBody<'refresh-preview-answer'>>;
  readonly #context: DaemonContext;

  constructor(context: DaemonContext) {
    this.survey = new Survey(context);
    this.#context = context;
  }

  /**
   * Asks the holders how they would decide. No answer counts as `wait`: the refresh needs approvers at that
   * holder.
   */
  async of(keys: readonly Uint8Array[], holders: readonly PartyName[]): Promise<RefreshPreview> {
    const { self, post, signal } = this.#context;
    const answers = await this.survey.ask(
      holders,
      (peer, id) => post(peer, 'refresh-preview', { id, keys: [...keys] }),
      signal,
    );
    return {
      keys: keys.map((key, at) => {
        const verdicts = holders.map((holder) =>
          holder === self ? this.#verdict(self, key) : (answers.get(holder)?.verdicts[at] ?? 'wait'),
        );
        return {
          deniedBy: holders.filter((_, position) => verdicts[position] === 'deny'),
          needsApprovers: verdicts.includes('wait'),
        };
      }),
      batchHooks: holders.filter((holder) => answers.get(holder)?.hasBatchHook),
    };
  }

  asked(from: PartyName, { id, keys }: ControlBody<'refresh-preview'>): void {
    const { settings, post } = this.#context;
    post(from, 'refresh-preview-answer', {
      id,
      verdicts: keys.map((key) => this.#verdict(from, key)),
      hasBatchHook: settings.approval?.by === 'command' && settings.approveAlso?.includes('lots') === true,
    });
  }

  #verdict(from: PartyName, keyId: Uint8Array): PreviewVerdict {
    const { self, store, settings, policyApprovals } = this.#context;
    const [key] = store.list([keyId]);
    const parties = key && inForce(key).sharing.parties;
    if (key === undefined || !parties?.includes(from)) return 'deny';
    if (!policyApprovals.isInForce)
      return from !== self && settings.approval?.by === 'manual' ? 'wait' : 'allow';
    if (policyApprovals.file.policy === undefined) return 'deny';
    const keys = [{ key: toHex(keyId), name: key.terms.name ?? undefined }];
    const { decision } = policyApprovals.judge({
      id: '',
      from,
      operation: 'refresh-all',
      summary: '',
      keys,
      parties,
      messages: [],
    });
    return VERDICTS[decision];
  }
}
