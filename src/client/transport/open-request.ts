/**
 * @module
 * Starts a request of node:http, and limits the wait for its connection.
 */

import { type Agent, type ClientRequest, request as startRequest } from "node:http";
import type { LookupFunction } from "node:net";
import { type ClockTimer, systemClock } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { patienceMsMax, patienceMsMin } from "../../base/dns/lookup-queue.ts";
import { RequestLookup } from "../../base/dns/request-lookup.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { guardRequest } from "../../base/http/guard-request.ts";
import { pathPrefixOf, portOf } from "./endpoints.ts";
import type { TransportRequest } from "./transport.ts";

/**
 * The connect timeout: a machine that is down does not refuse a connection, it never responds. It starts after the
 * lookup, like that of Raft's links. If a name has no last address, a client with several endpoints also tries the next
 * one after this time, while the lookup continues (`limitsLookup`).
 */
const connectMsMax = 1_000;
/** The share of an attempt that may pass in waiting for DNS. The rest is for reaching the last address. */
const lookupShare = 0.8;

/**
 * When a request last gave up on an endpoint's first lookup. Its call returns there after the other endpoints, and has no
 * time left to wait for a second one.
 */
const gaveUpAtMs = new WeakMap<URL, number>();
const returnMsMax = 5_000;

/** Calls `onConnected` once the request can reach the node. The caller handles its errors, and ends it. */
export function openRequest(options: TransportRequest, agent: Agent, onConnected: () => void): ClientRequest {
  const isUrgent = options.isKeepAlive === true;
  const patienceMs = isUrgent || hasJustGivenUp(options.endpoint) ? patienceMsMin : patienceMsOf(options);
  // Unless the call is in the background, its timer keeps the process alive.
  const name = new RequestLookup(agent, { patienceMs, isUrgent, background: true });
  const request = name.attach(start(options, agent, name.lookup));
  request.on("socket", (socket) => {
    if (options.background) socket.unref();
    // With TLS, no part of the request is sent before the node's certificate is verified.
    if (socket.connecting)
      socket.once(options.endpoint.protocol === "https:" ? "secureConnect" : "connect", onConnected);
    // A socket that failed immediately, for example without a network, was never connected.
    else if (!socket.destroyed) onConnected();
  });
  if (!request.reusedSocket) watchConnecting(request, options, name);
  return request;
}

function patienceMsOf({ attemptMs = Number.POSITIVE_INFINITY }: TransportRequest): number {
  return Math.min(patienceMsMax, Math.ceil(attemptMs * lookupShare));
}

function hasJustGivenUp(endpoint: URL): boolean {
  const atMs = gaveUpAtMs.get(endpoint);
  return atMs !== undefined && systemClock.monotonic() - atMs < returnMsMax;
}

function watchConnecting(request: ClientRequest, options: TransportRequest, name: RequestLookup): void {
  let connecting = limitConnecting(request, options);
  request.once("error", (error) => {
    if (name.pending === undefined) return;
    error.message += ", while waiting for DNS";
    if (!name.pending.hasLast) gaveUpAtMs.set(options.endpoint, systemClock.monotonic());
  });
  request.on("close", () => connecting.cancel());
  request.on("socket", (socket) => {
    if (socket.destroyed) return;
    if (!socket.connecting) return connecting.cancel();
    if (name.pending !== undefined) {
      // A last address limits the wait already, and the next endpoint's lookup would be no faster.
      if (options.limitsLookup !== true || name.pending.hasLast) connecting.cancel();
      socket.once("lookup", () => {
        connecting.cancel();
        if (!socket.destroyed) connecting = limitConnecting(request, options);
      });
    }
    // The machine is up, so the connect timeout ends: a handshake takes several round trips, and the node may be busy.
    socket.once("connect", () => connecting.cancel());
  });
}

function limitConnecting(request: ClientRequest, { background }: TransportRequest): ClockTimer {
  const timer = setResponseTimer(systemClock, connectMsMax, () => {
    request.destroy(new Error(`no connection within ${connectMsMax} ms`));
  });
  return background ? timer.unref() : timer;
}

function start(
  { endpoint, method, path, headers, body }: TransportRequest,
  agent: Agent,
  lookup: LookupFunction,
): ClientRequest {
  const options = {
    agent,
    lookup,
    protocol: endpoint.protocol,
    host: bareHostname(endpoint),
    port: portOf(endpoint),
    path: `${pathPrefixOf(endpoint)}${path}`,
    method,
    headers: { ...headers, ...(body !== undefined && { "content-length": String(body.byteLength) }) },
  };
  try {
    return guardRequest(startRequest(options));
  } catch (cause) {
    throw new BalsaError("BAD_REQUEST", `the request cannot be sent: ${String(cause)}`);
  }
}

export function bareHostname({ hostname }: URL): string {
  return hostname.startsWith("[") ? hostname.slice(1, -1) : hostname;
}
