/** The hint for a file that is too large to be signed. */
export const TOO_LARGE_HINT =
  'sign a list of checksums in place of a large file: see docs/integrations/releases.md, "Large files"';
