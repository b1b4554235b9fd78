/**
 * Chooses the settings that are copied into the backup folder. A thief of a share can read that copy, and a
 * forger may write one, so it gets only the settings that are listed here.
 */
import type { z } from 'zod';
import type { settingsSchema } from './settings.js';

type SettingName = keyof z.input<ReturnType<typeof settingsSchema>>;

/**
 * The settings that have no secret. Each lists its fields that name another file. A daemon does not start
 * without such a file, so a recovery shows the setting to the operator instead of restoring it.
 */
const WITHOUT_SECRETS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    approveAlso: [],
    notifyEvents: [],
    requestTimeout: [],
    keepResults: [],
    keepMessages: [],
    audit: [],
    presignatures: [],
    arithmetic: [],
    backup: [],
    refreshEvery: [],
    listen: [],
    monitor: ['token'],
    api: [],
    console: ['cert'],
    formerConsole: ['cert'],
    consoleSend: [],
    sshAgent: ['certificates'],
    pkcs11: ['certificates'],
    control: [],
    stopTimeout: [],
  } satisfies Partial<Record<SettingName, readonly string[]>>),
);

export interface SavedSettings {
  /** The settings that a recovery restores. */
  readonly settings: Record<string, unknown>;
  /** The other settings by name. The value is null if it may hold a secret, or fits only this machine. */
  readonly omitted: Record<string, unknown>;
}

/** Only a wildcard address is sure to exist on the machine that replaces a lost one. */
const isPortable = (listen: unknown): boolean => /^(0\.0\.0\.0|\[::\]):/.test(String(listen));

export function savedSettings(json: Readonly<Record<string, unknown>>): SavedSettings {
  const { settings, omitted }: SavedSettings = { settings: {}, omitted: {} };
  for (const [name, value] of Object.entries(json)) {
    // The arguments of an approval hook may hold a secret.
    const files = name === 'approval' && typeof value === 'string' ? [] : WITHOUT_SECRETS.get(name);
    if (files === undefined || (name === 'listen' && !isPortable(value))) omitted[name] = null;
    else if (files.some((field) => field in Object(value))) omitted[name] = value;
    else settings[name] = value;
  }
  // A daemon moves `api.nodes` to `nodes` when it starts. So this field must neither be copied, because a URL
  // may hold an API key, nor be restored from a forged copy.
  const { nodes, ...api } = Object(settings.api) as Record<string, unknown>;
  if (nodes === undefined) return { settings, omitted };
  return { settings: { ...settings, api }, omitted: { ...omitted, 'api.nodes': null } };
}
