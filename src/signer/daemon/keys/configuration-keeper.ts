/**
 * Rewrites the configuration file in the daemon's backup folder whenever the cluster file, the settings, the
 * approval policy or a prohibition changes. The backup keeper reports failures, and has them retried.
 */
import { pause } from '../../../core/clock.js';
import { asMpcError } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { manifestsOf } from '../../party/backups/manifests.js';
import { freezesOf } from '../../party/freezes/freezes.js';
import { configurationText } from '../../party/recovery/configuration-file.js';
import { savedProhibitions } from '../../party/recovery/configuration-prohibitions.js';
import type { DaemonContext } from '../context.js';

/** The daemon does other work after this many manifests, or on a slow disk after this time. */
const AT_ONCE = { manifests: 8, millis: 10 } as const;

/**
 * How long the answers to commands wait for the configuration file. The time counts from the start of the
 * writing, so that a script which freezes many keys waits once, and not for each key.
 */
const WAIT_MILLIS = 2_000;

export class ConfigurationKeeper {
  readonly #context: DaemonContext;
  readonly #checkFolder: () => Promise<boolean>;
  #hasChanged = false;
  #isDue = false;
  #saving: Promise<void> | undefined;
  #waitUntil = 0;

  /**
   * `checkFolder` reports the problems of the backup folder, and resolves to whether the folder can be used.
   */
  constructor(context: DaemonContext, checkFolder: () => Promise<boolean>) {
    this.#context = context;
    this.#checkFolder = checkFolder;
    const changed = (): void => this.changed();
    freezesOf(context.store).changed = changed;
    context.decisions.prohibitions.stored = changed;
    context.policyApprovals.watchers.add(changed);
  }

  changed(): void {
    this.#hasChanged = true;
    this.check();
  }

  /** Rewrites the configuration file wherever it is outdated. */
  check(): void {
    if (this.#context.backups.files === undefined) return;
    this.#isDue = true;
    this.#saving ??= this.#saveWhileDue();
  }

  /** Whether the folder is still being written, although commands no longer wait for that. */
  get isBehind(): boolean {
    return this.#saving !== undefined && this.#context.clock.millis() >= this.#waitUntil;
  }

  /**
   * Resolves when the folder has the current configuration, so that the operator can copy it. With many keys
   * or a slow folder, resolves earlier. Never rejects.
   */
  async saved(): Promise<void> {
    const saving = this.#saving;
    const { clock } = this.#context;
    if (saving === undefined || this.isBehind) return;
    await new Promise<void>((resolve) => {
      const timer = clock.after(Math.ceil(this.#waitUntil - clock.millis()), resolve);
      void saving.then(resolve).then(() => timer[Symbol.dispose]());
    });
  }

  async #saveWhileDue(): Promise<void> {
    const { store, clock, signal } = this.#context;
    const manifests = manifestsOf(store);
    this.#waitUntil = clock.millis() + WAIT_MILLIS;
    // Yield first, because the caller may be in the middle of a change.
    await Promise.resolve();
    while (this.#isDue && !signal.aborted) {
      this.#isDue = false;
      const before = manifests.configurationProblem;
      try {
        await this.#save();
      } catch (error) {
        manifests.configurationProblem = `the configuration was not backed up: ${withHint(asMpcError(error))}`;
      }
      if (manifests.configurationProblem !== before && !signal.aborted) await this.#checkFolder();
    }
    this.#saving = undefined;
  }

  async #save(): Promise<void> {
    const { self, store, journal, backups, policyApprovals, clock, signal } = this.#context;
    const manifests = manifestsOf(store);
    if (backups.auto === undefined && store.list().every((key) => key.backups.length === 0)) return;
    if (this.#hasChanged) {
      const policy = policyApprovals.file.policy?.text ?? null;
      manifests.configuration.use(
        configurationText(self, backups.files!, policy, savedProhibitions(store, journal)),
      );
      this.#hasChanged = false;
    }
    if (!(await this.#checkFolder()) || signal.aborted) return;
    if (backups.auto !== undefined) recoveryStateOf(store).setSource(backups.auto.folder, false);
    let count = 0;
    let since = clock.millis();
    for (const _ of manifests.saveConfiguration(backups.auto?.folder)) {
      if (++count < AT_ONCE.manifests && clock.millis() - since < AT_ONCE.millis) continue;
      await pause(clock, 1, signal);
      [count, since] = [0, clock.millis()];
    }
  }
}
