/**
 * @module
 * Identifies a limiter without a name by its settings, since the order of limiters may differ between instances.
 */

import { createHash } from "node:crypto";

/** A function is named by its source text, which is alike in every instance. */
export function labelOf(setting: unknown): string {
  if (typeof setting === "number") return String(setting);
  return `f${createHash("sha256").update(String(setting)).digest("hex").slice(0, 8)}`;
}
