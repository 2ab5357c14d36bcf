/**
 * @module
 * Responds to `fetchSockets` in parts. Each part waits until the last is relayed, so broadcasts pass in between.
 */

import { messageOf } from "../../base/errors/caught.ts";
import { estimateEncodedBytes } from "./codec.ts";
import type { NamespaceGroup } from "./group.ts";
import { anonymous, types } from "./message.ts";

const partBytesMax = 500 * 2 ** 10;

export interface ServerSocket {
  readonly id: string;
  readonly handshake: { readonly sessionStore?: unknown };
  readonly rooms: ReadonlySet<string>;
  readonly data: unknown;
}

export class SocketListSender {
  /** Lists of several parts take turns, so that many requests cannot use up the client's capacity for messages. */
  #lastPart: Promise<unknown> = Promise.resolve();

  /** If a part fails, the last one is never sent: no server takes an incomplete list for complete. */
  async send(group: NamespaceGroup, requestId: string, local: readonly ServerSocket[]): Promise<void> {
    const send = (data: { sockets: unknown[]; from?: string; error?: string }, uid?: string): Promise<void> =>
      group.send({ type: types.sockets, data: { requestId, ...data } }, uid);
    try {
      let sockets: object[] = [];
      let bytes = 0;
      for (const socket of local) {
        const details = detailsOf(socket);
        const addedBytes = estimateEncodedBytes(details);
        if (bytes > 0 && bytes + addedBytes > partBytesMax) {
          const part = { sockets, from: group.uid };
          await this.#inTurn(() => send(part, anonymous));
          sockets = [];
          bytes = 0;
        }
        sockets.push(details);
        bytes += addedBytes;
      }
      await send({ sockets });
    } catch (cause) {
      await send({ sockets: [], error: messageOf(cause) }, anonymous);
      throw cause;
    }
  }

  #inTurn(send: () => Promise<void>): Promise<void> {
    const sending = this.#lastPart.then(send);
    this.#lastPart = sending.catch(() => undefined);
    return sending;
  }
}

function detailsOf({ id, handshake, rooms, data }: ServerSocket): object {
  // The store of express-session has cycles.
  const { sessionStore: _, ...rest } = handshake;
  return { id, handshake: rest, rooms: [...rooms], data };
}
