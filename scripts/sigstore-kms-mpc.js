#!/usr/bin/env node
// The plug-in that cosign starts for `--key mpc://NAME`: see docs/integrations/releases.md. It never builds
// or downloads.

// Otherwise Node.js starts its debugger.
process.on('SIGUSR1', () => {});

try {
  await import('../dist/apps/cli/cosign/main.js');
} catch (error) {
  if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error;
  // cosign reads errors from standard output.
  const errorMessage = 'ecdsa-mpc has not been built yet; hint: run `make build` in its repository';
  console.log(JSON.stringify({ errorMessage }));
  process.exitCode = 2;
}
