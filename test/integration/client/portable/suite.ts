/**
 * @module
 * The client tests that every kind of cluster and client must pass.
 */

import { describeKeys } from "./keys.ts";
import { describeLeases } from "./leases.ts";
import { describeFollowing, describeQueues, describeTasks } from "./recipes.ts";
import type { Subject } from "./subject.ts";
import { describeValues } from "./values.ts";

export function describeClient(subject: Subject): void {
  describeKeys(subject);
  describeLeases(subject);
  describeValues(subject);
  describeFollowing(subject);
  describeTasks(subject);
  describeQueues(subject);
}
