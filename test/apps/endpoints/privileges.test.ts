/**
 * Pins the members of the daemon's live objects that endpoints use past the service. The compiler resolves
 * each name, so an alias, a destructuring or a `Pick` hides nothing. A type that is written anew would.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import * as ast from 'typescript/ast';
import { createFileSystemLayer } from 'typescript/fs';
import { API, type Symbol as Member } from 'typescript/sync';

/** This list only shrinks. If an endpoint needs more, let the service describe it. */
const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  AuditLog: ['newest', 'unfinished'],
  BackupCoverage: ['missing'],
  ClusterLimits: ['problems'],
  Daemon: ['coverage', 'durable', 'ends'],
  DaemonContext: [
    'clock',
    'cluster',
    'disks',
    'kept',
    'policyApprovals',
    'random',
    'settings',
    'signal',
    'decisions',
  ],
  DiskWatch: ['isStalled'],
  DurableRequests: ['find', 'onEnd'],
  KeptRequests: ['get'],
  Keystore: ['find', 'folder', 'key', 'list'],
  PeerLinks: ['self'],
  PolicyApprovals: [
    'decides',
    'file',
    'isInForce',
    'needsNoApprover',
    'stillWaits',
    'verdictOn',
    'waitsForPeople',
    'watchers',
  ],
  PolicyFile: ['policy'],
  Prohibitions: ['frozenByPeer', 'unnamed'],
  PublicContext: ['journal', 'limits', 'store'],
  Recording: ['audit', 'synced'],
  RequestEnds: ['follow'],
  SignedDecisions: ['prohibitions', 'suspended', 'watchers'],
};

/** The classes of these folders hold the daemon's state. So do the few interfaces that bundle them. */
const STATEFUL =
  /^(mpc\/(protocol|backup)|policy(?!\/content)|signer\/(daemon|storage|party|approvals|network)|treasury\/claims)\//;
const BUNDLES = ['DaemonContext', 'PeerLinks', 'PublicContext', 'PublicStore', 'Recording'];
/** Endpoints have instances of their own of these classes. */
const TOOLS = ['HttpProxy', 'InvalidAssertion', 'Notifier', 'UnauthenticatedConnections'];

const root = fileURLToPath(new URL('../../../../', import.meta.url));
const src = `${root}src/`;

/** The compiler reads the sample in place of a file that no endpoint imports. */
const SAMPLE_PATH = `${src}apps/serve/serve.ts`;
const SAMPLE = `
  import type { Host } from '../../signer/daemon/host.js';
  import type { Service } from '../../signer/service/service.js';
  declare const service: Service, host: Pick<Host, 'reload'> | undefined, some: Pick<Host, 'waiting'>;
  declare const other: Pick<Host, 'renewal'>, name: keyof typeof other;
  const { daemon: alias, context: { store: { folder: renamed } } } = service;
  alias.stop(), alias['ask'], host?.reload, other[name], service.run;
  let waiting;
  ({ waiting } = some);
`;

const compiler = new API({ cwd: root });
after(() => compiler.close());
const { program, checker } = compiler
  .createSnapshot({
    openProjects: [`${root}tsconfig.json`],
    fileSystem: createFileSystemLayer([[SAMPLE_PATH, SAMPLE]]),
  })
  .getProjects()[0]!;

/** Where the name is not plain, all members of the object count as used. */
function membersOf(object: ast.Node, name?: string): readonly (Member | undefined)[] {
  const type = checker.getNonNullableType(checker.getTypeAtLocation(object)!)!;
  return name === undefined ? checker.getPropertiesOfType(type) : [checker.getPropertyOfType(type, name)];
}

function membersUsedIn(path: string): (Member | undefined)[] {
  const names: ast.Node[] = [];
  const members: (Member | undefined)[] = [];
  const visit = (node: ast.Node): void => {
    if (ast.isPropertyAccessExpression(node)) names.push(node.name);
    else if (ast.isElementAccessExpression(node)) {
      const name = node.argumentExpression;
      members.push(...membersOf(node.expression, ast.isStringLiteral(name) ? name.text : undefined));
    } else if (ast.isBindingElement(node) && ast.isObjectBindingPattern(node.parent)) {
      const name = node.propertyName ?? node.name!;
      members.push(...membersOf(node.parent, ast.isIdentifier(name) ? name.text : undefined));
    } else if (ast.isBinaryExpression(node) && ast.isObjectLiteralExpression(node.left))
      members.push(...membersOf(node.right));
    node.forEachChild(visit);
  };
  visit(program.getSourceFile(path)!);
  return [...members, ...checker.getSymbolAtLocation(names)];
}

function liveMembersIn(paths: readonly string[]): string[] {
  const found = new Set<string>();
  for (const member of new Set(paths.flatMap(membersUsedIn)))
    for (const declaration of member?.declarations ?? []) {
      if (!STATEFUL.test(declaration.path.slice(src.length))) continue;
      const { parent } = declaration.resolve()!;
      const owner = ast.isConstructorDeclaration(parent) ? parent.parent : parent;
      if (
        (ast.isClassDeclaration(owner) && !TOOLS.includes(owner.name!.text)) ||
        (ast.isInterfaceDeclaration(owner) && BUNDLES.includes(owner.name.text))
      )
        found.add(`${owner.name!.text}.${member!.name}`);
    }
  return [...found].sort();
}

test('endpoints use exactly the listed members of the daemon', () => {
  const endpoints = program.getSourceFileNames().filter((path) => path.startsWith(`${src}apps/endpoints/`));
  const used = liveMembersIn(endpoints);
  const allowed = Object.entries(ALLOWED).flatMap(([owner, names]) =>
    names.map((name) => `${owner}.${name}`),
  );
  const unlisted = used.filter((name) => !allowed.includes(name));
  const stale = allowed.filter((name) => !used.includes(name));
  assert.deepEqual({ unlisted, stale }, { unlisted: [], stale: [] });
});

test('a member is found behind an alias, a destructuring, a narrower type or a computed name', () => {
  assert.deepEqual(liveMembersIn([SAMPLE_PATH]), [
    'Daemon.ask',
    'Daemon.stop',
    'Host.reload',
    'Host.renewal',
    'Host.waiting',
    'Keystore.folder',
    'PublicContext.store',
  ]);
});
