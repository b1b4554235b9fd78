/**
 * For `node --import` in the short form. Node.js searches the disk and parses package.json anew for each of a
 * daemon's thousands of import statements, which takes a quarter of its start. The compiler has checked those
 * in dist, so they need no search. Node.js 20 has no such hooks, and resolves as usual.
 */
import module, { type ResolveFnOutput, type ResolveHookContext } from 'node:module';

type Resolve = (specifier: string, context: ResolveHookContext) => ResolveFnOutput;

const DIST = new URL('../../../', import.meta.url).href;
const packages = new Map<string, ResolveFnOutput>();

function resolve(specifier: string, context: ResolveHookContext, next: Resolve): ResolveFnOutput {
  const { parentURL, conditions } = context;
  if (!parentURL?.startsWith(DIST) || ![...conditions].includes('import')) return next(specifier, context);
  if (specifier.startsWith('.'))
    return specifier.endsWith('.js')
      ? { url: new URL(specifier, parentURL).href, format: 'module', shortCircuit: true }
      : next(specifier, context);
  if (!packages.has(specifier)) packages.set(specifier, { ...next(specifier, context), shortCircuit: true });
  return packages.get(specifier)!;
}

if ('registerHooks' in module) (module.registerHooks as (hooks: object) => void)({ resolve });
