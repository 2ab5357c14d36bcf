/**
 * @module
 * How a cache group may be called: one segment of a path that clients leave as it is.
 */

const form = /^(?!\.{1,2}$)[^/\p{C}]{1,64}$/u;

export function isGroupName(name: string): boolean {
  return form.test(name) && !name.includes("\ufffd");
}
