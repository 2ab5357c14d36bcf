/**
 * @module
 * Bugs that would let a token do, or appear to have done, what it has no permission for.
 */

import type { PlantedBug } from "./planted-bugs.ts";

export const plantedTokens: readonly PlantedBug[] = [
  {
    name: "a token that is created again under the same name revives the old one",
    file: "kv/machine/authorize",
    text: "return item?.index === index ?",
    replacement: "return item !== undefined ?",
  },
  {
    name: "tokens that a snapshot lacks stay valid",
    file: "actors/store/state",
    text: "isComplete: true",
    replacement: "isComplete: false",
  },
  {
    name: "a token ends a lease with the keys of others",
    file: "kv/machine/authorize",
    text: "if (yield* batch.leases.holdsKeyIn(leaseId, unwritable))",
    replacement: 'if ((yield* batch.leases.holdsKeyIn(leaseId, unwritable)) && operation.kind === "put")',
  },
  {
    name: "a lease takes keys outside its owner's prefixes",
    file: "kv/machine/authorize",
    text: "return ownsKey(lease.owner, key);",
    replacement: "return true;",
  },
];
