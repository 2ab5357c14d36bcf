/**
 * @module
 * The messages between Socket.IO servers. They extend those of `socket.io-adapter`'s cluster adapter.
 */

import type { BroadcastFlags, Room } from "socket.io-adapter";

export const types = {
  announcement: 1,
  heartbeat: 2,
  broadcast: 3,
  join: 4,
  leave: 5,
  disconnect: 6,
  fetch: 7,
  sockets: 8,
  serverEmit: 9,
  serverAck: 10,
  clientCount: 11,
  clientAck: 12,
  close: 13,
} as const;

type Types = typeof types;

/** The `uid` of a sender that does not count as a server. */
export const anonymous = "emitter";

/** Selects sockets. */
export interface SocketSelection {
  readonly rooms: readonly Room[];
  readonly except: readonly Room[];
  readonly flags: BroadcastFlags;
}

interface Body<Type extends keyof Types, Data> {
  readonly type: Types[Type];
  readonly data: Data;
}

export interface Heartbeat {
  readonly type: Types["heartbeat"];
  /** The server whose announcement this responds to. */
  readonly to?: string;
  /** The number of servers, if the sender has found them all. Without it, a server of the last release waits 1 s. */
  readonly servers?: number | undefined;
}

/** Is about the sender, and not about sockets. */
export type Presence = Heartbeat | { readonly type: Types["announcement"] } | { readonly type: Types["close"] };

export type Request =
  | Body<"broadcast", { packet: unknown; opts: SocketSelection; requestId?: string }>
  | Body<"join" | "leave", { rooms: Room[]; opts: SocketSelection }>
  | Body<"disconnect", { close: boolean; opts: SocketSelection }>
  | Body<"fetch", { opts: SocketSelection; requestId: string }>
  | Body<"serverEmit", { packet: unknown[]; requestId?: string }>;

export type Response =
  /** All parts but the last are anonymous, as the cluster adapter expects one response from each server. `from` names their sender. */
  | Body<"sockets", { requestId: string; sockets: unknown[]; from?: string; error?: string }>
  | Body<"serverAck" | "clientAck", { requestId: string; packet: unknown }>
  | Body<"clientCount", { requestId: string; clientCount: number }>;

export interface MessageOrigin {
  /** Identifies one namespace of one server. */
  readonly uid: string;
  readonly nsp: string;
}

export type AdapterMessage = MessageOrigin & (Presence | Request | Response);

const responseTypes: readonly number[] = [types.sockets, types.serverAck, types.clientCount, types.clientAck];

export function isResponse(message: AdapterMessage): message is MessageOrigin & Response {
  return responseTypes.includes(message.type);
}
