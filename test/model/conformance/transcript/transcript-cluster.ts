/**
 * @module
 * The cluster of a transcript: a network that holds messages until they are delivered, and threads that write and apply
 * on command.
 */

import { itemAt } from "../../../../src/raft/assert.ts";
import { lastEntryId } from "../../../../src/raft/log/log.ts";
import { memberIds } from "../../../../src/raft/members/configuration.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { numberOf } from "../ids.ts";
import { describeMessage, isResponseToWrite } from "./describe.ts";
import {
  describeApplied,
  describeReady,
  describeResponse,
  describeStorageAppend,
  describeStorageApply,
  indented,
  withResponses,
} from "./describe-ready.ts";
import { sentBeforeWrite } from "./divergence.ts";
import type { OwnResponse, Ready, TranscriptNode } from "./transcript-node.ts";

/** A message in flight to a node. */
interface Envelope {
  readonly to: number;
  readonly text: string;
  /** Messages from a node's own threads are never dropped. */
  readonly isLocal: boolean;
  readonly deliver: (node: TranscriptNode) => void;
  /** The error that the receiver prints for it, if any. */
  readonly complaint: (node: TranscriptNode) => string | null;
}

/** A task that a thread runs on command, and the messages that it sends afterwards. */
interface Work {
  readonly text: string;
  readonly envelopes: readonly Envelope[];
  /** What it writes to the log on disk. */
  readonly write?: Ready;
}

export interface Thread {
  readonly name: "append" | "apply";
  readonly queues: Map<TranscriptNode, Work[]>;
}

const unknownSender = "raft: cannot step as peer not found";

export class TranscriptCluster {
  readonly nodes: TranscriptNode[] = [];
  readonly appendThread: Thread = { name: "append", queues: new Map<TranscriptNode, Work[]>() };
  readonly applyThread: Thread = { name: "apply", queues: new Map<TranscriptNode, Work[]>() };
  /** The divergences that did not stop the run. */
  readonly notes: Set<string> = new Set<string>();
  #network: Envelope[] = [];

  /** By its number, from 1. */
  node(number: number): TranscriptNode {
    return itemAt(this.nodes, number - 1);
  }

  /** Prints a node's pending work, and either does it or passes it to the node's threads. */
  processReady(node: TranscriptNode): string[] {
    const ready = node.takeReady();
    if (node.isAsync) return this.#processAsync(node, ready);
    const responses = ready.responses.filter((response) => response.kind !== "own");
    const messages = [...ready.messages, ...responses];
    for (const message of messages) {
      if (!node.isReleased(message)) throw new Error(`${describeMessage(message)} is held though all is durable`);
      this.send(message);
    }
    node.apply(ready.committed);
    return describeReady(ready, messages.map(describeMessage));
  }

  send(message: Message): void {
    this.#network.push(envelopeOf(message));
  }

  /** Delivers or drops all messages in flight to the node. `name` selects one kind of message. */
  deliver(number: number, { drop, name }: { readonly drop: boolean; readonly name?: string | undefined }): string[] {
    const isMeant = (envelope: Envelope): boolean =>
      envelope.to === number &&
      !(drop && envelope.isLocal) &&
      (name === undefined || envelope.text.split(" ")[1] === name);
    const envelopes = this.#network.filter(isMeant);
    this.#network = this.#network.filter((envelope) => !isMeant(envelope));
    const lines: string[] = [];
    for (const envelope of envelopes) {
      lines.push(drop ? `dropped: ${envelope.text}` : envelope.text);
      if (drop) continue;
      const node = this.node(number);
      const complaint = envelope.complaint(node);
      envelope.deliver(node);
      if (complaint !== null) lines.push(complaint);
    }
    return lines;
  }

  /** Runs the oldest task of a thread. */
  process(thread: Thread, node: TranscriptNode): string[] {
    const work = thread.queues.get(node)?.shift();
    if (work === undefined) return [`no ${thread.name} work to perform`];
    if (work.write !== undefined) node.store(work.write);
    this.#network.push(...work.envelopes);
    return ["Processing:", work.text, "Responses:", ...work.envelopes.map(({ text }) => text)];
  }

  /** Runs the nodes, all work, and all messages between them, until nothing is left to do. */
  stabilize(nodes: readonly TranscriptNode[]): string[] {
    const lines: string[] = [];
    const show = (header: string, body: readonly string[]): void => {
      lines.push(`> ${header}`, ...body.map(indented));
    };
    for (let worked = true; worked;) {
      worked = false;
      for (const node of nodes) {
        if (!node.hasReady()) continue;
        worked = true;
        show(`${numberOf(node.id)} handling Ready`, this.processReady(node));
      }
      for (const node of nodes) {
        const number = numberOf(node.id);
        if (!this.#network.some(({ to }) => to === number)) continue;
        worked = true;
        show(`${number} receiving messages`, this.deliver(number, { drop: false }));
      }
      for (const thread of [this.appendThread, this.applyThread]) {
        for (const node of nodes) {
          const queue = thread.queues.get(node) ?? [];
          if (queue.length === 0) continue;
          worked = true;
          lines.push(`> ${numberOf(node.id)} processing ${thread.name} thread`);
          while (queue.length > 0) lines.push(...this.process(thread, node).map(indented));
        }
      }
    }
    return lines;
  }

  #processAsync(node: TranscriptNode, ready: Ready): string[] {
    const lines = ready.messages.map(describeMessage);
    for (const message of ready.messages) {
      if (!node.isReleased(message)) this.notes.add(sentBeforeWrite);
      this.send(message);
    }
    const append = describeStorageAppend(node, ready);
    if (append !== null) {
      const envelopes = this.#afterAppend(node, ready);
      this.#queue(this.appendThread, node, { text: append, envelopes, write: ready });
      lines.push(
        withResponses(
          append,
          envelopes.map(({ text }) => text),
        ),
      );
    }
    if (ready.committed.length > 0) {
      const { committed } = ready;
      const text = describeStorageApply(node, committed);
      const applied = describeApplied(node, committed);
      this.#queue(this.applyThread, node, {
        text,
        envelopes: [localEnvelope(node, applied, () => node.apply(committed))],
      });
      lines.push(withResponses(text, [applied]));
    }
    return describeReady(ready, lines);
  }

  /** The first of these messages that is addressed to the node itself tells it that its write is durable. */
  #afterAppend(node: TranscriptNode, ready: Ready): Envelope[] {
    const acknowledge = (): void => {
      for (const append of ready.appends.splice(0)) node.acknowledge(append);
    };
    const envelopes = ready.responses.map((response: Message | OwnResponse) =>
      response.kind === "own" ? localEnvelope(node, describeResponse(response), acknowledge) : envelopeOf(response),
    );
    const { log, currentTerm } = node.state;
    if (log.persistedIndex < log.lastIndex) {
      const { term, index } = lastEntryId(log);
      const text = `AppendThread->${numberOf(node.id)} MsgStorageAppendResp Term:${currentTerm} Log:${term}/${index}`;
      envelopes.push(localEnvelope(node, text, acknowledge));
    }
    // The transcripts never tell a node that its vote is written; Balsa's core is told at once.
    if (!envelopes.some(({ isLocal }) => isLocal)) acknowledge();
    return envelopes;
  }

  #queue(thread: Thread, node: TranscriptNode, work: Work): void {
    const queue = thread.queues.get(node) ?? [];
    queue.push(work);
    thread.queues.set(node, queue);
  }
}

function envelopeOf(message: Message): Envelope {
  const isResponse = isResponseToWrite(message) || message.kind === "heartbeatResponse";
  return {
    to: numberOf(message.to),
    text: describeMessage(message),
    isLocal: false,
    deliver: (node) => void node.step({ kind: "receive", message }),
    complaint: (node) =>
      isResponse && !memberIds(node.state.configuration).includes(message.from) ? unknownSender : null,
  };
}

function localEnvelope(node: TranscriptNode, text: string, deliver: () => void): Envelope {
  return { to: numberOf(node.id), text, isLocal: true, deliver, complaint: () => null };
}
