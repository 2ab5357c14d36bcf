/**
 * @module
 * The text form of a cluster's secret. This module imports nothing, because the client validates its options on every
 * platform.
 */

/** A secret, or a list during a rotation: the first signs, and all are trusted. One string may hold a list too. */
export type ClusterSecret = string | readonly string[];

/** The prefix rules out passwords, and lets `withoutSecrets` recognize a secret that is pasted in the wrong place. */
export const secretPrefix = "balsa-secret-";

const secretPattern = new RegExp(`^${secretPrefix}[0-9a-f]{64}$`);
const secretsMax = 8;
const format = `${secretPrefix} and 64 hexadecimal digits, as balsa secret prints it`;

/**
 * Returns the distinct secrets in lower case, in their order. Commas and white space separate secrets within a string.
 * Throws a RangeError whose message starts with `name`, and never includes the value.
 */
export function parseSecrets(value: unknown, name = "secret"): readonly [string, ...string[]] {
  const texts: readonly unknown[] = Array.isArray(value) ? Array.from(value) : [value];
  const words = texts.flatMap((text, index) => {
    const where = Array.isArray(value) ? `${name}[${index}]` : name;
    if (typeof text !== "string") throw new RangeError(`${where} has to be a string: ${format}`);
    const found = text.toLowerCase().match(/[^\s,]+/g) ?? [];
    if (found.length === 0) throw new RangeError(`${where} is empty: balsa secret prints a new secret`);
    const invalid = found.findIndex((word) => !secretPattern.test(word));
    if (invalid === -1) return found;
    const problem = invalid === 0 ? "is not in the format of a secret" : `has other text after secret ${invalid}`;
    throw new RangeError(`${where} ${problem}: expected ${format}`);
  });
  const [first, ...others] = new Set(words);
  if (first === undefined) throw new RangeError(`${name} is an empty list: balsa secret prints a new secret`);
  if (others.length >= secretsMax) throw new RangeError(`${name} holds more than ${secretsMax} secrets`);
  return [first, ...others];
}

/** Detects a secret that was given in place of a token, which would be sent to a server. */
export function containsClusterSecret(text: string): boolean {
  return text.toLowerCase().includes(secretPrefix);
}
