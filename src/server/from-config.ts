/**
 * @module
 * Derives the limits and options of the actor's components from the node's configuration.
 */

import { type IngressLimits, ingressDefaults } from "../actors/ingress/context.ts";
import type { IngressConfig } from "../actors/protocol/config.ts";
import { isLoopback, parseAddress } from "../base/address/address.ts";
import { caFingerprintOf } from "../base/tls/fingerprint.ts";
import { hasSecret, type PortTls } from "../base/tls/mode.ts";
import { certificatesIn } from "../base/tls/node-callers.ts";
import { type HttpOptions, httpDefaults } from "./http/exchange/options.ts";
import { commandMemoryMaxOf } from "./service/memory-gate.ts";
import { type ServiceOptions, serviceDefaults } from "./service/options.ts";

export function limitsOf(config: IngressConfig): IngressLimits {
  return {
    ...ingressDefaults,
    pendingBytesMax: Math.max(ingressDefaults.pendingBytesMax, bodiesBytesMin(config)),
    nodeId: config.identity.nodeId,
    origin: config.origin,
    pendingRequestsMax: config.pendingRequestsMax,
    proposalsInFlightMax: config.proposalsInFlightMax,
    leaseReads: config.leaseReads,
    peersAwaited: config.peersAwaited,
  };
}

export function serviceOptionsOf(config: IngressConfig): ServiceOptions {
  const { clusterId, nodeId } = config.identity;
  const { httpListen, etcdListen = httpListen } = config.addresses;
  const isExposed = [httpListen, etcdListen].some((text) => !isLoopback(parseAddress(text)?.host ?? "localhost"));
  const [signer] = hasSecret(config.peerTls) ? certificatesIn(caCertificatesOf(config.peerTls)) : [];
  const caFingerprint = signer && caFingerprintOf(signer.publicKey);
  const watchesBytesMax = scaled(serviceDefaults.watchesBytesMax, config);
  const bounds = { watchesBytesMax, commandMemoryMax: commandMemoryMaxOf(config.memoryScale) };
  return { ...serviceDefaults, ...bounds, ...config, clusterId, nodeId, caFingerprint, isExposed };
}

export function httpOptionsOf(config: IngressConfig): HttpOptions {
  return {
    ...httpDefaults,
    ...config,
    bodiesBytesMax: Math.max(httpDefaults.bodiesBytesMax, bodiesBytesMin(config)),
    pagesBytesMax: scaled(httpDefaults.pagesBytesMax, config),
    tls: config.httpTls,
    peerCas: caCertificatesOf(config.peerTls),
    allowedHosts: [...config.allowedHosts, hostOf(config.addresses.httpAdvertise)],
  };
}

/** Reduces a bound to what the container's memory allows. */
function scaled(bytes: number, { memoryScale = 1 }: IngressConfig): number {
  return Math.floor(bytes * memoryScale);
}

/** Capacity for more than one body of the maximum size, so that one slow sender cannot block such bodies. */
function bodiesBytesMin({ bodyBytesMax }: IngressConfig): number {
  return 2 * bodyBytesMax;
}

/** The CA certificates as PEM; empty without TLS. */
export function caCertificatesOf(tls: PortTls): string {
  return tls.mode === "off" ? "" : (tls.credentials.ca ?? "");
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(":"));
}
