/**
 * @module
 * The proxy that `NODE_USE_ENV_PROXY` or `http.setGlobalProxyFromEnv` turns on. Node.js applies it only to its global
 * agents. Buckets and cache origins use it too, and calls to nodes never do.
 *
 * Relies on an internal: the global agents' `options.proxyEnv`. Tested in `test/unit/base/environment-proxy.test.ts`.
 */

import http, { type AgentOptions } from "node:http";
import https from "node:https";
import { workerData } from "node:worker_threads";

export type ProxyEnv = AgentOptions["proxyEnv"];

/** Part of the `workerData` of Balsa's threads, which do not inherit a proxy that was set in code. */
export interface InheritedProxy {
  readonly balsaProxyEnv: ProxyEnv;
}

const variables = ["http_proxy", "https_proxy", "no_proxy"].flatMap((name) => [name, name.toUpperCase()]);

/** The option `proxyEnv` for an agent. It is a global agent's, so the flag `--use-env-proxy` counts too. */
export function environmentProxy(): ProxyEnv {
  const inherited = (workerData as Partial<InheritedProxy> | null | undefined)?.balsaProxyEnv;
  // `setGlobalProxyFromEnv` replaces only the agent of a protocol that has a proxy.
  return inherited ?? proxyOf(https.globalAgent) ?? proxyOf(http.globalAgent);
}

/** For a thread that starts now. */
export function inheritedProxy(): InheritedProxy {
  const env = environmentProxy();
  return { balsaProxyEnv: env && Object.fromEntries(variables.map((name) => [name, env[name]])) };
}

/** A program may have replaced the agent with any object. */
function proxyOf(agent: object): ProxyEnv {
  return (agent as { readonly options?: AgentOptions }).options?.proxyEnv;
}

/** Names the proxy for an error's message, without its credentials. Undefined if the protocol has none. */
export function proxyNoteOf(env: ProxyEnv, protocol: string): string | undefined {
  const name = protocol === "https:" ? "https_proxy" : "http_proxy";
  const url = env?.[name] || env?.[name.toUpperCase()] || "";
  // Node.js ignores other schemes.
  const proxy = /^https?:\/\//.test(url) ? URL.parse(url) : null;
  return proxy === null ? undefined : `through the proxy ${proxy.origin}, unless NO_PROXY names the host`;
}
