/**
 * @module
 * The handlers of all areas of etcd's API.
 */

import { maintenanceHandlers } from "./cluster/maintenance.ts";
import { memberHandlers } from "./cluster/members.ts";
import { leaseHandlers } from "./lease/handlers.ts";
import type { Handlers } from "./methods.ts";
import { watchHandlers } from "./watch/handlers.ts";

export const handlers: Handlers = {
  ...watchHandlers,
  ...memberHandlers,
  ...maintenanceHandlers,
  ...leaseHandlers,
};
