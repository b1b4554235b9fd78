/**
 * In-memory parties with keystores on disk. Each party runs one command after another, as separate processes
 * would.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import type { Policy } from '#src/mpc/crypto/access/policy.js';
import type { Curve } from '#src/mpc/crypto/curve/curve.js';
import { isEcdsa } from '#src/mpc/crypto/curve/names.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { noMultiplication } from '#src/mpc/protocol/multiplication/none.js';
import type { Presignature } from '#src/mpc/protocol/presign.js';
import { withSession } from '#src/mpc/protocol/session/session.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { PartyBackups } from '#src/signer/party/backups/party-backups.js';
import { type KeyLog, NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing, type KeyUse, type PrecomputingSetup } from '#src/signer/party/key-ring.js';
import type { RunContext } from '#src/signer/party/operation.js';
import { type KeygenRequest, keygen } from '#src/signer/party/operations/keygen.js';
import { refresh } from '#src/signer/party/operations/refresh.js';
import { type RequestItem, type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import type { SessionContext } from '#src/signer/party/session.js';
import { newestOf } from '#src/signer/party/sharings.js';
import { makePresignatures } from '#src/signer/party/signing/presign.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import {
  MemoryCluster,
  type Outcome,
  outcomeOf,
  type TestOptions,
  testParty,
} from '../protocol/memory-network.js';
import { type MultiplicationName, testMultiplication } from '../protocol/protocols.js';
import { copyFolder } from './copy-folder.js';

/** The lowest scrypt cost that is accepted. For tests only. */
const SCRYPT = { N: 2 ** 14, r: 8, p: 1 };

export interface KeyKind {
  readonly curve: Curve;
  readonly policy: Policy;
  /** The multiplication to use. The default is `paillier`. */
  readonly by?: MultiplicationName;
}

/** The context that all operations of one command share. */
export type Work = Pick<RunContext, 'session' | 'emit' | 'gate' | 'backups' | 'backupTarget'>;

/** The message to sign, the parties that sign it, and the parties that receive the signature. */
export interface SigningRequest {
  readonly message: Uint8Array;
  readonly quorum: readonly PartyName[];
  readonly receivers: readonly PartyName[];
}

/** Runs operations on the keys of one keystore. Each method's `name` is the prefix of its session names. */
export class TestKeys {
  readonly ring: KeyRing;

  constructor(keystore: Keystore, log: KeyLog = NO_LOG) {
    this.ring = new KeyRing(keystore, log);
  }

  /** The key gets its pairwise setup at once, so that the tests that copy it need not make one. */
  async generate(work: Work, name: string): Promise<Sharing> {
    const request = keygenContent(work.session.cluster);
    return (await keygen.run({ ...this.#context(work, name), setsUpAhead: true }, request)).sharing;
  }

  async refresh(work: Work, name: string, key: Uint8Array): Promise<Sharing> {
    const { epoch } = newestOf(this.ring.stored(key)).sharing;
    const asked = { nonce: new Uint8Array(16), client: null };
    const request = { operation: 'refresh', ...asked, key, epoch } as const;
    return (await refresh.run(this.#context(work, name), request)).sharing;
  }

  /** Signs a message. Returns the DER signature if this party is a receiver. */
  async sign(
    work: Work,
    name: string,
    keyId: Uint8Array,
    request: SigningRequest,
    { shared }: Pick<KeyUse, 'shared'> = {},
  ): Promise<Uint8Array | undefined> {
    const context = { ...this.#context(work, name), shared };
    return (await sign.run(context, signRequestOf(keyId, request))).signatures?.[0]?.der;
  }

  async signPrepared(
    work: Work,
    name: string,
    presignature: Presignature,
    request: SigningRequest,
  ): Promise<Uint8Array | undefined> {
    const context = { ...this.#context(work, name), presignatures: [presignature] };
    const { signatures } = await sign.run(context, signRequestOf(presignature.binding.keyId, request));
    return signatures?.[0]?.der;
  }

  async presign(
    work: Work,
    name: string,
    keyId: Uint8Array,
    quorum: readonly PartyName[],
    count: number,
    { shared }: Pick<KeyUse, 'shared'> = {},
  ): Promise<readonly Presignature[]> {
    const context = { ...this.#context(work, name), shared };
    return (await makePresignatures(context, { keyId, quorum }, count)).presignatures;
  }

  ahead({ session }: Work, keyId: Uint8Array, parties: readonly PartyName[]): PrecomputingSetup | undefined {
    return this.ring.loadForPrecomputation(session, keyId, parties);
  }

  #context(work: Work, name: string): RunContext {
    return { ...work, name, keys: this.ring, clock: systemClock };
  }
}

/** A request item of the type `bytes`, to be signed with the root key. */
export const itemOf = (message: Uint8Array): RequestItem => ({ kind: 'bytes', path: [], message });

/** A keygen request with the curve and the signing policy of the cluster file. */
export const keygenContent = ({ curve, policy }: ClusterConfig): KeygenRequest => ({
  operation: 'keygen',
  nonce: newNonce({ clock: systemClock, random: randomBytes }),
  client: null,
  name: null,
  curve,
  policy,
  kinds: ['bytes'],
});

export const signRequestOf = (
  key: Uint8Array,
  { message, quorum, receivers }: SigningRequest,
): SignRequest => ({
  operation: 'sign',
  nonce: new Uint8Array(16),
  client: null,
  key,
  quorum: [...quorum],
  receivers: [...receivers],
  items: [itemOf(message)],
});

/** The context of one party's command. */
export interface Home {
  readonly self: PartyName;
  readonly keystore: Keystore;
  readonly keys: TestKeys;
  readonly work: Work;
}

export interface CommandOptions extends TestOptions {
  /** The parties that run the command. The default is all parties. */
  readonly parties?: readonly PartyName[];
  /** Wraps a party's keystore for this command, for example to inject a failure. */
  readonly store?: (self: PartyName, keystore: Keystore) => Keystore;
}

export class Homes {
  readonly parties: readonly PartyName[];
  readonly #folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-test-'));
  #kind: KeyKind;

  constructor(parties: readonly PartyName[], kind: KeyKind) {
    this.parties = parties;
    this.#kind = kind;
  }

  /** Returns a new set of the same parties, with copies of their state folders. */
  copy(): Homes {
    const copy = new Homes(this.parties, this.#kind);
    copyFolder(this.#folder, copy.#folder);
    return copy;
  }

  /** Changes the multiplication for all later commands, as an edit of the cluster file would. */
  multiplyBy(by: MultiplicationName): void {
    this.#kind = { ...this.#kind, by };
  }

  folderOf(self: PartyName): string {
    return join(this.#folder, self);
  }

  async open(self: PartyName): Promise<Keystore> {
    using passphrase = Secret.own(new TextEncoder().encode('a passphrase of tests'));
    return await Keystore.open({
      folder: this.folderOf(self),
      party: self,
      passphrase,
      create: true,
      scrypt: SCRYPT,
    });
  }

  /**
   * Runs one command at every party. Each party's keystore is opened before the command and closed
   * afterwards.
   */
  async command<T>(
    act: (home: Home) => Promise<T>,
    options: CommandOptions = {},
  ): Promise<ReadonlyMap<PartyName, Outcome<T>>> {
    const cluster = new MemoryCluster(this.parties, options.intercept);
    const running = options.parties ?? this.parties;
    const parties = running.map((self) => testParty(cluster, self, options));
    const outcomes = await Promise.all(
      parties.map(async (party) => {
        using keystore = await this.open(party.self);
        const seen = options.store?.(party.self, keystore) ?? keystore;
        const outcome = await outcomeOf(
          act({
            ...{ self: party.self, keystore: seen, keys: new TestKeys(seen) },
            work: {
              gate: async () => {},
              session: this.session(party.self, party),
              emit: () => {},
              backups: new PartyBackups(
                { to: null, folder: join(this.folderOf(party.self), 'backups') },
                { path: '' },
                party.self,
              ),
            },
          }),
        );
        if ('error' in outcome) {
          // Simulate the exit of the party's process. The others notice it only after they have received all
          // its messages.
          await new Promise(setImmediate);
          cluster.lose(party.self, { forGood: true });
        }
        return outcome;
      }),
    );
    return new Map(running.map((self, at) => [self, outcomes[at]!]));
  }

  /** Returns the session context of `self`. */
  session(self: PartyName, { router, compute, random }: ReturnType<typeof testParty>): SessionContext {
    const cluster = {
      path: this.folderOf('cluster.json'),
      parties: this.parties.map((name) => ({ name })),
      security: 112,
      multiplication: this.#kind.by === 'ot' ? 'ot' : undefined,
      curve: this.#kind.curve.name,
      policy: this.#kind.policy,
    } as unknown as ClusterConfig;
    return {
      cluster,
      authority: 'the authority of tests',
      ...this.#kind,
      multiplication: isEcdsa(this.#kind.curve.name)
        ? testMultiplication(this.#kind.curve, this.parties.indexOf(self), this.#kind.by)
        : noMultiplication(this.#kind.curve),
      withSession: (options, body) => withSession(router, options, body),
      compute,
      random,
      signal: new AbortController().signal,
      progress: () => {},
    };
  }

  dispose(): void {
    rmSync(this.#folder, { recursive: true });
  }
}
