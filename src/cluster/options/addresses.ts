/**
 * @module
 * A node's listen addresses and advertised addresses.
 */

import type { Addresses } from "../../actors/protocol/config.ts";
import type { ActorName } from "../../actors/runtime/context.ts";
import {
  type Address,
  formatAddress,
  isLoopback,
  isUnspecified,
  localAddressOf,
  parseAddress,
} from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { TlsMode } from "../../base/tls/mode.ts";
import type { NodeOptions } from "./options.ts";

/**
 * Throws a StartError if an advertised address is unreachable for others, or an unsecured port listens outside
 * loopback.
 */
export function addressesOf(options: NodeOptions): Addresses {
  const isSecured = securedPorts(options);
  const http = listenAddress("http", options.http, options.insecure || isSecured.http);
  const raft = listenAddress("raft", options.raft, options.insecure || isSecured.raft);
  return {
    httpListen: formatAddress(http),
    raftListen: formatAddress(raft),
    httpAdvertise: advertisedAddress("advertiseHttp", options.advertiseHttp, http),
    raftAdvertise: advertisedAddress("advertiseRaft", options.advertiseRaft, raft),
  };
}

/** Returns which ports require both TLS and authentication. */
export function securedPorts({
  secret,
  tls,
  peerTls,
  tokens,
}: Pick<NodeOptions, "secret" | "tls" | "peerTls" | "tokens">): {
  readonly http: boolean;
  readonly raft: boolean;
} {
  if (secret !== undefined) return { http: true, raft: true };
  const isRequired = (options: { readonly mode?: TlsMode } | undefined): boolean =>
    options !== undefined && (options.mode ?? "required") === "required";
  return { http: isRequired(tls) && tokens === "required", raft: isRequired(peerTls) };
}

/** Replaces port 0 by the port that the actor's listener was assigned. */
export function withPorts(addresses: Addresses, ports: ReadonlyMap<ActorName, number>): Addresses {
  const withPort = (text: string, actor: ActorName): string => {
    const address = parseAddress(text);
    return address?.port === 0 ? formatAddress({ ...address, port: ports.get(actor) ?? 0 }) : text;
  };
  return {
    httpListen: withPort(addresses.httpListen, "ingress"),
    raftListen: withPort(addresses.raftListen, "raft"),
    httpAdvertise: withPort(addresses.httpAdvertise, "ingress"),
    raftAdvertise: withPort(addresses.raftAdvertise, "raft"),
  };
}

/** Returns the address to advertise. Port 0 is replaced later by `withPorts`. */
function advertisedAddress(option: string, text: string | undefined, listenAt: Address): string {
  const advertised = text ?? formatAddress(listenAt);
  const address = parseAddress(advertised);
  if (address !== null && !isUnspecified(address.host)) return advertised;
  throw new StartError(`others cannot reach this node at ${advertised}: tell them where with ${option}: "host:port"`);
}

/** The URL at which this machine reaches a listener. A port in mode `both` is reached without TLS, as in mode `off`. */
export function localUrl(listenAt: string, mode: TlsMode): string {
  return `${mode === "required" ? "https" : "http"}://${localAddress(listenAt)}`;
}

/** The `host:port` at which this machine reaches a listener. */
export function localAddress(listenAt: string): string {
  const address = parseAddress(listenAt);
  return address === null ? listenAt : formatAddress(localAddressOf(address));
}

/** `allowsNonLoopback` permits an address outside loopback. */
function listenAddress(option: "http" | "raft", text: string, allowsNonLoopback: boolean): Address {
  const address = parseAddress(text);
  if (address === null) throw new StartError(`${option} is "${text}", and has to be host:port, as "127.0.0.1:8091"`);
  if (!isLoopback(address.host) && !allowsNonLoopback) {
    const needed = option === "http" ? 'tls and tokens: "required"' : "peerTls";
    throw new StartError(
      `${option} is "${text}", which is not a loopback address, and needs ${needed}, or a secret; ` +
        "listen on 127.0.0.1, or set insecure: true if everyone who can reach the node may read and change everything",
    );
  }
  return address;
}
