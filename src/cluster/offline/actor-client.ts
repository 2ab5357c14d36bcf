/**
 * @module
 * Request and response calls over a channel to an actor that runs on the calling thread.
 */

import type { ActorChannel } from "../../actors/runtime/channel.ts";

interface Waiter<Received> {
  receive(message: Received): void;
  reject(cause: unknown): void;
}

/** `Received` is the type of the actor's messages, and `Sent` the type of the messages to it. */
export class ActorClient<Received extends { readonly kind: string }, Sent> {
  readonly #channel: ActorChannel<Received, Sent>;
  readonly #waiters = new Set<Waiter<Received>>();
  #failure: { readonly cause: unknown } | null = null;

  constructor(channel: ActorChannel<Received, Sent>) {
    this.#channel = channel;
    channel.onMessages((messages) => {
      for (const message of messages) for (const waiter of this.#waiters) waiter.receive(message);
    });
  }

  /** Resolves with the next message of this kind. Rejects once the actor has failed. */
  next<Kind extends Received["kind"]>(kind: Kind): Promise<Extract<Received, { readonly kind: Kind }>> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) return reject(this.#failure.cause);
      const waiter: Waiter<Received> = {
        receive: (message) => {
          if (message.kind !== kind) return;
          this.#waiters.delete(waiter);
          resolve(message as Extract<Received, { readonly kind: Kind }>);
        },
        reject,
      };
      this.#waiters.add(waiter);
    });
  }

  /** Sends the messages, and resolves with the next message of this kind. */
  request<Kind extends Received["kind"]>(
    kind: Kind,
    messages: readonly Sent[],
  ): Promise<Extract<Received, { readonly kind: Kind }>> {
    const response = this.next(kind);
    this.#channel.send(messages);
    return response;
  }

  /** Rejects all pending and future calls, because the actor has failed. */
  fail(cause: unknown): void {
    this.#failure ??= { cause };
    for (const waiter of this.#waiters) waiter.reject(cause);
    this.#waiters.clear();
  }

  close(): void {
    this.#channel.close();
  }
}
