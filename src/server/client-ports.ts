/**
 * @module
 * A node's ports for clients: HTTP, and optionally etcd's API. They share their TLS credentials.
 */

import type { ReadinessCheck } from "../actors/ingress/request.ts";
import type { IngressConfig } from "../actors/protocol/config.ts";
import type { Supervisor } from "../actors/runtime/context.ts";
import { type Address, formatAddress, parseAddress } from "../base/address/address.ts";
import { StartError } from "../base/errors/balsa-error.ts";
import type { Credentials } from "../base/tls/credentials.ts";
import { etcdTlsOf } from "../base/tls/mode.ts";
import { ClientUrlPublisher } from "./client-url.ts";
import { hostOf, httpOptionsOf } from "./from-config.ts";
import type { HttpOptions } from "./http/exchange/options.ts";
import { HttpServer } from "./http/server.ts";
import type { Backend } from "./service/backend.ts";
import type { Service } from "./service/service.ts";
import { CallMeter } from "./status/call-meter.ts";
import type { Family } from "./status/family.ts";

type Listener = Pick<
  HttpServer,
  "connections" | "listen" | "stop" | "cutConnections" | "setCredentials" | "setPeerCas"
>;

/** `opened` resolves once an empty store has had its chance to move to revision 1. */
export type CreateListener = (
  service: Service,
  options: HttpOptions & { readonly opened: Promise<void>; readonly meter: CallMeter },
  config: IngressConfig,
) => Listener;

export class ClientPorts {
  readonly http: HttpServer;
  readonly #etcd: Listener | undefined;
  readonly #etcdMeter = new CallMeter();
  readonly #backend: Backend;
  readonly #config: IngressConfig;
  /** Created once the ports are known. */
  #publisher: ClientUrlPublisher | undefined;
  readonly #opened = Promise.withResolvers<void>();

  constructor(backend: Backend, service: Service, config: IngressConfig, createEtcd: CreateListener | undefined) {
    const options = httpOptionsOf(config);
    const allowedHosts = [
      ...options.allowedHosts,
      hostOf(config.addresses.etcdAdvertise ?? config.addresses.httpAdvertise),
    ];
    const opened = this.#opened.promise;
    this.#backend = backend;
    this.#config = config;
    this.http = new HttpServer(service, options);
    const tls = etcdTlsOf(options.tls);
    this.#etcd = createEtcd?.(service, { ...options, tls, allowedHosts, opened, meter: this.#etcdMeter }, config);
  }

  get connections(): number {
    return this.http.connections + (this.#etcd?.connections ?? 0);
  }

  get etcdMetrics(): readonly Family[] {
    return this.#etcd === undefined ? [] : this.#etcdMeter.families;
  }

  /** Rejects with a StartError, and then no port is open. */
  async listen(supervisor: Pick<Supervisor, "listening">): Promise<void> {
    const { addresses, identity, httpTls } = this.#config;
    const { httpListen, etcdListen = "", etcdAdvertise = "" } = addresses;
    let url: string | null = null;
    try {
      supervisor.listening(await listenAt(this.http, httpListen));
      if (this.#etcd !== undefined) {
        const port = await listenAt(this.#etcd, etcdListen);
        supervisor.listening(port, "etcd");
        const advertised = addressOf(etcdAdvertise);
        const address = formatAddress(advertised.port === 0 ? { ...advertised, port } : advertised);
        url = `${etcdTlsOf(httpTls).mode === "required" ? "https" : "http"}://${address}`;
      }
    } catch (cause) {
      await this.stop(0);
      throw cause;
    }
    this.#publisher = new ClientUrlPublisher(this.#backend, identity.nodeId, url);
    void this.#publisher.settled.then(this.#opened.resolve);
  }

  readiness(): readonly ReadinessCheck[] {
    if (this.#publisher !== undefined) return this.#publisher.readiness();
    return this.#etcd === undefined ? [] : [{ name: "etcd", ok: false, detail: "the port is not open yet" }];
  }

  setCredentials(credentials: Credentials): void {
    this.http.setCredentials(credentials);
    this.#etcd?.setCredentials(credentials);
  }

  setPeerCas(caCertificates: string): void {
    this.http.setPeerCas(caCertificates);
    this.#etcd?.setPeerCas(caCertificates);
  }

  cutConnections(): void {
    this.http.cutConnections();
    this.#etcd?.cutConnections();
  }

  async stop(graceMs: number): Promise<void> {
    this.#publisher?.stop();
    await Promise.all([this.http.stop(graceMs), this.#etcd?.stop(graceMs)]);
  }
}

function listenAt(listener: Listener, text: string): Promise<number> {
  const { host, port } = addressOf(text);
  return listener.listen(host, port);
}

function addressOf(text: string): Address {
  const address = parseAddress(text);
  if (address === null) throw new StartError(`${text} is not host:port`);
  return address;
}
