/**
 * The format of the configuration file in a backup folder (docs/security/protocol.md §10). With it, a
 * recovery needs no other file than the folder and the recovery key.
 *
 * The content is encrypted, because it shows payees, approvers and limits. It has no secret that gives access
 * to anything. It has no date either, so that the same configuration always gives the same file. The
 * manifests vouch for that file (see signer/party/backups/configuration-copies.ts).
 */
import { z } from 'zod';
import type { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { parseJson } from '../../../core/json-file.js';
import { quoted } from '../../../core/untrusted.js';
import type { ClusterConfig } from '../../config/cluster.js';
import { savedSettings } from '../../config/saved-settings.js';
import type { Settings } from '../../config/settings.js';
import { displayPath, jsonIn, newerVersion, readText } from '../../storage/files/files.js';
import {
  CONFIGURATION_FORMAT,
  CONFIGURATION_VERSION,
  decryptConfiguration,
  encryptedConfigurationSchema,
} from '../backups/configuration-cipher.js';
import { readRecipientText } from '../backups/recipient-text.js';
import { type SavedProhibitions, savedProhibitionsSchema } from './configuration-prohibitions.js';

export const configurationSchema = z.strictObject({
  party: z.string(),
  /** The texts of the cluster file, and of the `known_hosts` file that it names. */
  cluster: z.string(),
  knownHosts: z.string().nullable(),
  /** See `SavedSettings`. */
  settings: z.record(z.string(), z.unknown()),
  omitted: z.record(z.string(), z.unknown()),
  /** The public recovery key, or the trustees with their keys. Null if the settings name none. */
  recoveryKey: z.string().nullable(),
  /** The text of the approval policy, which includes the approvers' passkeys. */
  approvalPolicy: z.string().nullable(),
  prohibitions: savedProhibitionsSchema,
});
export type Configuration = Readonly<z.output<typeof configurationSchema>>;

export type OperatorFiles = Pick<
  Configuration,
  'cluster' | 'knownHosts' | 'settings' | 'omitted' | 'recoveryKey'
>;

/**
 * Reads the files from which `cluster` and `settings` were loaded. Call it right after loading them, because
 * a later edit is not in force until the next reload.
 */
export function readOperatorFiles(
  { path, knownHostsPath }: ClusterConfig,
  settings: Pick<Settings, 'path' | 'backup'>,
): OperatorFiles {
  const json =
    settings.path === undefined ? {} : parseJson(readText(settings.path), displayPath(settings.path));
  return {
    cluster: readText(path),
    knownHosts: knownHostsPath === undefined ? null : readText(knownHostsPath),
    ...savedSettings(Object(json)),
    recoveryKey: settings.backup?.to ? publicKeysIn(readRecipientText(settings.backup.to)) : null,
  };
}

/** Removes private keys from the text, because the public key's file may contain both halves. */
const publicKeysIn = (text: string): string =>
  text.replace(/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?PRIVATE KEY-----/g, '');

/** Returns the content of the file, before it is encrypted. */
export function configurationText(
  party: PartyName,
  files: OperatorFiles,
  approvalPolicy: string | null,
  prohibitions: SavedProhibitions,
): string {
  const fields = { party, ...files, approvalPolicy, prohibitions };
  return `${JSON.stringify(configurationSchema.parse(fields), null, 2)}\n`;
}

/** What a file holds. Version 1, of the releases 0.5 to 0.7, has its content unencrypted. */
export type StoredConfiguration = { readonly encrypted: string } | { readonly plain: Configuration };

/** Parses the text of the configuration file `file`. Throws `BACKUP` or `FILE`. */
export function parseConfigurationFile(text: string, file: string): StoredConfiguration {
  const json = jsonIn(text, file);
  const { format, version, ...content } = Object(json) as Record<string, unknown>;
  if (format === CONFIGURATION_FORMAT && version === 1) return { plain: parseContent(content, file) };
  if (format === CONFIGURATION_FORMAT && typeof version === 'number' && version > CONFIGURATION_VERSION)
    throw newerVersion(file, 'BACKUP');
  const { data } = encryptedConfigurationSchema.safeParse(json);
  if (data === undefined) throw invalid(file, 'damaged');
  return { encrypted: data.encrypted };
}

/** Returns undefined if `key` is not the key of the file. Throws `BACKUP` or `FILE` for an invalid content. */
export function decryptContent(key: Secret, encrypted: string, file: string): Configuration | undefined {
  const text = decryptConfiguration(key, encrypted);
  return text === undefined ? undefined : parseContent(jsonIn(text, file), file);
}

function parseContent(json: unknown, file: string): Configuration {
  const { data } = configurationSchema.safeParse(json);
  // A forger can make manifests that vouch for the file, and a setting such as `notify` would run a program.
  const [foreign] = Object.keys(savedSettings(data?.settings ?? {}).omitted);
  if (data !== undefined && foreign === undefined) return data;
  const why = foreign === undefined ? 'damaged' : `forged: no backup has the setting ${quoted(foreign)}`;
  throw invalid(file, why);
}

const invalid = (file: string, why: string): MpcError =>
  new MpcError('BACKUP', `${displayPath(file)} is ${why}`, { hint: 'use an intact copy of the folder' });
