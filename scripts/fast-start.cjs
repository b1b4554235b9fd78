// Makes the short-lived processes of a test run cheaper, without changing what they load or compute. A daemon
// loads about 800 modules, and most daemons of a test end after a few seconds.
//
// scripts/test.js preloads this file on Node.js 20, which has neither a compile cache for ES modules nor
// in-thread loader hooks. So it wraps three functions of that version's loader, and needs --expose-internals.
// Delete it when the tests move to a later version, and set NODE_COMPILE_CACHE instead.
const { hash } = require('node:crypto');
const { closeSync, fstatSync, openSync, readSync, renameSync, writeSync } = require('node:fs');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');
const { cachedDataVersionTag, setFlagsFromString } = require('node:v8');
const { isMainThread, threadId } = require('node:worker_threads');

/**
 * Tests count the calls of `fs`, and make them fail. `readFileSync` and `writeFileSync` would go through
 * those replacements, so this file uses only the basic functions, which it has taken before any test ran.
 */
function withFile(file, flags, use) {
  const descriptor = openSync(file, flags);
  try {
    return use(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

const read = (file) =>
  withFile(file, 'r', (descriptor) => {
    const bytes = Buffer.allocUnsafe(fstatSync(descriptor).size);
    return bytes.subarray(0, readSync(descriptor, bytes));
  });

const DIST = pathToFileURL(join(__dirname, '..', 'dist/')).href;

/**
 * Resolves a module once, instead of once for each file that imports it. Of the ES modules in one folder,
 * only the first is resolved, because the others have the same package and the same links in their path.
 */
function rememberResolutions(loader) {
  const { defaultResolve } = loader;
  const known = new Map();
  const plainFolders = new Set();
  const folderOf = (url) => url.slice(0, url.lastIndexOf('/'));
  const byPath = (url, specifier, context) => {
    const isScript = url.endsWith('.js');
    if (isScript && plainFolders.has(folderOf(url))) return { url, format: 'module' };
    const resolved = defaultResolve(specifier, context);
    if (isScript && resolved.url === url && resolved.format === 'module') plainFolders.add(folderOf(url));
    return resolved;
  };
  loader.defaultResolve = (specifier, context) => {
    const { parentURL } = context;
    if (!parentURL?.startsWith('file:')) return defaultResolve(specifier, context);
    const url = specifier.startsWith('.') ? new URL(specifier, parentURL).href : undefined;
    const key = url ?? `${parentURL.startsWith(DIST) ? DIST : folderOf(parentURL)} ${specifier}`;
    if (!known.has(key))
      known.set(key, url ? byPath(url, specifier, context) : defaultResolve(specifier, context));
    return known.get(key);
  };
}

/** Reads a module synchronously, which saves four trips to the thread pool. */
function readAtOnce(loader) {
  const { defaultLoad } = loader;
  loader.defaultLoad = async (url, context) => {
    if (context.format !== 'module' || !url.startsWith('file:')) return defaultLoad(url, context);
    return defaultLoad(url, { ...context, source: context.source ?? read(new URL(url)) });
  };
}

/** Compiles a module once for all processes, which share the result through files in `folder`. */
function shareCode(loader, folder) {
  const { compileSourceTextModule: compile } = loader;
  const ModuleWrap = compile('data:,', '').constructor;
  loader.compileSourceTextModule = (url, source, ...rest) => {
    // Cached code has lost the link to its loader, which `import()` and `import.meta` need.
    if (/\bimport[.(]/.test(source)) return compile(url, source, ...rest);
    // V8 accepts only code that was compiled with the same flags, and checks only the length of the source.
    const file = join(folder, hash('sha1', `${cachedDataVersionTag()} ${url} ${source}`));
    try {
      return new ModuleWrap(url, undefined, source, 0, 0, read(file));
    } catch {
      const compiled = compile(url, source, ...rest);
      store(file, compiled.createCachedData());
      return compiled;
    }
  };
}

function store(file, code) {
  const draft = `${file}.${process.pid}.${threadId}`;
  try {
    if (withFile(draft, 'w', (descriptor) => writeSync(descriptor, code)) === code.length)
      renameSync(draft, file);
  } catch {
    // The next process compiles the module itself.
  }
}

// With the default of 67,584, V8 optimizes many functions that will hardly run again before the process ends.
if (isMainThread) setFlagsFromString('--interrupt-budget=500000');
rememberResolutions(require('internal/modules/esm/resolve'));
readAtOnce(require('internal/modules/esm/load'));
const { TEST_CODE_CACHE } = process.env;
if (TEST_CODE_CACHE !== undefined) shareCode(require('internal/modules/esm/utils'), TEST_CODE_CACHE);
