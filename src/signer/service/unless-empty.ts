/** Results leave out most lists that have no entry. */
export const unlessEmpty = <L extends readonly unknown[]>(list: L): L | undefined =>
  list.length > 0 ? list : undefined;
