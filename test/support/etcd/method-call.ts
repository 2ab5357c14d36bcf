/**
 * @module
 * Calls any method of etcd's API by its name, also those that npm's `etcd3` lacks. Messages are in their JSON form.
 */

import type { ClientHttp2Session, IncomingHttpHeaders } from "node:http2";
import { type MethodName, methods, services } from "../../../src/etcd/methods.ts";
import { jsonToProtobuf, messageToJson } from "../../../src/etcd/schema/json.ts";
import { messageLayoutOf, type ProtobufFields } from "../../../src/etcd/schema/layout.ts";
import { decodeMessage } from "../../../src/etcd/schema/protobuf.ts";

export interface Status {
  readonly code: number;
  readonly message: string;
}

export interface GrpcCall {
  /** The responses so far. */
  readonly responses: readonly ProtobufFields[];
  /** The first response, or undefined if the call ends without one. */
  readonly first: Promise<ProtobufFields | undefined>;
  readonly status: Promise<Status>;
  cancel(): void;
}

const prefixBytes = 5;
const cancelCode = 8;

export function callGrpc(
  session: ClientHttp2Session,
  name: MethodName,
  request: object,
  metadata: Readonly<Record<string, string>> = {},
): GrpcCall {
  const [service, , requestType, responseType] = methods[name];
  const path = `/${services[service]}/${name}`;
  const stream = session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc", ...metadata });
  const body = jsonToProtobuf(messageLayoutOf(requestType), JSON.stringify(request));
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(body.length, 1);
  stream.end(Buffer.concat([prefix, body]));

  let status: Status = { code: 1, message: "no status" };
  const onHeaders = ({ "grpc-status": code, "grpc-message": message = "" }: IncomingHttpHeaders): void => {
    if (code !== undefined) status = { code: Number(code), message: decodeURIComponent(String(message)) };
  };
  stream.on("response", onHeaders).on("trailers", onHeaders);
  stream.on("error", ({ message }) => {
    status = { code: 1, message };
  });

  const layout = messageLayoutOf(responseType);
  const responses: ProtobufFields[] = [];
  let unread = Buffer.alloc(0);
  const first = new Promise<ProtobufFields | undefined>((resolve) => {
    stream.on("close", () => resolve(undefined));
    stream.on("data", (chunk: Buffer) => {
      unread = Buffer.concat([unread, chunk]);
      while (unread.length >= prefixBytes && unread.length >= prefixBytes + unread.readUInt32BE(1)) {
        const end = prefixBytes + unread.readUInt32BE(1);
        responses.push(messageToJson(layout, decodeMessage(layout, unread.subarray(prefixBytes, end))));
        unread = unread.subarray(end);
        resolve(responses[0]);
      }
    });
  });
  const ended = new Promise<Status>((resolve) => stream.on("close", () => resolve(status)));
  return { responses, first, status: ended, cancel: () => stream.close(cancelCode) };
}

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
