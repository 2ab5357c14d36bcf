/**
 * @module
 * The handlers of all areas of etcd's API.
 */

import type { Handlers } from "./methods.ts";
import { watchHandlers } from "./watch/handlers.ts";

export const handlers: Handlers = {
  ...watchHandlers,
};
