/**
 * @module
 * What a caught value says.
 *
 * Test runners such as Jest run a program in a realm of its own: there, the errors of Node's own modules are not
 * `instanceof Error`.
 */

const errorTags: ReadonlySet<string> = new Set(["[object Error]", "[object DOMException]"]);

/** Whether it is an error, of this realm or another. */
export function isError(value: unknown): value is Error {
  return errorTags.has(Object.prototype.toString.call(value));
}

/** The message of an error; of anything else that was thrown, its text. */
export function messageOf(cause: unknown): string {
  return isError(cause) ? cause.message : String(cause);
}
