/**
 * For `node --import` in the short form. Node.js searches the disk and parses package.json anew for each of a
 * daemon's thousands of import statements, which takes a quarter of its start. This hook resolves each
 * file only once.
 */
import { existsSync } from 'node:fs';
import { type ResolveFnOutput, type ResolveHookContext, registerHooks } from 'node:module';

type Resolve = (specifier: string, context: ResolveHookContext) => ResolveFnOutput;

const DIST = new URL('../../../', import.meta.url).href;
const known = new Map<string, ResolveFnOutput>();

function resolve(specifier: string, context: ResolveHookContext, next: Resolve): ResolveFnOutput {
  const { parentURL, conditions } = context;
  if (!parentURL?.startsWith(DIST) || ![...conditions].includes('import')) return next(specifier, context);
  const target = specifier.startsWith('.') ? new URL(specifier, parentURL).href : specifier;
  if (!known.has(target)) {
    const isOwn = target.startsWith(DIST) && target.endsWith('.js') && existsSync(new URL(target));
    const found = isOwn ? { url: target, format: 'module' as const } : next(specifier, context);
    known.set(target, { ...found, shortCircuit: true });
  }
  return known.get(target)!;
}

registerHooks({ resolve });
