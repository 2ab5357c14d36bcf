/**
 * @module
 * Inspects caught values.
 *
 * Test runners such as Jest run a program in a separate realm, where the errors of Node's own modules are not
 * `instanceof Error`.
 */

const errorTags: ReadonlySet<string> = new Set(["[object Error]", "[object DOMException]"]);
/** What engines and compilers give a `SuppressedError`. It names neither error. */
const defaultMessage = /^(An error was suppressed during disposal\.?)?$/;
/** Bounds the search in a `SuppressedError`, which can contain itself. */
const stepsMax = 1_000;

/** Whether it is an error, of this realm or another. */
export function isError(value: unknown): value is Error {
  return errorTags.has(Object.prototype.toString.call(value));
}

/**
 * The errors in a `SuppressedError`, in the order in which they were thrown. `await using` throws one if a disposal
 * fails after another failure. Any other value is returned alone. Never throws.
 */
export function failuresIn(thrown: unknown): unknown[] {
  const failures: unknown[] = [];
  const pending = [thrown];
  try {
    for (let steps = 0; steps < stepsMax && pending.length > 0; steps++) {
      const next = pending.pop();
      // Compilers imitate the class with an Error of that name.
      if (isError(next) && next.name === "SuppressedError" && "suppressed" in next && "error" in next) {
        if (!defaultMessage.test(next.message)) pending.push(next.message);
        pending.push(next.error, next.suppressed);
      } else failures.push(next);
    }
  } catch {
    // A getter threw.
  }
  return failures.length > 0 ? failures : [thrown];
}

/** Joins the texts of the errors of a `SuppressedError`. */
export function joinFailures(texts: readonly string[]): string {
  return texts.join("; followed by: ");
}

/** The message of an error, or any other thrown value as a string. Never throws: users' code can throw anything. */
export function messageOf(cause: unknown): string {
  return joinFailures(failuresIn(cause).map(ownMessageOf));
}

function ownMessageOf(cause: unknown): string {
  try {
    return String(isError(cause) ? cause.message : cause);
  } catch {
    return "a value that cannot be converted to a string";
  }
}

/** The `code` of an error or else of its nearest cause that has one, such as `EADDRINUSE`. */
export function codeOf(error: unknown): string | undefined {
  const seen = new Set<unknown>();
  for (let link = error; isError(link) && !seen.has(link); link = link.cause) {
    if ("code" in link && typeof link.code === "string") return link.code;
    seen.add(link);
  }
  return undefined;
}
