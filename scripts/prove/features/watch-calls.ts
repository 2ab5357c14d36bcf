/**
 * @module
 * Sends single-command writes and returns their revisions.
 */

import type { Agent } from "node:http";
import { call } from "../../stage/http-call.ts";

export type WriteResult =
  | { readonly kind: "written"; readonly revision: number }
  /** The write changed nothing, or is a delete, whose revision is not known. */
  | { readonly kind: "nothing" }
  | { readonly kind: "unknown" };

const timeoutMs = 10_000;

/** For `delete`, `values` has exactly one key. */
export async function jsonCall(
  agent: Agent,
  url: string,
  kind: "put" | "putAll" | "delete",
  values: ReadonlyMap<string, string | null>,
): Promise<WriteResult> {
  const [[key, value] = ["", null]] = values;
  const path = kind === "putAll" ? "/key" : `/key/${key}`;
  const method = ({ put: "PUT", putAll: "POST", delete: "DELETE" } as const)[kind];
  const body = kind === "putAll" ? JSON.stringify(Object.fromEntries(values)) : (value ?? "");
  const response = await call({ agent, method, url: `${url}${path}`, body, timeoutMs });
  if (typeof response === "string") return { kind: "unknown" };
  const { status, headers } = response;
  if (status >= 500) return { kind: status === 503 ? "nothing" : "unknown" };
  // A delete's response may carry a later revision than its own, so it is not recorded.
  if (status >= 300 || kind === "delete") return { kind: "nothing" };
  const tag = /^"(\d+)"$/.exec(headers.etag ?? "")?.[1];
  return { kind: "written", revision: Number(tag ?? headers["balsa-revision"]) };
}
