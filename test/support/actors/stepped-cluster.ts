/**
 * @module
 * Several stepped nodes and their network. Messages are encoded, parsed as untrusted input, and delivered in order
 * unless the link is cut.
 */

import type { RaftConfig } from "../../../src/actors/protocol/config.ts";
import { defaultLinkLimits } from "../../../src/actors/transport/wire/limits.ts";
import { parsePeerMessage, peerMessageToWire } from "../../../src/actors/transport/wire/message-parser.ts";
import { decodeUntrusted, encode } from "../../../src/base/cbor/codec.ts";
import { defaults, raftOptions } from "../../../src/cluster/options/defaults.ts";
import type { RaftOptions } from "../../../src/raft/options.ts";
import { MemoryLogFiles } from "../../unit/storage/log/memory-log-files.ts";
import { type Disk, type InFlight, SteppedNode } from "./stepped-node.ts";

export const tickMs = 100;
const stepsMax = 10_000;

export class SteppedCluster {
  /** Keyed by id. A node on another directory than the first of its id has that directory as a suffix. */
  readonly nodes: Map<string, SteppedNode> = new Map();
  /** If set, each message is delivered again, after the messages that were in flight with it. */
  repeatsFrames = false;
  readonly #disks = new Map<string, Disk>();
  readonly #down = new Set<string>();
  readonly #paused = new Set<string>();
  readonly #leaseReads: boolean;

  constructor({ leaseReads = false }: { readonly leaseReads?: boolean } = {}) {
    this.#leaseReads = leaseReads;
  }

  /**
   * Starts a node, which bootstraps a cluster on a new disk or waits to be added. With a `directory` it has its own
   * disk under an id that another node may have. Messages to that id then reach both.
   */
  async start(id: string, bootstrap: boolean, directory = ""): Promise<SteppedNode> {
    const name = id + directory;
    const disk = this.#disks.get(name) ?? { log: new MemoryLogFiles() };
    this.#disks.set(name, disk);
    const config = configOf(id, bootstrap, this.#leaseReads);
    const identity = { ...config.identity, incarnation: incarnationOf(name) };
    const node = await SteppedNode.start({ ...config, identity }, disk);
    this.nodes.set(name, node);
    return node;
  }

  /** The process is gone; its log stays. */
  crash(id: string): void {
    this.nodes.delete(id);
  }

  /** Cuts or restores all links of a node. */
  setDown(id: string, down: boolean): void {
    if (down) this.#down.add(id);
    else this.#down.delete(id);
  }

  /** Suspends a process like SIGSTOP: its messages queue up, and its clock keeps running. False resumes it. */
  setPaused(id: string, paused: boolean): void {
    if (paused) this.#paused.add(id);
    else this.#paused.delete(id);
  }

  /** Steps and delivers until nothing moves. */
  async settle(): Promise<void> {
    for (let steps = 0; steps < stepsMax; steps++) {
      let moved = false;
      for (const node of this.nodes.values()) {
        if (!this.#paused.has(node.id)) moved = (await node.step()) || moved;
      }
      if (!(this.#deliver() || moved)) return;
    }
    throw new Error(`the cluster has not come to rest in ${stepsMax} steps`);
  }

  /** Lets time pass, a tick at a time, until `condition` holds. */
  async until(what: string, condition: () => boolean): Promise<void> {
    for (let ticks = 0; ticks < 200; ticks++) {
      await this.settle();
      if (condition()) return;
      for (const node of this.nodes.values()) {
        if (this.#paused.has(node.id)) node.sleep(tickMs);
        else node.tick(tickMs);
      }
    }
    throw new Error(`in 200 ticks there was no ${what}`);
  }

  /** Lets time pass. */
  async pass(ticks: number): Promise<void> {
    for (let tick = 0; tick < ticks; tick++) {
      await this.settle();
      for (const node of this.nodes.values()) node.tick(tickMs);
    }
  }

  leader(): SteppedNode | undefined {
    return [...this.nodes.values()].find((node) => node.role === "leader" && !this.#down.has(node.id));
  }

  #deliver(): boolean {
    const inFlight = [...this.nodes].flatMap(([name, node]) => {
      const sent = node.sent.splice(0);
      return this.#down.has(name) ? [] : sent;
    });
    for (const one of this.repeatsFrames ? [...inFlight, ...inFlight] : inFlight) {
      for (const [name, node] of this.nodes) {
        if (node.id === one.to && !this.#down.has(name)) node.receive(overTheWire(one));
      }
    }
    return inFlight.length > 0;
  }
}

export function incarnationOf(name: string): string {
  return `incarnation-of-${name}`;
}

function overTheWire({ message, ...envelope }: InFlight): InFlight {
  const wire = decodeUntrusted(encode(peerMessageToWire(message)), defaultLinkLimits.codec);
  return { ...envelope, message: parsePeerMessage(wire, { from: envelope.from, to: envelope.to }, defaultLinkLimits) };
}

export function configOf(id: string, bootstrap: boolean, leaseReads = false): RaftConfig {
  const seed = Number.parseInt(id.slice(1), 10);
  const address = (port: number): string => `127.0.0.1:${port + seed}`;
  return {
    identity: { nodeId: id, clusterId: "stepped", incarnation: incarnationOf(id) },
    addresses: {
      httpListen: address(8090),
      raftListen: address(9090),
      httpAdvertise: address(8090),
      raftAdvertise: address(9090),
    },
    peerTls: { mode: "off" },
    options: optionsOf(id, seed, leaseReads),
    bootstrap,
    snapshotLogBytes: 1 << 30,
    usesLogAllowance: true,
    peerQueueBytesMax: 1 << 26,
    frameBytesMax: 1 << 24,
    peerConnectionsMax: 64,
    unidentifiedConnectionsMax: 32,
  };
}

function optionsOf(id: string, seed: number, leaseReads: boolean): RaftOptions {
  return {
    ...raftOptions(id, seed, { ...defaults, tickMs, leaseReads }),
    inflightMessagesMax: 16,
    inflightBytesMax: 1 << 20,
    appendBytesMax: 1 << 16,
    uncommittedBytesMax: 1 << 22,
    applyingBytesMax: 1 << 20,
    unappliedBytesMax: 1 << 21,
    tailBytesMax: 1 << 14,
    pendingReadsMax: 100,
  };
}
