/**
 * @module
 * A response from the node in this process, whose body is read while it arrives.
 */

import { TransportError, type TransportResponse } from "../../client/transport/transport.ts";

/** Reading is reported in steps of this size, so that a small event costs no message in return. */
const reportedBytesMin = 64 * 1024;

export class LocalStream implements TransportResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly chunks: AsyncIterable<Uint8Array> = this.#read();
  readonly #onRead: (bytes: number) => void;
  #unread: Uint8Array[] = [];
  #end: { readonly error: TransportError | undefined } | undefined;
  #wake = (): void => undefined;

  /** The node limits the bytes that `onRead` has not reported. */
  constructor(status: number, headers: ReadonlyMap<string, string>, onRead: (bytes: number) => void) {
    this.status = status;
    this.headers = headers;
    this.#onRead = onRead;
  }

  add(chunk: Uint8Array): void {
    this.#unread.push(chunk);
    this.#wake();
  }

  /** The reader first gets the chunks that have arrived. */
  end(error?: TransportError): void {
    this.#end = { error };
    this.#wake();
  }

  async whole(bytesMax: number): Promise<Uint8Array> {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of this.chunks) {
      bytes += chunk.length;
      if (bytes > bytesMax) throw new TransportError("the response is too large", true);
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  }

  async *#read(): AsyncGenerator<Uint8Array, void, void> {
    let unreportedBytes = 0;
    while (this.#unread.length > 0 || this.#end === undefined) {
      if (this.#unread.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
      for (const chunk of this.#unread.splice(0)) {
        yield chunk;
        unreportedBytes += chunk.length;
      }
      if (unreportedBytes < reportedBytesMin) continue;
      this.#onRead(unreportedBytes);
      unreportedBytes = 0;
    }
    if (this.#end.error !== undefined) throw this.#end.error;
  }
}
