/**
 * @module
 * A node's listen addresses and advertised addresses.
 */

import type { Addresses } from "../../actors/protocol/config.ts";
import type { ListenerName } from "../../actors/runtime/context.ts";
import { type Address, formatAddress, isLoopback, isUnspecified, parseAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import type { TlsMode } from "../../base/tls/mode.ts";
import { localAddressOf } from "./local-address.ts";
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
    ...etcdAddressesOf(options, http),
  };
}

/** The port for etcd's clients is secured by a client CA, or by the TLS and tokens of the HTTP port. */
function etcdAddressesOf(options: NodeOptions, http: Address): Pick<Addresses, "etcdListen" | "etcdAdvertise"> {
  const text = etcdListenOf(options);
  if (text === undefined) {
    if (options.advertiseEtcd !== undefined) throw new StartError("advertiseEtcd can only be used with etcd");
    return {};
  }
  const isSecured = options.etcdClientCa !== undefined || securedPorts(options).http;
  const etcd = listenAddress("etcd", text, options.insecure || isSecured);
  // If both ports listen on every address, they are reachable at the same host.
  const shared =
    isUnspecified(etcd.host) && isUnspecified(http.host) ? parseAddress(options.advertiseHttp ?? "") : null;
  const reachable = { host: shared?.host ?? etcd.host, port: etcd.port };
  return {
    etcdListen: formatAddress(etcd),
    etcdAdvertise: advertisedAddress("advertiseEtcd", options.advertiseEtcd, reachable),
  };
}

/** The listen address that the option `etcd` stands for; undefined if it opens no port. */
export function etcdListenOf({ etcd = false }: Pick<NodeOptions, "etcd">): string | undefined {
  if (typeof etcd === "string") return etcd;
  return etcd ? "127.0.0.1:0" : undefined;
}

/** The address `offset` ports after `first`. Port 0 stays 0. */
export function followingAddress(first: string, offset: number): string {
  const address = parseAddress(first);
  return address === null || address.port === 0 ? first : formatAddress({ ...address, port: address.port + offset });
}

/** Returns which ports require both TLS and authentication. */
export function securedPorts(
  security: Pick<NodeOptions, "secret" | "tls" | "peerTls" | "tokens">,
): Readonly<Record<"http" | "raft", boolean>> {
  const { secret, tls, peerTls, tokens } = security;
  if (secret !== undefined) return { http: true, raft: true };
  const isRequired = (options: { readonly mode?: TlsMode } | undefined): boolean =>
    options !== undefined && (options.mode ?? "required") === "required";
  return { http: isRequired(tls) && tokens === "required", raft: isRequired(peerTls) };
}

/** Replaces port 0 by the port that the listener was assigned. */
export function withPorts(addresses: Addresses, ports: ReadonlyMap<ListenerName, number>): Addresses {
  const withPort = (text: string, listener: ListenerName): string => {
    const address = parseAddress(text);
    return address?.port === 0 ? formatAddress({ ...address, port: ports.get(listener) ?? 0 }) : text;
  };
  return {
    httpListen: withPort(addresses.httpListen, "ingress"),
    raftListen: withPort(addresses.raftListen, "raft"),
    httpAdvertise: withPort(addresses.httpAdvertise, "ingress"),
    raftAdvertise: withPort(addresses.raftAdvertise, "raft"),
    ...(addresses.etcdListen !== undefined && { etcdListen: withPort(addresses.etcdListen, "etcd") }),
    ...(addresses.etcdAdvertise !== undefined && { etcdAdvertise: withPort(addresses.etcdAdvertise, "etcd") }),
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
function listenAddress(option: "http" | "raft" | "etcd", text: string, allowsNonLoopback: boolean): Address {
  const address = parseAddress(text);
  if (address === null) throw new StartError(`${option} is "${text}", and has to be host:port, as "127.0.0.1:8091"`);
  if (!isLoopback(address.host) && !allowsNonLoopback) {
    const needed = option === "raft" ? "peerTls" : 'tls and tokens: "required"';
    throw new StartError(
      `${option} is "${text}", which is not a loopback address, and needs ${needed}, or a secret; ` +
        "listen on 127.0.0.1, or set insecure: true if everyone who can reach the node may read and change everything",
    );
  }
  return address;
}
