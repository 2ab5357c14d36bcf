/**
 * @module
 * Snapshot transfers between simulated nodes, each on its own connection. Every chunk is acknowledged before the next
 * is sent, using the production bookkeeping at both ends.
 */

import type { SendSnapshot } from "../../../../src/actors/raft/input.ts";
import { defaultLinkLimits } from "../../../../src/actors/transport/wire/limits.ts";
import { parsePeerMessage, peerMessageToWire } from "../../../../src/actors/transport/wire/message-parser.ts";
import { decodeUntrusted, encode } from "../../../../src/base/cbor/codec.ts";
import { assert } from "../../../../src/base/errors/assert.ts";
import { canRead, type Network } from "../network.ts";
import type { World } from "../world.ts";
import type { SimulatedProcess } from "./process.ts";

const stallUs = 10_000_000;

export class SnapshotTransfers {
  readonly #world: World;
  readonly #network: Network;
  /** The newest transfer for each sender and receiver. */
  readonly #running = new Map<string, Transfer>();

  constructor(world: World, network: Network) {
    this.#world = world;
    this.#network = network;
  }

  start(from: SimulatedProcess, send: SendSnapshot): void {
    const name = `${from.id}>${send.to}`;
    this.#running.get(name)?.end(false);
    const reached = this.#network.resolve(from, send.to)?.process ?? null;
    const target = reached !== null && canRead(reached, from) ? reached : null;
    const transfer = new Transfer(this.#world, this.#network, from, target, send);
    this.#running.set(name, transfer);
    transfer.run();
  }

  onEnded(process: SimulatedProcess): void {
    for (const transfer of this.#running.values()) if (transfer.involves(process)) transfer.end(false);
  }
}

class Transfer {
  readonly #world: World;
  readonly #network: Network;
  readonly #from: SimulatedProcess;
  readonly #to: SimulatedProcess | null;
  readonly #send: SendSnapshot;
  #hasEnded = false;
  #progress = 0;

  constructor(world: World, network: Network, from: SimulatedProcess, to: SimulatedProcess | null, send: SendSnapshot) {
    this.#world = world;
    this.#network = network;
    this.#from = from;
    this.#to = to;
    this.#send = send;
  }

  involves(process: SimulatedProcess): boolean {
    return process === this.#from || process === this.#to;
  }

  run(): void {
    if (this.#to === null) return this.end(false);
    this.#read(this.#to, 0);
  }

  end(delivered: boolean): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    if (!delivered) this.#world.coverage.sometimes("a snapshot transfer was aborted");
    const { to, transfer } = this.#send;
    this.#world.schedule.after(50, () => {
      if (this.#from.isAlive) this.#from.raftMailbox.push({ kind: "snapshotSent", to, transfer, delivered });
    });
  }

  #read(to: SimulatedProcess, offset: number): void {
    this.#armStallTimer();
    const readPart = this.#from.snapshots.reader(this.#send.to, this.#send.snapshot);
    readPart(offset).then(
      (part) => this.#travel(this.#from.id, to.id, () => this.#store(to, { offset, ...part })),
      () => this.end(false),
    );
  }

  #store(to: SimulatedProcess, part: { offset: number; bytes: Uint8Array; last: boolean }): void {
    const { snapshot } = this.#send;
    this.#armStallTimer();
    to.snapshots.store({ from: this.#from.machine.nodeId, snapshot, ...part }).then(
      ({ accepted, offset }) => {
        if (accepted && part.last) this.#announce(to);
        this.#travel(to.id, this.#from.id, () => this.#onAck(to, { accepted, offset, last: part.last }));
      },
      () => this.end(false),
    );
  }

  #onAck(to: SimulatedProcess, ack: { accepted: boolean; offset: number; last: boolean }): void {
    if (!ack.accepted || ack.last) return this.end(ack.accepted);
    this.#read(to, ack.offset);
  }

  /** The receiver's core is notified before the sender's. */
  #announce(to: SimulatedProcess): void {
    if (this.#hasEnded || !to.isAlive) return;
    const { message } = this.#send;
    const { nodeId, incarnation } = this.#from.machine.identity;
    const wire = decodeUntrusted(
      encode(peerMessageToWire({ kind: "core", message, entries: undefined })),
      defaultLinkLimits.codec,
    );
    const parsed = parsePeerMessage(wire, { from: nodeId, to: this.#send.to }, defaultLinkLimits);
    assert(parsed.kind === "core", "a snapshot's message is one of the core");
    this.#world.trace.note(message.kind, `${this.#from.id}>${to.id}`, "term", message.term);
    const { clusterVersionMax } = this.#from.raft.config.options;
    to.raftMailbox.push({
      kind: "fromPeer",
      message: parsed.message,
      entries: undefined,
      incarnation,
      clusterVersionMax,
    });
  }

  #travel(from: string, to: string, arrive: () => void): void {
    if (this.#hasEnded) return;
    const delay = this.#network.travelUs(from, to);
    // A lost chunk ends the connection, which the sender notices late.
    if (delay === null) {
      this.#world.schedule.after(500_000, () => this.end(false));
      return;
    }
    this.#world.schedule.after(delay, () => {
      if (!this.#hasEnded) arrive();
    });
  }

  /** Aborts the transfer unless it makes progress within `stallUs`. */
  #armStallTimer(): void {
    this.#progress += 1;
    const seen = this.#progress;
    this.#world.schedule.after(stallUs, () => {
      if (this.#progress === seen) this.end(false);
    });
  }
}
