/**
 * For `node --import`. Writes the line `loads WHAT` before the process loads each module. It writes to
 * standard output, so that these lines appear in order with the process's own output.
 */
import { writeSync } from 'node:fs';
import { isBuiltin, Module, register } from 'node:module';

const HOOKS = `
  import { writeSync } from 'node:fs';
  export function load(url, context, next) {
    writeSync(1, \`loads \${url}\\n\`);
    return next(url, context);
  }
`;

register(`data:text/javascript,${encodeURIComponent(HOOKS)}`);

// The hooks only see `import`, so wrap `require` too.
const { require: original } = Module.prototype;
Module.prototype.require = Object.assign(function required(this: NodeModule, id: string) {
  writeSync(1, `loads ${this.filename} ${id}\n`);
  // Log the package itself, too. Otherwise a package that requires no other module would not appear in the
  // output.
  if (!/^[./]/.test(id) && !isBuiltin(id)) writeSync(1, `loads /node_modules/${id}\n`);
  return original.call(this, id);
}, original);
