/**
 * @module
 * Why a node has ended.
 */

import { ActorEndedError } from "../../actors/runtime/threads.ts";

/** What its operator has to change before it can run, when that showed only after it had started; else undefined. */
export function refusalIn(cause: unknown): string | undefined {
  if (!(cause instanceof ActorEndedError)) return undefined;
  const { name, message } = cause.failure;
  return name === "StartError" || name === "DivergedError" ? message : undefined;
}
