/**
 * A daemon preloads this file, with `--expose-gc`. On SIGUSR2 it then collects all garbage, and prints the
 * bytes of its heap and of its buffers.
 */
process.on('SIGUSR2', () => {
  gc!();
  const { heapUsed, external } = process.memoryUsage();
  console.log(`heap ${heapUsed + external} bytes`);
});
