/**
 * @module
 * Sends the requests of a history over etcd's gRPC protocol.
 */

import type { Etcd3 } from "etcd3";
import { messageOf } from "../../../src/base/errors/caught.ts";
import type { Completion, KeyProtocol, KeyRequest } from "../faults/history-clients.ts";

const callTimeoutMs = 1_500;

/** The errors that etcd's clients take for "not applied". The checker finds such a write if it took effect. */
const notApplied = /No connection established|etcdserver: no leader|etcdserver: too many requests/;
/** The gRPC codes that a fault may cause: cancelled, deadline exceeded, internal (a reset stream), unavailable. */
const unknownOutcome = /^(?:1|4|13|14) /;

/** `connections` has one entry per URL. They must not retry. */
export function grpcKeys(connections: ReadonlyMap<string, Etcd3>): KeyProtocol {
  return {
    async send(url, request) {
      const connection = connections.get(url);
      if (connection === undefined) throw new RangeError(`there is no connection to ${url}`);
      try {
        return await send(connection, request);
      } catch (cause) {
        if (notApplied.test(messageOf(cause))) return { outcome: "failed" };
        if (unknownOutcome.test(messageOf(cause))) return { outcome: "unknown" };
        throw cause;
      }
    },
  };
}

async function send({ kv }: Etcd3, request: KeyRequest): Promise<Completion> {
  const [key, value] = [Buffer.from(request.key), Buffer.from(request.value ?? "")];
  const options = { deadline: Date.now() + callTimeoutMs };
  switch (request.do) {
    case "get": {
      const { header, kvs } = await kv.range({ key }, options);
      const [found] = kvs;
      const read = found ? { value: String(found.value), modRevision: Number(found.mod_revision) } : { value: null };
      return { outcome: "ok", revision: Number(header.revision), ...read };
    }
    case "put": {
      const revision = Number((await kv.put({ key, value }, options)).header.revision);
      return { outcome: "ok", revision, modRevision: revision };
    }
    case "delete": {
      const { header, deleted } = await kv.deleteRange({ key }, options);
      return { outcome: "ok", revision: Number(header.revision), answer: deleted === "1" };
    }
    case "compareAndSet": {
      const compare = [{ key, target: "Mod", result: "Equal", mod_revision: request.expectedRevision ?? 0 } as const];
      const { header, succeeded } = await kv.txn({ compare, success: [{ request_put: { key, value } }] }, options);
      const revision = Number(header.revision);
      return { outcome: "ok", revision, answer: succeeded, ...(succeeded && { modRevision: revision }) };
    }
  }
}
