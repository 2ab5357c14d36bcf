/**
 * @module
 * The client tests that every kind of cluster and client must pass.
 */

import { describeKeys } from "./keys.ts";
import { describeLeases } from "./leases.ts";
import type { Subject } from "./subject.ts";

export function describeClient(subject: Subject): void {
  describeKeys(subject);
  describeLeases(subject);
}
