/**
 * @module
 * The eight channels between the four actors of a node. The simulator, `SteppedNode` and `SteppedRaft` share this routing,
 * and differ in how a channel delivers and when an actor steps.
 */

import type { IngressEffects } from "../../../src/actors/ingress/outbox.ts";
import type { IngressInput } from "../../../src/actors/ingress/step.ts";
import { type LogActor, type LogInput, stepLogActor } from "../../../src/actors/log/log-actor.ts";
import type { IngressToRaft, RaftToIngress } from "../../../src/actors/protocol/ingress-raft.ts";
import type { LogToRaft, RaftToLog } from "../../../src/actors/protocol/raft-log.ts";
import type { RaftToStore, StoreToRaft } from "../../../src/actors/protocol/raft-store.ts";
import type { IngressToStore, StoreToIngress } from "../../../src/actors/protocol/store-ingress.ts";
import type { RaftActorEffects, RaftActorInput } from "../../../src/actors/raft/input.ts";
import type { StoreInput } from "../../../src/actors/store/input.ts";
import type { SegmentLog } from "../../../src/storage/log/segments/segment-log.ts";

/** Receives the inputs of each actor. */
export interface Inboxes {
  raft(input: RaftActorInput): void;
  log(input: LogInput): void;
  store(input: StoreInput): void;
  ingress(input: IngressInput): void;
}

type Send<Message> = (messages: readonly Message[]) => void;

/** Creates one direction of a channel. Its input is never empty. */
export type CreateChannel = <Message>(deliver: Send<Message>) => Send<Message>;

export class Wiring {
  readonly raftToLog: Send<RaftToLog>;
  readonly raftToStore: Send<RaftToStore>;
  readonly raftToIngress: Send<RaftToIngress>;
  readonly logToRaft: Send<LogToRaft>;
  readonly storeToRaft: Send<StoreToRaft>;
  readonly storeToIngress: Send<StoreToIngress>;
  readonly ingressToRaft: Send<IngressToRaft>;
  readonly ingressToStore: Send<IngressToStore>;

  constructor(inboxes: Inboxes, createChannel: CreateChannel) {
    const batched = <Message>(deliver: Send<Message>): Send<Message> => {
      const send = createChannel(deliver);
      return (messages) => {
        if (messages.length > 0) send(messages);
      };
    };
    const single = <Message>(deliver: (message: Message) => void): Send<Message> =>
      batched((messages) => {
        for (const message of messages) deliver(message);
      });
    this.raftToLog = single((message) => inboxes.log({ kind: "received", message }));
    this.raftToStore = single((message) => inboxes.store({ kind: "raft", message }));
    this.raftToIngress = batched((messages) => inboxes.ingress({ kind: "raft", messages }));
    this.logToRaft = single((message) => inboxes.raft({ kind: "fromLog", message }));
    this.storeToRaft = single((message) => inboxes.raft({ kind: "fromStore", message }));
    this.storeToIngress = batched((messages) => inboxes.ingress({ kind: "store", messages }));
    this.ingressToRaft = single((message) => inboxes.raft({ kind: "fromIngress", message }));
    this.ingressToStore = single((message) => inboxes.store({ kind: "ingress", message }));
  }

  /** Sends to the log, the peers, the store and ingress, in this order. */
  fromRaft(effects: RaftActorEffects, sendToPeers: () => void): void {
    this.raftToLog(effects.toLog);
    sendToPeers();
    this.raftToStore(effects.toStore);
    this.raftToIngress(effects.toIngress);
  }

  fromIngress(effects: IngressEffects): void {
    this.ingressToRaft(effects.toRaft);
    this.ingressToStore(effects.toStore);
  }
}

/** One step of the log actor on a disk without delays. Consumes `inputs`, and refills it with the disk's results. */
export async function stepLog(actor: LogActor, disk: SegmentLog, inputs: LogInput[], wiring: Wiring): Promise<void> {
  const { reads, write, replies } = stepLogActor(actor, inputs.splice(0));
  wiring.logToRaft(replies);
  for (const range of reads) inputs.push({ kind: "entriesRead", from: range.from, entries: await disk.read(range) });
  if (write !== null) inputs.push({ kind: "written", bytes: (await disk.write(write)).bytes });
}
