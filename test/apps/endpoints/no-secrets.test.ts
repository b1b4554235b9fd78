// Follows the types of everything that the endpoints import, through fields, return values and callbacks, and
// checks that no type leads to a secret.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { API, SignatureKind, type Type } from 'typescript/sync';

const root = fileURLToPath(new URL('../../../../', import.meta.url));
const api = new API({ cwd: root });
after(() => api.close());
const { checker } = api.createSnapshot({ openProjects: [`${root}tsconfig.json`] }).getProjects()[0]!;

const SECRET_TYPES = /^(Keystore|KeyFiles|KeyRing|KeyShare|NewSetup|Presignature|Journal|Secret)$/;
/**
 * The signature of the one allowed method that returns a `Secret`. `PublicStore` uses it to read two sealed
 * files whose content is not secret.
 */
const HARMLESS = '(file: "freezes" | "losses") => Secret | undefined';

type Step = readonly [path: string, type: Type | undefined];

function* importsOf(file: string): Generator<Step> {
  for (const { 1: names = '', index } of readFileSync(root + file, 'utf8').matchAll(
    /(?<=^import (?:type )?\{)([^}]*)\} from '\./gm,
  ))
    for (const name of names.matchAll(/\w+(?=,|\s*$)/g)) {
      const symbol = checker.getAliasedSymbol(checker.getSymbolAtPosition(root + file, index + name.index)!);
      yield [`${file}: ${name[0]}`, checker.getTypeOfSymbol(symbol)];
      yield [`${file}: ${name[0]}`, checker.getDeclaredTypeOfSymbol(symbol)];
    }
}

const signaturesOf = (type: Type) =>
  checker.getSignaturesOfType(checker.getNonNullableType(type)!, SignatureKind.Call);

/**
 * Yields the types that code can reach from a value of `type`. For a library's type, only its type arguments
 * are followed.
 */
function* stepsFrom(type: Type): Generator<Step> {
  if (type.isUnionType() || type.isIntersectionType()) for (const each of type.getTypes()) yield ['', each];
  if (!type.isObjectType()) return;
  const symbol = type.getSymbol();
  const isForeign =
    symbol?.name !== '__type' && symbol?.declarations[0]?.path.includes('node_modules') !== false;
  if (isForeign && type.isTypeReference())
    for (const each of checker.getTypeArguments(type)) yield ['<>', each];
  if (isForeign && (symbol !== undefined || type.isTypeReference())) return;
  for (const field of checker.getPropertiesOfType(type))
    if (!field.name.includes('#')) yield [`.${field.name}`, checker.getTypeOfSymbol(field)];
  for (const { valueType } of checker.getIndexInfosOfType(type)) yield ['[]', valueType];
  for (const signature of signaturesOf(type)) {
    yield ['()', checker.getReturnTypeOfSignature(signature)];
    for (const parameter of signature.getParameters())
      for (const callback of signaturesOf(checker.getTypeOfSymbol(parameter)!))
        for (const given of callback.getParameters())
          yield [`(${given.name} =>)`, checker.getTypeOfSymbol(given)];
  }
}

function* pathsToSecrets(files: readonly string[]): Generator<string> {
  const queue = files.flatMap((file) => [...importsOf(file)]);
  const seen = new Set<number>();
  for (const [path, type] of queue) {
    if (type === undefined || seen.has(type.id)) continue;
    // Allowed exceptions: the webhook endpoint needs a client's secret to sign posts, and the notification
    // endpoint needs its secret URL.
    if (/: Webhook(\.oldSecrets<>)?\.secret$/.test(path)) continue;
    if (/: ChatWebhook\.url$|notifications\/receiver\.ts: Secret$/.test(path)) continue;
    // Allowed exception: the password of the proxy is read from its own file.
    if (path.endsWith('configured-proxy.ts: Secret')) continue;
    // Allowed exception: a private key to import arrives through the control socket.
    if (/(operationOf\(\)|\.caller)\.privateKey$/.test(path)) continue;
    if (path.endsWith('.readOwn') && checker.typeToString(type) === HARMLESS) continue;
    if (SECRET_TYPES.test(type.getSymbol()?.name ?? '')) yield path;
    else {
      seen.add(type.id);
      for (const [step, next] of stepsFrom(type)) queue.push([path + step, next]);
    }
  }
}

test('no type that an endpoint imports leads to a secret of the key store', () => {
  // The code that works only for the console needs no secret either.
  const files = readdirSync(`${root}src`, { recursive: true, encoding: 'utf8' }).filter(
    (name) =>
      name.endsWith('.ts') &&
      /^(apps\/endpoints\/(?!console\/page\/)|signer\/service\/approvers\/|treasury\/(nodes|payments\/review))/.test(
        name,
      ),
  );
  assert.deepEqual([...pathsToSecrets(files.map((name) => `src/${name}`))], []);
});

test("the search does find the key store from the service's commands, which have access to it", () => {
  const [first] = pathsToSecrets(['src/signer/service/parts.ts']);
  assert.equal(first, 'src/signer/service/parts.ts: DaemonContext.store');
});
