/**
 * @module
 * The Watch service.
 */

import type { Service } from "../../service/service.ts";
import type { Handlers } from "../methods.ts";
import { LargeRevisions } from "./large-revisions.ts";
import { WatchStream } from "./stream.ts";

const largeRevisionsByNode = new WeakMap<Service, LargeRevisions>();

export const watchHandlers: Handlers = {
  /** The end of the client's requests does not end its watches. */
  Watch(context, { request: rpc }) {
    const largeRevisions = largeRevisionsByNode.get(context.service) ?? new LargeRevisions();
    largeRevisionsByNode.set(context.service, largeRevisions);
    const stream = new WatchStream(context, rpc, largeRevisions);
    rpc.onMessage = (request) => stream.onMessage(request);
    rpc.onClosed = () => stream.close();
  },
};
