/**
 * @module
 * The flows between this node and all others, without I/O.
 */

import type { NodeId } from "../../../raft/types.ts";
import { Flow, type Received } from "./flow.ts";
import type { Batch, RelayFrame } from "./frame.ts";
import { KeyFilter } from "./key-filter.ts";

export class RelayPeers {
  /** The keys of this node's publishers, and of those at all peers. */
  readonly usedKeys: KeyFilter = new KeyFilter();
  /** Only these are sent, so a key is forgotten once all nodes have restarted. */
  readonly #ownKeys = new KeyFilter();
  readonly #flows = new Map<NodeId, Flow>();
  readonly #newFlowId: () => number;
  #members: ReadonlySet<NodeId> = new Set();

  constructor(newFlowId: () => number) {
    this.#newFlowId = newFlowId;
  }

  /** Sets the other members. Only they are sent batches. */
  setMembers(members: readonly NodeId[]): void {
    this.#members = new Set(members);
    for (const peer of members) this.#flowOf(peer);
  }

  /** Whether even the fastest member falls behind. The publishers are then too fast, and no node is too slow. */
  get isBackedUp(): boolean {
    let isBackedUp = false;
    for (const [peer, flow] of this.#flows) {
      if (flow.isSilent || !this.#members.has(peer)) continue;
      if (!flow.isBackedUp) return false;
      isBackedUp = true;
    }
    return isBackedUp;
  }

  publish(batch: Batch): void {
    this.#ownKeys.add(batch.key);
    this.usedKeys.add(batch.key);
    for (const [peer, flow] of this.#flows) {
      if (this.#members.has(peer)) flow.enqueue(batch);
      else flow.skip();
    }
  }

  receive(peer: NodeId, frame: RelayFrame): Received {
    this.usedKeys.merge(frame.keys);
    return this.#flowOf(peer).receive(frame);
  }

  /** Call once a second. Returns the silent peers. One that is no member is returned once, and forgotten. */
  tick(): readonly NodeId[] {
    const silent: NodeId[] = [];
    for (const [peer, flow] of this.#flows) {
      flow.tick();
      if (!flow.isSilent) continue;
      silent.push(peer);
      if (!this.#members.has(peer)) this.#flows.delete(peer);
    }
    return silent;
  }

  /** The frames to send now. */
  take(): readonly { readonly peer: NodeId; readonly frame: RelayFrame }[] {
    const frames = [];
    for (const [peer, flow] of this.#flows) {
      const frame = flow.take(this.#ownKeys.bytes);
      if (frame !== undefined) frames.push({ peer, frame });
    }
    return frames;
  }

  #flowOf(peer: NodeId): Flow {
    let flow = this.#flows.get(peer);
    if (flow === undefined) {
      flow = new Flow(this.#newFlowId());
      // The peer may have had subscribers before this node knew of it.
      if (this.#ownKeys.bytes.length > 0) flow.skip();
      this.#flows.set(peer, flow);
    }
    return flow;
  }
}
