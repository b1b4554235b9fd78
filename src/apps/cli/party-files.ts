/** Finds the state folder of a party, and reads its cluster file and settings. */
import { join } from 'node:path';
import type { PartyName } from '../../core/errors.js';
import { isPartyName } from '../../mpc/crypto/access/policy.js';
import { clusterParty, loadCluster, loadParties } from '../../signer/config/cluster.js';
import { loadSettings, type SettingsSource } from '../../signer/config/settings.js';
import { exists, readText } from '../../signer/storage/files/files.js';
import { HEADER_FILE, parseHeader } from '../../signer/storage/keystore/header.js';
import type { ServeFiles } from '../serve/serve.js';
import { type SharedOptions, stateFolder } from './options.js';

/**
 * Returns the party that owns a state folder, according to the folder's header file. Returns undefined if
 * there is no header file. Throws `FILE` if that file is damaged.
 */
export function ownerOf(folder: string): PartyName | undefined {
  const path = join(folder, HEADER_FILE);
  return exists(path) ? parseHeader(new TextEncoder().encode(readText(path)), path).party : undefined;
}

/**
 * Whether the party `self` has a state folder. If it has, commands accept `self` as a party's name without
 * looking it up in the cluster file.
 */
export function hasStateFolder(options: SharedOptions, self: PartyName): boolean {
  if (options.state === undefined) return isPartyName(self) && exists(stateFolder(options, self));
  try {
    return ownerOf(options.state) === self;
  } catch {
    return false;
  }
}

/** Returns the state folder of `self`. Throws `USAGE` for an unknown party. */
export function partyFolder(options: SharedOptions, self: PartyName): string {
  if (!hasStateFolder(options, self)) clusterParty(loadParties(options.config), self);
  return stateFolder(options, self);
}

export const settingsSource = (options: SharedOptions, self: PartyName): SettingsSource => ({
  stateFolder: partyFolder(options, self),
  file: options.settings,
});

/**
 * Reads the cluster file, and all settings of the party `self`. Throws if the cluster file does not list
 * `self`.
 */
export function readFiles(options: SharedOptions, self: PartyName): ServeFiles {
  const cluster = loadCluster(options.config, options);
  clusterParty(cluster, self);
  return { cluster, settings: loadSettings(settingsSource(options, self)) };
}
