/**
 * @module
 * Who the user is, and what the token allows. This only decides what is shown: the node checks every request.
 */

import { bytesOf, type KeyLike, startsWith } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { bytesIn } from "../../client/support/bytes.ts";
import type { Api } from "./api.ts";

export interface SignedInUser {
  /** The token's name; null without a token, and for the one in the node's directory. */
  readonly name: string | null;
  /** The node's `--tokens`. */
  readonly mode: "off" | "accepted" | "required";
  readonly admin: boolean;
  /** True for an admin too. */
  readonly observe: boolean;
  /** Key prefixes. An admin has the empty prefix in both lists. */
  readonly read: readonly Uint8Array[];
  readonly write: readonly Uint8Array[];
}

/** Throws `UNAUTHENTICATED` if the token is invalid, or if there is none and the node requires one. */
export async function loadIdentity(api: Api, signal?: AbortSignal): Promise<SignedInUser> {
  const body = await api.get<Readonly<Record<string, unknown>>>("/whoami", signal);
  const { kind, name, tokens } = body;
  if (kind === "anonymous" && tokens === "required")
    throw new BalsaError("UNAUTHENTICATED", "this node requires a token");
  return {
    name: typeof name === "string" ? name : null,
    mode: tokens === "accepted" || tokens === "required" ? tokens : "off",
    admin: body["admin"] === true,
    observe: body["observe"] === true,
    read: prefixesIn(body["read"]),
    write: prefixesIn(body["write"]),
  };
}

function prefixesIn(list: unknown): Uint8Array[] {
  if (!Array.isArray(list)) return [];
  return list.flatMap((each) => (typeof each === "string" ? bytesOf(each) : (bytesIn(each, "prefix") ?? [])));
}

/** Whether the token may read this key, and so every key with it as prefix. */
export function mayRead({ read }: SignedInUser, key: KeyLike): boolean {
  return read.some((prefix) => startsWith(bytesOf(key), prefix));
}

export function mayWrite({ write }: SignedInUser, key: KeyLike): boolean {
  return write.some((prefix) => startsWith(bytesOf(key), prefix));
}
