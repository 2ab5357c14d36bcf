/**
 * @module
 * Puts etcd's API together: the listener, the handlers, and what they share.
 */

import { etcdRequestBytes, etcdValueBytes, type IngressConfig } from "../actors/protocol/config.ts";
import type { Service } from "../server/service/service.ts";
import { authHandlers } from "./auth/handlers.ts";
import { maintenanceHandlers, memberHandlers, snapshotHandlers } from "./cluster/maintenance.ts";
import { concurrencyHandlers } from "./concurrency/handlers.ts";
import { createContext } from "./context.ts";
import { kvHandlers } from "./kv/handlers.ts";
import { leaseHandlers } from "./lease/handlers.ts";
import type { Handlers } from "./methods.ts";
import { scaledTransportLimits } from "./transport/limits.ts";
import { EtcdListener, type ListenerOptions } from "./transport/listener.ts";
import { watchHandlers } from "./watch/stream.ts";

// The handlers of all areas of etcd's API.

const handlers: Handlers = {
  ...kvHandlers,
  ...authHandlers,
  ...concurrencyHandlers,
  ...snapshotHandlers,
  ...watchHandlers,
  ...memberHandlers,
  ...maintenanceHandlers,
  ...leaseHandlers,
};

/** The space in a request for a key and the other fields, beside the largest value. */
const overheadBytes = 8 * 1024;

export function createEtcdListener(
  service: Service,
  options: ListenerOptions & { readonly opened: Promise<void> },
  { identity, keyBytesMax, valueBytesMax, memoryScale = 1 }: IngressConfig,
): EtcdListener {
  // The default is etcd's own limit. With another setting, every value that the HTTP port accepts fits here too.
  const requestBytesMax =
    valueBytesMax === etcdValueBytes ? etcdRequestBytes : Math.max(etcdRequestBytes, valueBytesMax + overheadBytes);
  const context = createContext(service, identity, { keyBytesMax, requestBytesMax });
  context.opening = options.opened.then(() => {
    context.opening = undefined;
  });
  return new EtcdListener(context, handlers, options, scaledTransportLimits(memoryScale));
}
