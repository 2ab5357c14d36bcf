/**
 * @module
 * The error for a method of etcd that Balsa does not offer. It names the command that does the job.
 */

import { EtcdError } from "./errors.ts";

const tokens =
  "Balsa has tokens instead of users and roles: use balsa token create, balsa token list and balsa token revoke";

/** Each pattern matches the gRPC path and the JSON path. The first match counts. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/\/member\/?add$/i, "use balsa member add"],
  [/\/member\/?remove$/i, "use balsa member remove"],
  [/\/member\/?update$/i, "use balsa member update"],
  [/\/member\/?promote$/i, "use balsa member promote"],
  [/\/downgrade$/i, "use balsa snapshot save and balsa snapshot restore"],
  [/\/auth\/?(enable|disable)$/i, "use balsa serve --tokens required, accepted or off"],
  [/^\/(etcdserverpb\.Auth\/(User|Role)|v3\w*\/auth\/(user|role)\/)/, tokens],
];

/** Undefined if `path` is not a method of etcd. */
export function notOffered(path: string): EtcdError | undefined {
  const [, text] = advice.find(([pattern]) => pattern.test(path)) ?? [];
  if (text === undefined) return undefined;
  return new EtcdError("unimplemented", `balsa: ${path.slice(0, 100)} is not offered; ${text}`);
}
