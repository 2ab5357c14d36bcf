/**
 * @module
 * Validates node ids and incarnations from any source: a flag, a request, a peer or the disk.
 */

const nodeIdPattern = /^[A-Za-z0-9._-]{1,64}$/;
const incarnationPattern = /^[A-Za-z0-9._-]{0,64}$/;

const reservedNames: ReadonlySet<string> = new Set(Object.getOwnPropertyNames(Object.prototype));

/**
 * Accepts 1 to 64 letters, digits, dots, underscores and dashes, except names of `Object.prototype` properties
 * (`constructor`, `__proto__`): node ids are used as object keys.
 */
export function isNodeId(value: unknown): value is string {
  return typeof value === "string" && nodeIdPattern.test(value) && !reservedNames.has(value);
}

/** An incarnation identifies a data directory: at most 64 of the same characters, and empty while it is unknown. */
export function isIncarnation(value: unknown): value is string {
  return typeof value === "string" && incarnationPattern.test(value);
}
