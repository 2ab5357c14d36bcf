/**
 * @module
 * What differs between gRPC and the JSON gateway for one call: how messages and the final status are written.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import type { EtcdError } from "../errors.ts";
import type { MessageLayout } from "../schema/layout.ts";
import type { Splitter } from "./framing.ts";

export interface Wire {
  readonly socket: Socket;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly input: Readable;
  readonly splitter: Splitter;
  /** The message that an empty body stands for; undefined if that is an error. */
  readonly emptyRequest: Buffer | undefined;
  /** Converts a message of the splitter. Throws an EtcdError. */
  toProtobuf(layout: MessageLayout, message: Buffer): Buffer;
  encode(layout: MessageLayout, message: object, isStream: boolean): Buffer;
  /** Encodes a call's only response, and yields between its pieces. */
  encodeInSteps(layout: MessageLayout, message: object): Generator<void, Buffer[]>;
  /** Announces the size of the whole response, before its first byte. */
  setLength(bytes: number): void;
  /** `onSent` may never be called if the call is reset. */
  write(bytes: Buffer, onSent: () => void): void;
  /** Ends the response, after the last message if there is one. */
  end(last: Buffer | undefined): void;
  fail(error: EtcdError, isStream: boolean): void;
  /** Discards what is unsent. */
  reset(): void;
  /** `listener` is called when the response is sent, or the call is reset by either side. */
  onClose(listener: () => void): void;
}
