/**
 * @module
 * A host: a network namespace with one link to the router, which is the namespace of this process.
 */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";

/** Runs shell commands on the router, and returns their output. Throws at the first failure. */
export function shell(...commands: readonly string[]): string {
  return execFileSync("sh", ["-ec", commands.join("\n")], { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

/** The command that sets a kernel parameter of the namespace in which it runs, such as `ipv4/ip_forward`. */
export function setParameter(path: string, value: number): string {
  return `echo ${value} >/proc/sys/net/${path}`;
}

export class Host {
  readonly name: string;
  readonly ip: string;
  /** The router's device for this host. */
  readonly link: string;
  /** The arguments of `nsenter` that precede a command for this host. */
  readonly entry: readonly string[];
  readonly #number: number;

  private constructor(number: number, pid: string) {
    this.#number = number;
    this.name = `n${number}`;
    this.ip = `10.77.${number}.2`;
    this.link = `link${number}`;
    this.entry = ["--target", pid, "--net"];
  }

  /** `delayMs` applies to each direction of its link. */
  static async create(number: number, directory: string, delayMs: number): Promise<Host> {
    // A namespace lasts as long as a process is in it.
    const holder = spawn("unshare", ["--net", "sh", "-c", "echo; exec cat"]);
    await once(holder.stdout, "data");
    const host = new Host(number, String(holder.pid));
    const gateway = `10.77.${number}.1`;
    if (delayMs === 0) shell(`ip link add ${host.link} type veth peer name eth0 netns ${holder.pid}`);
    else host.#addDelayedLink(join(directory, host.link), delayMs);
    shell(`ip address add ${gateway}/24 dev ${host.link}`, `ip link set ${host.link} up`);
    host.shell(
      "ip link set lo up",
      `ip address add ${host.ip}/24 dev eth0`,
      "ip link set eth0 up",
      // Linux's default congestion control, whichever this machine has chosen.
      `ip route add 10.77.0.0/16 via ${gateway} congctl cubic`,
    );
    return host;
  }

  /** The commands must not contain single quotes. */
  shell(...commands: readonly string[]): string {
    return shell(`nsenter ${this.entry.join(" ")} sh -ec '${commands.join("\n")}'`);
  }

  /** Returns the new address. */
  addIpv6(): string {
    const prefix = `fd77:${this.#number}::`;
    shell(setParameter("ipv6/conf/all/forwarding", 1), `ip address add ${prefix}1/64 dev ${this.link} nodad`);
    this.shell(`ip address add ${prefix}2/64 dev eth0 nodad`, `ip route add fd77::/16 via ${prefix}1`);
    return `${prefix}2`;
  }

  /** Limits the bandwidth of each direction. */
  limit(megabitsPerSecond: number): void {
    const shape = `root tbf rate ${megabitsPerSecond}mbit burst 64kb latency 50ms`;
    shell(`tc qdisc replace dev ${this.link} ${shape}`);
    this.shell(`tc qdisc replace dev eth0 ${shape}`);
  }

  /** The number of its established TCP connections with that host. */
  connectionsWith({ ip }: Host): number {
    return this.shell(`ss -Htn state established dst ${ip}`).split("\n").length - 1;
  }

  /** Joins two tap devices through VDE's `wirefilter`, because not every kernel has netem. */
  #addDelayedLink(socketDirectory: string, delayMs: number): void {
    this.shell(
      "ip tuntap add eth0 mode tap",
      `vde_switch --daemon --hub --tap eth0 --sock ${socketDirectory} >/dev/null 2>&1`,
    );
    shell(`ip tuntap add ${this.link} mode tap`);
    // It runs until its input ends.
    spawn("wirefilter", ["-v", `${socketDirectory}:tap://${this.link}`, "-d", String(delayMs)], {
      stdio: ["pipe", "ignore", "inherit"],
    });
  }
}
