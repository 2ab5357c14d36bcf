/**
 * @module
 * The network of a situation. This process's namespace is its router, firewall and DNS server, and has no way out.
 */

import { randomBytes } from "node:crypto";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import type { AutoOptions } from "../../../src/auto/options.ts";
import { App, type AppSettings } from "./driven-app.ts";
import { Host, setParameter, shell } from "./host.ts";
import { waitFor } from "./measure.ts";
import { type Names, nameServerIp, serveNames, silentNameServerIp } from "./name-server.ts";

export type InstanceOptions = Partial<AutoOptions>;
export type Three<T> = readonly [T, T, T];

const serviceIp = "10.77.0.100";

function nft(...commands: readonly string[]): void {
  shell(`nft '${commands.join("; ")}'`);
}

export class Router {
  readonly secret: string = `balsa-secret-${randomBytes(32).toString("hex")}`;
  readonly names: Names = new Map();
  readonly #directory: string;
  readonly #apps: App[] = [];
  #hosts = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async open(): Promise<void> {
    if (Object.keys(networkInterfaces()).length > 0) throw new Error("the router needs a new network namespace");
    shell("ip link set lo up", setParameter("ipv4/ip_forward", 1));
    for (const ip of [nameServerIp, silentNameServerIp]) shell(`ip address add ${ip} dev lo`);
    nft("add table inet net", "add chain inet net cuts { type filter hook forward priority 0; }");
    await serveNames(this.names);
  }

  /** A process on a new host, which DNS lists under the host's name. */
  async app({ delayMs = 0, ...settings }: AppSettings & { readonly delayMs?: number } = {}): Promise<App> {
    const host = await Host.create(++this.#hosts, this.#directory, delayMs);
    this.names.set(host.name, [host.ip]);
    const app = new App(host, this.#directory, settings);
    this.#apps.push(app);
    return app;
  }

  threeApps(settings?: Parameters<Router["app"]>[0]): Promise<Three<App>> {
    return Promise.all([this.app(settings), this.app(settings), this.app(settings)]);
  }

  /** Calls `auto` in the app. Its peers are the addresses of the name `shop`. `etcd: true` listens at the host's address. */
  startInstance(app: App, options: InstanceOptions = {}): Promise<void> {
    const data = join(this.#directory, app.host.name);
    const secret = options.insecure === true ? undefined : this.secret;
    const etcd = options.etcd === true && `${app.host.ip}:2379`;
    return app.call("start", { name: "shop", peers: "dns:shop:8091", secret, data, ...options, etcd }, app.host.ip);
  }

  /** Three ready instances, with the leader first. */
  async cluster(options?: InstanceOptions, given?: Three<App>): Promise<Three<App>> {
    const apps = given ?? (await this.threeApps());
    this.names.set(
      "shop",
      apps.map(({ host }) => host.ip),
    );
    await Promise.all(apps.map((app) => this.startInstance(app, options)));
    let order = apps;
    await waitFor("a leader", async () => {
      order = [order[1], order[2], order[0]];
      return (await order[0].call("status")).role === "leader";
    });
    return order;
  }

  /** As with a Service of Kubernetes, new connections to `name` go to these apps in turn, and open ones stay. */
  service(name: string, apps: readonly App[]): void {
    const targets = apps.map(({ host }, at) => `${at} : ${host.ip}`).join(", ");
    this.names.set(name, [serviceIp]);
    nft(
      "add chain inet net service { type nat hook prerouting priority -100; }",
      "flush chain inet net service",
      `add rule inet net service ip daddr ${serviceIp} dnat ip to numgen inc mod ${apps.length} map { ${targets} }`,
    );
  }

  /** From now on, a TCP connection that is idle for this long is forgotten, and its later packets are dropped. */
  forgetIdleConnections(seconds: number): void {
    nft(
      "add chain inet net firewall { type filter hook forward priority 1; }",
      "add rule inet net firewall ct state invalid drop",
    );
    shell(
      setParameter("netfilter/nf_conntrack_tcp_loose", 0),
      setParameter("netfilter/nf_conntrack_tcp_timeout_established", seconds),
    );
  }

  /** Drops all packets between this host and the others. */
  cut({ link }: Host): void {
    nft(`add rule inet net cuts iifname ${link} drop`, `add rule inet net cuts oifname ${link} drop`);
  }

  heal(): void {
    nft("flush chain inet net cuts");
  }

  /** A loss of power: no connection is reset. */
  vanish(app: App): void {
    this.cut(app.host);
    void app.kill();
  }

  /** The apps would also end with this process, but their CPU time would then not be counted. */
  async close(): Promise<void> {
    await Promise.all(this.#apps.map((app) => app.kill()));
  }
}
