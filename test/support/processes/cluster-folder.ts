/** Folders with a cluster file, its certificates and keys, for tests that run whole processes. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import type { DoneEvent } from '#src/apps/cli/narrator.js';
import type { OperationResult } from '#src/signer/api/schemas.js';
import { makeCertificates } from '#src/signer/certificates/trial-ca.js';
import { loadCluster } from '#src/signer/config/cluster.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import type { describeSharing } from '#src/signer/party/sharing-facts.js';
import { freePort, HOST } from '../../signer/network/node.js';

export interface ClusterFolder {
  readonly cwd: string;
  /** The port of each party, in the order of the parties. */
  readonly ports: readonly number[];
}

/** The text of a cluster file for parties at these ports. */
export const clusterJson = (
  parties: readonly string[],
  ports: readonly number[],
  fields: object = {},
): string =>
  JSON.stringify({
    ca_cert: 'certs/rootCA.pem',
    parties: parties.map((party, index) => ({
      name: party,
      address: `${HOST}:${ports[index]}`,
      cert: `certs/${party}-cert.pem`,
      key: `certs/${party}-key.pem`,
    })),
    ...fields,
  });

/**
 * Returns a function that creates a cluster folder. All these folders are removed after the last test of the
 * file.
 */
export function clusterFolders(): (
  name: string,
  parties: readonly string[],
  fields?: object,
) => Promise<ClusterFolder> {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-test-'));
  after(() => rmSync(folder, { recursive: true }));
  return async (name, parties, fields) => {
    const cwd = join(folder, name);
    mkdirSync(cwd);
    const ports = await Promise.all(parties.map(freePort));
    const path = join(cwd, 'cluster.json');
    writeFileSync(path, clusterJson(parties, ports, fields));
    await makeCertificates(loadCluster(path));
    return { cwd, ports };
  };
}

export interface PrintedSignature {
  /** The signature in the requested format, in hex. */
  readonly signature: string;
  readonly recovery: number;
  readonly out?: string;
}

type KeyFacts = ReturnType<typeof describeSharing>;

/**
 * The last line that a command on stored keys prints with `--json`. A single signature appears twice: at the
 * top level and in `signatures`.
 */
export interface PrintedResult
  extends KeyFacts,
    Omit<OperationResult, 'signatures' | keyof KeyFacts>,
    Partial<PrintedSignature> {
  readonly signatures?: readonly PrintedSignature[];
}

export type PrintedEvent = PartyEvent | DoneEvent | PrintedResult;

/** The events of `--json` output. */
export const eventsIn = (stdout: string): PrintedEvent[] =>
  stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
