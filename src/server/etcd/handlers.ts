/**
 * @module
 * The handlers of all areas of etcd's API.
 */

import { maintenanceHandlers } from "./cluster/maintenance.ts";
import { memberHandlers } from "./cluster/members.ts";
import { kvHandlers } from "./kv/handlers.ts";
import { leaseHandlers } from "./lease/handlers.ts";
import type { Handlers } from "./methods.ts";
import { watchHandlers } from "./watch/handlers.ts";

export const handlers: Handlers = {
  ...kvHandlers,
  ...watchHandlers,
  ...memberHandlers,
  ...maintenanceHandlers,
  ...leaseHandlers,
};
