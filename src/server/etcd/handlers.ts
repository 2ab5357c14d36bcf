/**
 * @module
 * The handlers of all areas of etcd's API.
 */

import { authHandlers } from "./auth/handlers.ts";
import { maintenanceHandlers } from "./cluster/maintenance.ts";
import { memberHandlers } from "./cluster/members.ts";
import { concurrencyHandlers } from "./concurrency/handlers.ts";
import { kvHandlers } from "./kv/handlers.ts";
import { leaseHandlers } from "./lease/handlers.ts";
import type { Handlers } from "./methods.ts";
import { snapshotHandlers } from "./snapshot.ts";
import { watchHandlers } from "./watch/handlers.ts";

export const handlers: Handlers = {
  ...kvHandlers,
  ...authHandlers,
  ...concurrencyHandlers,
  ...snapshotHandlers,
  ...watchHandlers,
  ...memberHandlers,
  ...maintenanceHandlers,
  ...leaseHandlers,
};
