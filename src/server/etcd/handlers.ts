/**
 * @module
 * The handlers of all areas of etcd's API.
 */

import type { Handlers } from "./methods.ts";

export const handlers: Handlers = {};
