/**
 * @module
 * Sends single-command writes and returns their revisions.
 */

import { type Agent, request as startRequest } from "node:http";

export type WriteResult =
  | { readonly kind: "written"; readonly revision: number }
  /** The write changed nothing, or is a delete, whose revision is not known. */
  | { readonly kind: "nothing" }
  | { readonly kind: "unknown" };

const timeoutMs = 10_000;

/** For `delete`, `values` has exactly one key. */
export function jsonCall(
  agent: Agent,
  url: string,
  kind: "put" | "putAll" | "delete",
  values: ReadonlyMap<string, string | null>,
): Promise<WriteResult> {
  const [[key, value] = ["", null]] = values;
  const path = kind === "putAll" ? "/key" : `/key/${key}`;
  const method = { put: "PUT", putAll: "POST", delete: "DELETE" }[kind];
  const body = kind === "putAll" ? JSON.stringify(Object.fromEntries(values)) : (value ?? "");
  return new Promise((resolve) => {
    const headers = { "content-length": Buffer.byteLength(body) };
    const request = startRequest(`${url}${path}`, { agent, method, headers, timeout: timeoutMs }, (response) => {
      response.resume();
      response.on("error", () => resolve({ kind: "unknown" }));
      response.on("end", () => {
        const { statusCode = 0, headers: responseHeaders } = response;
        const tag = /^"(\d+)"$/.exec(responseHeaders.etag ?? "")?.[1];
        if (statusCode >= 500) resolve({ kind: statusCode === 503 ? "nothing" : "unknown" });
        else if (statusCode >= 300 || responseHeaders["balsa-deleted"] === "0") resolve({ kind: "nothing" });
        // A delete's response may carry a later revision than its own, so it is not recorded.
        else if (kind === "delete") resolve({ kind: "nothing" });
        else resolve({ kind: "written", revision: Number(tag ?? responseHeaders["balsa-revision"]) });
      });
    });
    request.on("timeout", () => request.destroy(new Error("timeout")));
    request.on("error", () => resolve({ kind: "unknown" }));
    request.end(body);
  });
}
