/**
 * @module
 * Reads a node's answers: JSON with a known shape, and problem+json as a BalsaError.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type ErrorCode, isErrorCode } from "../../base/errors/codes.ts";
import { baseOf } from "../transport/endpoints.ts";
import type { Answer } from "../transport/exchange.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

/** Throws a BalsaError `INTERNAL` when the body is not a JSON object. */
export function jsonObjectOf(answer: Answer): JsonObject {
  const parsed = parseJson(answer.body);
  if (isObject(parsed)) return parsed;
  throw new BalsaError("INTERNAL", `the answer (status ${answer.status}) is not a JSON object`);
}

/**
 * The error of an answer that is no success.
 *
 * An error that this client does not know is `INTERNAL`. What the node says of the outcome is believed only
 * where it is `unknown`, or where the registry agrees that nothing was applied.
 */
export function errorOf(answer: Answer): BalsaError {
  const parsed = parseJson(answer.body);
  const problem: JsonObject = isObject(parsed) ? parsed : {};
  const { code, detail, title, outcome } = problem;
  const text = [detail, title].find((words) => typeof words === "string" && words !== "");
  const plain = answer.status === 413 ? proxyLimit : `the node answered ${answer.status}`;
  const words = typeof text === "string" ? inProgram(text) : plain;
  if (!isErrorCode(code)) return new BalsaError(codesOfProxies[answer.status] ?? "INTERNAL", words);
  return outcome === "unknown" ? new BalsaError(code, words, "unknown") : new BalsaError(code, words);
}

/** A proxy in front of the nodes refuses requests without a code, and hands them on to nobody then. */
const codesOfProxies: Readonly<Record<number, ErrorCode>> = {
  401: "UNAUTHENTICATED",
  403: "FORBIDDEN",
  413: "VALUE_TOO_LARGE",
};
const proxyLimit = "a proxy responded 413: the request is larger than its limit";

/**
 * The error for a 502, 503 or 504 of a proxy that got no response from its node; undefined for any other response. The
 * outcome is unknown: proxies send each of these also after they have forwarded the request.
 */
export function gatewayFailureOf({ status, body }: Answer, endpoint: URL): BalsaError | undefined {
  if (status < 502 || status > 504) return undefined;
  const problem = parseJson(body);
  // The errors of a node have an outcome, also those whose code this client does not know.
  if (isObject(problem) && (isErrorCode(problem["code"]) || "outcome" in problem)) return undefined;
  const detail = `${baseOf(endpoint)}: a proxy responded ${status} in place of the node`;
  return new BalsaError(status === 504 ? "TIMEOUT" : "CONNECTION_LOST", detail);
}

/** Nodes speak of the parts of a request, which a program has never seen. */
function inProgram(words: string): string {
  return words
    .replace(/\bthe (?:body|query)\b/g, "what was given")
    .replace("this Idempotency-Key", "this idempotencyKey");
}

/** What a success says; throws the BalsaError of any other answer. */
export function successOf(answer: Answer): JsonObject {
  if (answer.status === 204) return {};
  if (answer.status === 200 || answer.status === 201) return jsonObjectOf(answer);
  throw errorOf(answer);
}

/** The revision in a header; throws a BalsaError `INTERNAL` when it is not there. */
export function revisionIn(answer: Pick<Answer, "status" | "headers">, header: string): number {
  const text = answer.headers.get(header)?.replaceAll('"', "");
  if (text !== undefined && /^\d{1,15}$/.test(text)) return Number(text);
  throw new BalsaError("INTERNAL", `the answer (status ${answer.status}) has no ${header}`);
}

export function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Undefined when the bytes are not JSON: the callers say so in their own words. */
export function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch {
    return undefined;
  }
}
