/**
 * @module
 * The proxy that `NODE_USE_ENV_PROXY` turns on. Node.js applies it only to its global agents. Buckets and cache origins
 * use it too, and calls to nodes never do.
 *
 * Relies on an internal: the global agent's `options.proxyEnv`. Tested in `test/unit/base/environment-proxy.test.ts`.
 */

import type { AgentOptions } from "node:http";
import https from "node:https";

export type ProxyEnv = AgentOptions["proxyEnv"];

/** The option `proxyEnv` for an agent. It is the global agent's, so the flag `--use-env-proxy` counts too. */
export function environmentProxy(): ProxyEnv {
  // A program may have replaced the agent with any object.
  return https.globalAgent.options?.proxyEnv;
}

/** Names the proxy for an error's message, without its credentials. Undefined if the protocol has none. */
export function proxyNoteOf(env: ProxyEnv, protocol: string): string | undefined {
  const name = protocol === "https:" ? "https_proxy" : "http_proxy";
  const url = env?.[name] || env?.[name.toUpperCase()] || "";
  // Node.js ignores other schemes.
  const proxy = /^https?:\/\//.test(url) ? URL.parse(url) : null;
  return proxy === null ? undefined : `through the proxy ${proxy.origin}, unless NO_PROXY names the host`;
}
