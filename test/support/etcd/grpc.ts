/**
 * @module
 * A gRPC client that sends whatever a test asks for, also what no real client would.
 */

import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http2";
import { type MethodName, methods, services } from "../../../src/etcd/methods.ts";
import { messageLayoutOf, type ProtobufFields } from "../../../src/etcd/schema/layout.ts";
import { decodeMessage, encodeMessage } from "../../../src/etcd/schema/protobuf.ts";
import { FrameSplitter } from "../../../src/etcd/transport/framing.ts";

export function frameOf(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

export class RawCall {
  readonly stream: ClientHttp2Stream;
  readonly responses: ProtobufFields[] = [];
  /** The code and the message, such as `3 etcdserver: key not found`; `reset` if the stream closes without them. */
  readonly status: Promise<string>;
  readonly #name: MethodName;

  constructor(session: ClientHttp2Session, name: MethodName, headers: OutgoingHttpHeaders = {}) {
    const [service, , , response] = methods[name];
    const path = `/${services[service]}/${name}`;
    const splitter = new FrameSplitter(2 ** 31);
    this.#name = name;
    this.stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...headers });
    this.stream.on("error", () => undefined);
    this.stream.on("data", (chunk: Buffer) => {
      splitter.push(chunk);
      for (let message = splitter.next(); message !== undefined; message = splitter.next())
        this.responses.push(decodeMessage(messageLayoutOf(response), message));
    });
    let status = "reset";
    const onHeaders = ({ "grpc-status": code, "grpc-message": text = "" }: IncomingHttpHeaders): void => {
      if (code !== undefined) status = `${String(code)} ${decodeURIComponent(String(text))}`.trim();
    };
    this.stream.on("response", onHeaders).on("trailers", onHeaders);
    this.status = new Promise((resolve) => {
      this.stream.on("end", () => resolve(status)).on("close", () => resolve(status));
    });
  }

  send(request: object): this {
    this.stream.write(frameOf(encodeMessage(messageLayoutOf(methods[this.#name][2]), request)));
    return this;
  }

  /** Sends the last request, and resolves with the status. */
  finish(request: object = {}): Promise<string> {
    this.send(request).stream.end();
    return this.status;
  }
}
