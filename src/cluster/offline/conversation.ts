/**
 * @module
 * Request and response calls over a channel to an actor that runs on the calling thread.
 */

import type { Edge } from "../../actors/runtime/channel.ts";

interface Waiting<Received> {
  take(message: Received): void;
  reject(cause: unknown): void;
}

/** `Received` is the type of the actor's messages, and `Sent` the type of the messages to it. */
export class Conversation<Received extends { readonly kind: string }, Sent> {
  readonly #edge: Edge<Received, Sent>;
  readonly #waiting = new Set<Waiting<Received>>();
  #failure: { readonly cause: unknown } | null = null;

  constructor(edge: Edge<Received, Sent>) {
    this.#edge = edge;
    edge.onMessages((messages) => {
      for (const message of messages) for (const one of this.#waiting) one.take(message);
    });
  }

  /** Resolves with the next message of this kind. Rejects once the actor has failed. */
  next<Kind extends Received["kind"]>(kind: Kind): Promise<Extract<Received, { readonly kind: Kind }>> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) return reject(this.#failure.cause);
      const one: Waiting<Received> = {
        take: (message) => {
          if (message.kind !== kind) return;
          this.#waiting.delete(one);
          resolve(message as Extract<Received, { readonly kind: Kind }>);
        },
        reject,
      };
      this.#waiting.add(one);
    });
  }

  /** Sends the messages, and resolves with the next message of this kind. */
  ask<Kind extends Received["kind"]>(
    kind: Kind,
    messages: readonly Sent[],
  ): Promise<Extract<Received, { readonly kind: Kind }>> {
    const answer = this.next(kind);
    this.#edge.send(messages);
    return answer;
  }

  /** Rejects all pending and future calls, because the actor has failed. */
  fail(cause: unknown): void {
    this.#failure ??= { cause };
    for (const one of this.#waiting) one.reject(cause);
    this.#waiting.clear();
  }

  close(): void {
    this.#edge.close();
  }
}
