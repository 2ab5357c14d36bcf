/**
 * @module
 * Keeps secrets out of messages. A key or token may be given in place of any value, so it is recognized by its form.
 */

import { isError } from "./caught.ts";

const hidden = "[hidden: may be a secret]";

/** Every form below contains one of these. Most messages do not, and error responses are frequent. */
const suspect = /[@=]|-----|balsa-secret-|[\w+/-]{32}/i;

/** Each form with its replacement. A match never splits an escape or includes a quote, so JSON stays valid. */
const forms: readonly (readonly [RegExp, string])[] = [
  // A PEM block, or the header of one that was cut off.
  [/-----BEGIN [A-Z\d ]+-----(?:(?:(?!-----)[^"])*-----END [A-Z\d ]+-----)?/g, hidden],
  // A cluster's secret, also if it is cut off or mistyped.
  [/balsa-secret-[\da-z]{16,}/gi, "balsa-secret-…"],
  [/balsa_[\w-]{43}/g, "balsa_…"],
  // The user and password of a URL. A password may contain a slash, but a port and a path are no password.
  [/(?<=:\/\/)(?:[^\s"/:@[]{0,256}:(?!\/\/|\d+[/,])(?:(?!:\/\/)[^\s"]){0,1024}|[^\s"/]{1,1024})@/g, "…@"],
  // A password before host:port, without a scheme.
  [/(?<=\w:)[^\s"/:]{1,256}@(?=[\w.-]{1,256}:\d)/g, "…@"],
  [/(?<=[?&]\w{0,16}(?:token|secret|password|api_?key)=)[^\s"&\\]+/gi, "…"],
  // Longer than a SHA-256 hash, which names such things as Docker's volumes.
  [/(?<!\\(?:u[\da-f]{0,3})?)[\da-f]{65,}/gi, hidden],
];

/** Longer than a PEM key. */
const examinedLengthMax = 16 * 1024;
const encodedLengthMin = 32;
/** A long word or path, with the lines that continue it. It is hidden if it contains random text. */
const longWord = /(?<!\\(?:u[\da-f]{0,3})?)[\w+/-]{32,}(?:(?:\r?\n|\\r\\n|\\n)[A-Za-z\d+/]+)*={0,2}/g;
/** The leading directories of a path, if they are lower-case words. They stay, so that the reader can tell what was hidden. */
const plainDirectories = /^\/?(?:[a-z_-]{3,}\/)+/;
/** Base64 and base64url. A path that mixes slashes and dashes is neither. */
const encodedForms: readonly RegExp[] = [/[A-Za-z\d+/]{32,}/g, /[\w-]{32,}/g];

/**
 * Replaces what may be a secret: PEM, a token, a cluster's secret, a password in a URL, or long random text in base64 or hexadecimal.
 *
 * @example
 * withoutSecrets("cannot reach http://ops:hunter2@db:8091"); // "cannot reach http://…@db:8091"
 */
export function withoutSecrets(text: string): string {
  if (!suspect.test(text)) return text;
  let safe = text;
  for (const [form, replacement] of forms) safe = safe.replace(form, replacement);
  return safe.replace(longWord, (word) => {
    const isRandom = encodedForms.some((form) => word.match(form)?.some(hasRandomPart) === true);
    return isRandom ? `${plainDirectories.exec(word)?.[0] ?? ""}${hidden}` : word;
  });
}

/** Quotes a value for a message. Secrets are removed before it is shortened, since a part of one may not be recognized. */
export function quoted(value: string, lengthMax: number): string {
  const safe = withoutSecrets(value.slice(0, examinedLengthMax));
  const isCut = safe.length > lengthMax || value.length > examinedLengthMax;
  return JSON.stringify(isCut ? `${safe.slice(0, lengthMax)}…` : safe);
}

/** Examines overlapping parts, since a secret may follow the long path of a working directory. */
function hasRandomPart(run: string): boolean {
  for (let from = 0; from < run.length - encodedLengthMin; from += 4) {
    if (looksRandom(run.slice(from, from + encodedLengthMin))) return true;
  }
  return looksRandom(run.slice(-encodedLengthMin));
}

/** In 32 random characters, upper case, lower case and digits alternate about 20 times. In words and paths they rarely do. */
function looksRandom(part: string): boolean {
  const count = (form: RegExp): number => part.match(form)?.length ?? 0;
  const alternations = count(/[a-z](?=[A-Z\d])|[A-Z](?=[a-z\d])|\d(?=[A-Za-z])/g);
  return alternations >= 11 && count(/[A-Z]/g) >= 4 && count(/[a-z]/g) >= 4;
}

/** Where Node's errors repeat their input. */
const inputFields = ["message", "stack", "path", "dest", "input", "hostname"];
const causesMax = 8;

/** Removes secrets from an error and its causes, in place: `console.error` prints all of them. */
export function removeSecretsFrom(error: unknown): void {
  let link = error;
  for (let depth = 0; depth < causesMax && isError(link); depth++, link = link.cause) {
    for (const field of inputFields) {
      const text: unknown = Reflect.get(link, field);
      if (typeof text === "string") Reflect.set(link, field, withoutSecrets(text));
    }
  }
}

/** Absolute or dotted, with an extension, in lower case with a slash, or one short word. */
const pathForm = /^(?:[.~]{0,2}[\\/]|[A-Za-z]:\\)|\.[a-z]{2,5}$|^[a-z\d_.-]+\/[a-z\d_./-]*$|^[a-z_-]{1,12}$/;

/**
 * Names a file of credentials that could not be read. Its content is often given in place of its path, so the value is
 * shown only if it has the form of a path.
 */
export function pathForMessage(path: string): string {
  return pathForm.test(path) && withoutSecrets(path) === path ? path : hidden;
}

/** Why a file could not be read, without the path that Node's own message repeats. Undefined for other errors. */
export function fileErrorReason(cause: unknown): string | undefined {
  const code = isError(cause) && "code" in cause ? cause.code : undefined;
  if (code === "ENOENT" || code === "ENOTDIR") return "there is no such file";
  if (code === "EACCES" || code === "EPERM") return "this user may not read it";
  if (code === "EISDIR") return "it is a directory";
  const isFileError = code === "ERR_INVALID_ARG_VALUE" || (isError(cause) && "syscall" in cause);
  return isFileError ? `it cannot be read (${String(code)})` : undefined;
}
