/**
 * @module
 * The URL of the Keys view, as in `#/keys?prefix=jobs/&key=jobs/1`. Bytes that are not UTF-8 are written as in the HTTP
 * API: `keyBase64=…`.
 */

import { startsWith } from "../../../../base/bytes.ts";
import { noBytes, outermost, parentFolderOf } from "../../../../client/inspect/key-bytes.ts";
import { bytesIn, jsonField } from "../../../../client/support/bytes.ts";
import { mayRead, type SignedInUser } from "../../../api/identity.ts";
import { hrefOf } from "../../../ui/route.ts";
import type { PagePosition } from "./browse.ts";

export interface KeysRoute extends PagePosition {
  /** The key that is open. It has the prefix. */
  readonly key: Uint8Array | undefined;
  /** Whether the form for a new key is open. */
  readonly isNew: boolean;
}

const base64 = /^(?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?$/;

/** Without a prefix, it is the key's folder, or the only prefix that the token may read. */
export function parseKeysRoute(params: URLSearchParams, identity: SignedInUser): KeysRoute {
  const pairs = [...params].filter(([name, text]) => !name.endsWith("Base64") || base64.test(text));
  const fields = Object.fromEntries(pairs);
  const [given, from, named] = ["prefix", "from", "key"].map((name) => bytesIn(fields, name));
  const key = named?.length === 0 ? undefined : named;
  const fits = given !== undefined && (key === undefined || startsWith(key, given));
  const prefix = fits ? given : defaultPrefixOf(key, identity);
  const isInside = from !== undefined && from.length > prefix.length && startsWith(from, prefix);
  return { prefix, from: isInside ? from : undefined, isFlat: params.has("flat"), key, isNew: params.has("new") };
}

function defaultPrefixOf(key: Uint8Array | undefined, identity: SignedInUser): Uint8Array {
  const roots = outermost(identity.read);
  if (key === undefined) return roots.length === 1 ? (roots[0] ?? noBytes) : noBytes;
  const folder = parentFolderOf(key);
  return mayRead(identity, folder) ? folder : (roots.find((root) => startsWith(key, root)) ?? folder);
}

export function keysHref({ prefix, from, key, isFlat, isNew }: Partial<KeysRoute>): string {
  return hrefOf("/keys", {
    ...(prefix && jsonField("prefix", prefix)),
    ...(from && jsonField("from", from)),
    ...(key && jsonField("key", key)),
    flat: isFlat === true ? "true" : undefined,
    new: isNew === true ? "true" : undefined,
  });
}
