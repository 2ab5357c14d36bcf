/**
 * @module
 * The TLS credentials of a node's two ports. They are read from files or derived from the secret before startup, and
 * renewed while the node runs.
 */

import { hostname } from "node:os";
import { isLoopback, isUnspecified, parseAddress } from "../../base/address/address.ts";
import { lazyImport } from "../../base/async/lazy-import.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { loggerOf } from "../../base/logger.ts";
import { parseCertificateHost } from "../../base/tls/certificate-host.ts";
import { isTrustedBy } from "../../base/tls/chain.ts";
import { type Credentials, isForHost } from "../../base/tls/credentials.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import { certificatesIn } from "../../base/tls/node-callers.ts";
import { ownCertificateFault } from "../../base/tls/node-identity.ts";
import { ReloadingCa } from "../../base/tls/reloading-ca.ts";
import { ReloadingCredentials, type ValidateCredentials } from "../../base/tls/reloading-credentials.ts";
import { etcdListenOf } from "../options/addresses.ts";
import type { NodeOptions } from "../options/options.ts";
import { interfaceIps } from "./interfaces.ts";

const loadSecretCredentials = lazyImport(() => import("../../base/tls/secret-credentials.ts"));

type CredentialOptions = Pick<
  NodeOptions,
  | "id"
  | "http"
  | "advertiseHttp"
  | "etcd"
  | "advertiseEtcd"
  | "etcdClientCa"
  | "tokens"
  | "allowedHosts"
  | "secret"
  | "tls"
  | "peerTls"
  | "log"
>;

interface CredentialSource {
  readonly newest: Credentials;
  watch(onRenewed: (credentials: Credentials) => void, onFailed: (message: string) => void): void;
  close(): void;
}

export class NodeCredentials {
  readonly #options: CredentialOptions;
  /** With a secret, both ports have the same source. */
  readonly #byPort: ReadonlyMap<TlsPortName, CredentialSource>;
  readonly #etcdClientCa: ReloadingCa | undefined;
  /** The HTTP port's credentials with `etcdClientCa`. Cached, because agents compare credentials by identity. */
  readonly #combined = new WeakMap<Credentials, Credentials>();

  private constructor(
    options: CredentialOptions,
    byPort: ReadonlyMap<TlsPortName, CredentialSource>,
    etcdClientCa: ReloadingCa | undefined,
  ) {
    this.#etcdClientCa = etcdClientCa;
    this.#options = options;
    this.#byPort = byPort;
  }

  /** Throws a StartError that names the file and the cause. `admitsAnyNode` applies to `peerTls`. */
  static async read(
    options: CredentialOptions,
    { admitsAnyNode = false }: Pick<Credentials, "admitsAnyNode"> = {},
  ): Promise<NodeCredentials> {
    const { id, secret, tls, peerTls } = options;
    const byPort = new Map<TlsPortName, CredentialSource>();
    const log = loggerOf(options.log);
    const clientCa = options.etcdClientCa === undefined ? undefined : await ReloadingCa.read(options.etcdClientCa, log);
    const accessWarning = accessWarningOf(options);
    if (accessWarning !== undefined) log.warn(accessWarning);
    if (secret !== undefined) {
      const { SecretCredentials } = await loadSecretCredentials();
      const source = await SecretCredentials.issue(secret, { id, hosts: certificateHostsOf(options) });
      return new NodeCredentials(options, byPort.set("http", source).set("peer", source), clientCa);
    }
    for (const [port, files] of [["http", tls] as const, ["peer", peerTls] as const]) {
      if (files === undefined || files.mode === "off") continue;
      const validate: ValidateCredentials = (presented) =>
        port === "peer" ? peerFaultOf(id, { ...presented, admitsAnyNode }) : clientFaultOf(options, presented);
      const loaded = await ReloadingCredentials.read(
        files,
        log,
        validate,
        port === "peer" ? ["server", "client"] : ["server"],
      );
      const fault = port === "peer" ? ownCertificateFault(id, loaded.newest.cert, admitsAnyNode) : undefined;
      if (fault !== undefined) throw new StartError(fault);
      const warning = validate(loaded.newest);
      if (warning !== undefined) log.warn(warning);
      byPort.set(port, port === "peer" && admitsAnyNode ? admittingAnyNode(loaded) : loaded);
    }
    return new NodeCredentials(options, byPort, clientCa);
  }

  /** Returns the port's TLS mode and its latest credentials. */
  of(port: TlsPortName): PortTls {
    const source = this.#byPort.get(port);
    const { mode = "required" } = (port === "http" ? this.#options.tls : this.#options.peerTls) ?? {};
    return source === undefined || mode === "off"
      ? { mode: "off" }
      : { mode, credentials: this.#complete(port, source.newest) };
  }

  #complete(port: TlsPortName, credentials: Credentials): Credentials {
    const etcdClientCa = this.#etcdClientCa?.newest;
    if (port !== "http" || etcdClientCa === undefined) return credentials;
    const cached = this.#combined.get(credentials);
    if (cached?.etcdClientCa === etcdClientCa) return cached;
    const combined = { ...credentials, etcdClientCa };
    this.#combined.set(credentials, combined);
    return combined;
  }

  /** Calls `onRenewed` after each renewal, until `close`. */
  watch(onRenewed: (port: TlsPortName, credentials: Credentials) => void): void {
    const onFailed = loggerOf(this.#options.log).error;
    for (const source of new Set(this.#byPort.values())) {
      source.watch((credentials) => {
        for (const [port, other] of this.#byPort)
          if (other === source) onRenewed(port, this.#complete(port, credentials));
      }, onFailed);
    }
    this.#etcdClientCa?.watch(() => {
      const http = this.of("http");
      if (http.mode !== "off") onRenewed("http", http.credentials);
    });
  }

  close(): void {
    for (const source of this.#byPort.values()) source.close();
    this.#etcdClientCa?.close();
  }
}

/** For settings that look like etcd's access control by certificates, and leave the keys open. */
function accessWarningOf(options: CredentialOptions): string | undefined {
  const { secret, tokens, tls, etcdClientCa } = options;
  if (secret !== undefined || tokens === "required" || etcdListenOf(options) === undefined) return undefined;
  if (etcdClientCa !== undefined)
    return "only the port for etcd's clients requires a certificate: the HTTP port serves the same keys to every client, until --tokens required";
  if (tls?.ca === undefined || tls.mode === "off") return undefined;
  return "the port for etcd's clients serves every client: unlike etcd's --trusted-ca-file, --tls-ca requires no certificate. Use --etcd-client-ca (etcdClientCa)";
}

function admittingAnyNode(source: CredentialSource): CredentialSource {
  // One object for each renewal, because agents compare credentials by identity.
  let newest: Credentials = { ...source.newest, admitsAnyNode: true };
  return {
    get newest() {
      return newest;
    },
    watch(onRenewed, onFailed) {
      source.watch((credentials) => {
        newest = { ...credentials, admitsAnyNode: true };
        onRenewed(newest);
      }, onFailed);
    },
    close: () => source.close(),
  };
}

/** The hosts by which clients without the secret may reach this node. Skips those that no certificate can hold. */
function certificateHostsOf(options: CredentialOptions): readonly string[] {
  const { http, advertiseHttp = http, allowedHosts } = options;
  const etcd = [options.advertiseEtcd, etcdListenOf(options)].filter((text) => text !== undefined);
  const isWildcard = [http, ...etcd].some((text) => isUnspecified(parseAddress(text)?.host ?? ""));
  const addresses = isWildcard ? interfaceIps() : [];
  return [
    advertiseHttp,
    http,
    ...etcd,
    ...allowedHosts,
    ...addresses,
    hostname(),
    "localhost",
    "127.0.0.1",
    "::1",
  ].flatMap((text) => {
    try {
      return [parseCertificateHost(text).value];
    } catch {
      return [];
    }
  });
}

/** Returns why clients would reject the certificate at the advertised host, or undefined. */
function clientFaultOf(options: CredentialOptions, presented: Credentials): string | undefined {
  const host = hostForClients(options);
  if (host === undefined || isForHost(presented, host)) return undefined;
  return `clients are told to reach this node at ${host}, and its certificate for them does not name that`;
}

/** Undefined on loopback, where a certificate for other names is common. */
function hostForClients({ advertiseHttp, http }: CredentialOptions): string | undefined {
  const host = parseAddress(advertiseHttp ?? http)?.host;
  return host === undefined || isLoopback(host) || isUnspecified(host) ? undefined : host;
}

/** Why they would reject the credentials of node `id`; undefined if no problem is known. */
export function peerFaultOf(id: string, { cert, ca = "", admitsAnyNode }: Credentials): string | undefined {
  const fault = ownCertificateFault(id, cert, admitsAnyNode);
  if (fault !== undefined) return fault;
  const [leaf, ...others] = certificatesIn(cert);
  if (leaf === undefined || isTrustedBy(certificatesIn(ca), leaf, others)) return undefined;
  return (
    `the certificate that ${id} has for other nodes is from a CA that ${id} itself does not trust: nodes with the ` +
    "same --peer-tls-ca reject it"
  );
}
