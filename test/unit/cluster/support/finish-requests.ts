/**
 * @module
 * A program that passes requests through each long-lived holder of requests, and prints the share of them that reaches
 * V8's old generation. It needs `--expose-gc`.
 */

import { getHeapSpaceStatistics } from "node:v8";
import type { IngressContext } from "../../../../src/actors/ingress/context.ts";
import { ConfirmedReads } from "../../../../src/actors/ingress/read-index.ts";
import { onAbort } from "../../../../src/base/async/abort.ts";
import { refreshBeforeReads } from "../../../../src/client/support/awaited-signal.ts";
import { Cancellation, type Transport } from "../../../../src/client/transport/transport.ts";
import { LocalPort } from "../../../../src/cluster/host/local-port.ts";
import { LocalTransport } from "../../../../src/cluster/host/local-transport.ts";
import type { Exchange, Recorders } from "../../../../src/server/http/exchange/exchange.ts";
import { LocalConnection } from "../../../../src/server/http/local/local-connection.ts";
import type { Router } from "../../../../src/server/http/router.ts";

/** Starts a request that refers to `ballast`, and returns a function that finishes it. Ids count from 1. */
type Start = (id: number, ballast: object) => () => void;

const holders: Record<string, () => Start> = {
  "a signal that calls share": () => {
    const { signal } = new AbortController();
    onAbort(signal, () => undefined);
    return (_, ballast) => onAbort(signal, () => ballast);
  },
  "the signals of attempts": () => (_, ballast) => {
    refreshBeforeReads(new AbortController().signal, () => ballast);
    return () => undefined;
  },
  "the transport and the port to the own node": () => {
    const port = new LocalPort(async () => ({ send: () => undefined }));
    const transport = new LocalTransport({ protocols: [] } as unknown as Transport, () => port);
    const request = { method: "GET", endpoint: new URL("http://a"), path: "/", headers: {}, background: true } as const;
    return (id, ballast) => {
      void transport.request({ ...request, cancellation: Object.assign(new Cancellation(), { ballast }) });
      return () => port.onMessage({ kind: "response", id, status: 200, headers: "", body: new Uint8Array(0) });
    };
  },
  "the node's connection to its program": () => {
    let next: object | undefined;
    const onRequest = (exchange: Exchange): unknown => Object.assign(exchange, { responded: true, ballast: next });
    const connection = new LocalConnection({ onRequest } as unknown as Router, {} as Recorders, () => undefined);
    const request = { kind: "request", method: "GET", path: "/", headers: {}, isStream: false } as const;
    return (id, ballast) => {
      next = ballast;
      connection.onMessage({ ...request, id, body: new Uint8Array(0) });
      return () => connection.onMessage({ kind: "cancel", id });
    };
  },
  "the rounds of reads": () => {
    const node = { leadership: { leaderId: "n1" }, readable: true, appliedIndex: 0 };
    const reads = new ConfirmedReads({ node, out: { toRaft: [] } } as unknown as IngressContext);
    return (readId, ballast) => {
      reads.barrier(() => ballast);
      reads.flush();
      return () => reads.onGranted({ kind: "readGranted", readId, readIndex: 0 });
    };
  },
};

const requests = 400;
const zeros = Array.from({ length: 4096 }, () => 0);
const elementBytes = 8;
const collect = (globalThis as unknown as { gc: (options?: { type: "minor" }) => void }).gc;
const oldBytes = (): number =>
  getHeapSpaceStatistics().find((space) => space.space_name === "old_space")?.space_used_size ?? Number.NaN;

async function promotedShareOf(start: Start): Promise<number> {
  // As after an idle time, the holder is in the old generation.
  collect();
  collect();
  const before = oldBytes();
  let finishPrevious = (): void => undefined;
  for (let id = 1; id <= requests; id++) {
    const finish = start(id, [...zeros]);
    finishPrevious();
    finishPrevious = finish;
    if (id % 20 > 0) continue;
    await new Promise(setImmediate);
    collect({ type: "minor" });
  }
  return (oldBytes() - before) / (requests * zeros.length * elementBytes);
}

const shares: Record<string, number> = {};
for (const [name, create] of Object.entries(holders)) shares[name] = await promotedShareOf(create());
process.stdout.write(JSON.stringify(shares));
