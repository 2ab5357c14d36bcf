/**
 * @module
 * Shortens the keys in a request's target for the log. A key may end in a credential, such as a session's id, and a node
 * cannot know under which prefixes. The adapters escape slashes in such names, so they always follow the last slash.
 */

const keyInPath = /(?<=\/(?:key|increment|_geecache)\/).*/s;
const keyInQuery = /(?<=[?&](?:key|prefix|start|end)=)[^&]*/g;
/** The id, the ordering key and the group of a queue's item become parts of keys. */
const encodedKeyInQuery = /(?<=[?&](?:\w+Base64|cursor|id|orderingKey|group)=)[^&]+/g;

/**
 * @example
 * loggedTarget("/key/sessions/x7Kq?level=stale"); // "/key/sessions/…?level=stale"
 */
export function loggedTarget(target: string): string {
  const [path = ""] = target.split("?", 1);
  const query = target.slice(path.length).replace(keyInQuery, withoutName).replace(encodedKeyInQuery, "…");
  return path.replace(keyInPath, withoutName) + query;
}

function withoutName(key: string): string {
  const [folder = ""] = /^.*(?:\/|%2F)/is.exec(key) ?? [];
  return folder === key ? key : `${folder}…`;
}
