/**
 * @module
 * Valid names and origin URLs of cache groups. Each URL has one canonical form, so that a prefix decides what is allowed.
 */

/** Escaped dots and slashes. A server may decode them, which could lead outside the allowed prefix. */
const escapedSeparator = /%(?:2e|2f|5c)/i;

/**
 * The normalized URL: without `.` and `..`, ending in `/`. Null unless it is an HTTP directory URL without credentials,
 * query, fragment, or escaped dots and slashes.
 */
export function originUrl(text: string): string | null {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || (url.protocol !== "http:" && url.protocol !== "https:")) return null;
  const isFolder = url.pathname.endsWith("/") && !escapedSeparator.test(url.pathname);
  const isPlain = url.username === "" && url.password === "" && !/[?#]/.test(text);
  return isFolder && isPlain ? url.href : null;
}

/** Both arguments must be normalized by `originUrl`. */
export function isAllowedOrigin(url: string, allowed: readonly string[]): boolean {
  return allowed.some((prefix) => url.startsWith(prefix));
}

/** A group name is one path segment that clients do not rewrite. */
const form = /^(?!\.{1,2}$)[^/\p{C}]{1,64}$/u;

export function isGroupName(name: string): boolean {
  return form.test(name) && !name.includes("\ufffd");
}
