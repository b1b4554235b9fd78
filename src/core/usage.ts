/** How much of a limited resource is in use. */
export interface Usage {
  readonly used: number;
  readonly limit: number;
}

/** The usage of the owner who is refused first, where each owner gets at most as much as stays free. */
export function fullestShare(ofOwners: readonly number[], limit: number): Usage {
  const used = Math.max(0, ...ofOwners);
  const others = ofOwners.reduce((sum, each) => sum + each, -used);
  return { used, limit: Math.max(0, Math.floor((limit - others) / 2)) };
}
