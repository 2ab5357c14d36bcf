/**
 * @module
 * Who answers requests: one for each subject. `routes.ts` says which request goes to whom.
 */

import { MomentReads } from "../service/reads.ts";
import { Backups } from "./admin/backups.ts";
import { MemberRequests } from "./admin/members.ts";
import { NodeRequests } from "./admin/status.ts";
import { Tokens } from "./admin/tokens.ts";
import { GroupWrites } from "./cache/group-writes.ts";
import { CacheRequests } from "./cache/requests.ts";
import type { PendingRequests } from "./exchange/pending-requests.ts";
import { KeyLists } from "./keys/key-lists.ts";
import { KeyReads } from "./keys/key-reads.ts";
import { createPageBudget } from "./keys/page.ts";
import { Leases } from "./leases/leases.ts";
import { Watches } from "./watch/watches.ts";
import { KeyWrites } from "./writes/key-writes.ts";
import { WriteSessions } from "./writes/sessions.ts";
import { Transactions } from "./writes/transactions.ts";

export interface Subjects {
  readonly keyReads: KeyReads;
  readonly keyWrites: KeyWrites;
  readonly keyLists: KeyLists;
  readonly transactions: Transactions;
  readonly leases: Leases;
  readonly writeSessions: WriteSessions;
  readonly watches: Watches;
  readonly members: MemberRequests;
  readonly node: NodeRequests;
  readonly backups: Backups;
  readonly tokens: Tokens;
  readonly caches: CacheRequests;
  readonly groupWrites: GroupWrites;
}

export function createSubjects(requests: PendingRequests): Subjects {
  const moments = new MomentReads(requests);
  const pages = createPageBudget();
  const caches = new CacheRequests(requests);
  return {
    keyReads: new KeyReads(requests, moments),
    keyWrites: new KeyWrites(requests),
    keyLists: new KeyLists(requests, moments, pages),
    transactions: new Transactions(requests, moments),
    leases: new Leases(requests, moments, pages),
    writeSessions: new WriteSessions(requests),
    watches: new Watches(requests),
    members: new MemberRequests(requests),
    node: new NodeRequests(requests),
    backups: new Backups(requests, moments),
    tokens: new Tokens(requests),
    caches,
    groupWrites: new GroupWrites(requests, caches.groups),
  };
}
