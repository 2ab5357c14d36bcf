/**
 * @module
 * The explanation that the node and the client give for a number as the operand of a value's compare.
 */

/** Asking only for a string would lead users to quote the number, and to get a wrong order. */
export const valueCompareHint: string =
  'values compare as bytes, not as numbers, so "9" is above "10". For = and !=, quote the number. ' +
  "For < and >, read the key, check its number, and compare its modRevision, as the client's update does";
