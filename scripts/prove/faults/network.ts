/**
 * @module
 * A network between staged nodes whose links can be cut: by packet filters between network namespaces where root
 * may make them, through TCP proxies elsewhere.
 */

import { runSync } from "../../stage/child.ts";
import type { NodeSpec, Stage, StagedNode } from "../../stage/stage.ts";
import { type Direction, PeerNetwork } from "./peer-network.ts";

export interface Network {
  readonly how: string;
  /** `count` nodes of one cluster on this network, all ready. */
  cluster(stage: Stage, count: number): Promise<readonly StagedNode[]>;
  /** Cuts these links before it returns, and restores all others. */
  cut(links: readonly Direction[]): void;
  heal(): void;
}

/** Both directions between each of `some` and each of `others`. */
export function between(some: readonly string[], others: readonly string[]): Direction[] {
  return some.flatMap((one) =>
    others.flatMap((other) => [
      { from: one, to: other },
      { from: other, to: one },
    ]),
  );
}

export class ProxyNetwork implements Network {
  readonly how = "TCP proxies";
  readonly #network = new PeerNetwork();

  async cluster(stage: Stage, count: number): Promise<readonly StagedNode[]> {
    stage.defer(() => this.#network.close());
    return await stage.cluster(count, (id, port) => this.#network.addProxy(id, port));
  }

  cut(links: readonly Direction[]): void {
    this.#network.cut(links);
  }

  heal(): void {
    this.#network.heal("resume");
  }
}

const subnet = "10.99.0";
/** Each node has its own network namespace, so all can use the same ports. */
const [httpPort, raftPort] = [8_080, 9_090];

/**
 * One namespace per node, all on one bridge. A cut link drops the sender's packets in the receiver's input chain.
 * Everything is created inside the calling process's namespaces (see `in-namespaces.ts`), and disappears with them.
 */
export class NamespaceNetwork implements Network {
  readonly how = "network namespaces and nftables";
  readonly #hosts = new Map<string, string>();

  constructor() {
    runSync("mount", "-t", "tmpfs", "tmpfs", "/run");
    runSync("ip", "link", "set", "lo", "up");
    runSync("ip", "link", "add", "bridge0", "type", "bridge");
    runSync("ip", "address", "add", `${subnet}.254/24`, "dev", "bridge0");
    runSync("ip", "link", "set", "bridge0", "up");
  }

  async cluster(stage: Stage, count: number): Promise<readonly StagedNode[]> {
    return await stage.clusterAt(Array.from({ length: count }, (_, at) => this.#site(`n${at + 1}`)));
  }

  cut(links: readonly Direction[]): void {
    this.heal();
    for (const { from, to } of links) {
      runSync("ip", "netns", "exec", to, "nft", `add rule inet balsa door ip saddr ${this.#hosts.get(from)} drop`);
    }
  }

  heal(): void {
    for (const id of this.#hosts.keys()) runSync("ip", "netns", "exec", id, "nft", "flush chain inet balsa door");
  }

  #site(id: string): NodeSpec {
    const host = `${subnet}.${this.#hosts.size + 1}`;
    this.#hosts.set(id, host);
    runSync("ip", "netns", "add", id);
    runSync("ip", "link", "add", `to-${id}`, "type", "veth", "peer", "name", "eth0", "netns", id);
    runSync("ip", "link", "set", `to-${id}`, "master", "bridge0", "up");
    runSync("ip", "-n", id, "address", "add", `${host}/24`, "dev", "eth0");
    for (const device of ["lo", "eth0"]) runSync("ip", "-n", id, "link", "set", device, "up");
    const within = ["ip", "netns", "exec", id];
    runSync("ip", "netns", "exec", id, "nft", "add table inet balsa");
    runSync("ip", "netns", "exec", id, "nft", "add chain inet balsa door { type filter hook input priority 0; }");
    return { id, http: `${host}:${httpPort}`, raft: `${host}:${raftPort}`, args: ["--insecure"], within };
  }
}

/** Can this process make namespaces, bridges and filters? */
export function canMakeNamespaces(): boolean {
  try {
    const probe =
      "ip link add bridge0 type bridge && ip link add veth0 type veth peer name veth1 && nft add table inet t && mount -t tmpfs t /run";
    runSync("unshare", "--net", "--mount", "sh", "-c", probe);
    return true;
  } catch {
    return false; // Not root, or a tool is missing. The caller falls back to proxies.
  }
}
