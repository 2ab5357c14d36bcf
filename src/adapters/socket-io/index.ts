/**
 * @module
 * `balsa/socket.io`: lets the Socket.IO servers of an app reach each other's clients.
 *
 * Relies on an internal: Socket.IO's `_onServerSideEmit`. Tested in `test/unit/adapters/socket-io.test.ts`.
 */

import { Adapter, type BroadcastOptions, type Room } from "socket.io-adapter";
import { messageOf } from "../../base/errors/caught.ts";
import { warn } from "../../base/warn.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";
import { type ChannelOptions, channelKeyOf, isDurableIn } from "../../client/recipes/channel/channel.ts";
import { badRequest } from "../../client/support/call-error.ts";
import { describeStack } from "../../client/support/thrown.ts";
import { adapterPrefixOf, type AdapterOptions as PrefixOptions } from "../prefix.ts";
import { Bus, label } from "./bus.ts";
import { NamespaceGroup } from "./group.ts";
import { type Request, type SocketSelection, types } from "./message.ts";
import { Registry } from "./registry.ts";
import { SocketListSender } from "./socket-list.ts";

export interface AdapterOptions extends PrefixOptions, ChannelOptions {}

/**
 * Returns the argument for `io.adapter()`. Servers with the same prefix (default `socket.io/`) form one group.
 *
 * - Each server sends a heartbeat per namespace after 5 idle seconds, and counts as gone after 10 to 15 s without a
 *   message.
 * - Before `fetchSockets` and acknowledgements work, a new server finds the others, which takes up to a second, or
 *   about 10 s after a crash.
 * - The history keeps durable broadcasts, but no sockets, whose handshakes have cookies. `fetchSockets` always uses
 *   messages that are not durable.
 *
 * @example
 * io.adapter(createAdapter(client, { durable: false }));
 */
export function createAdapter(client: BalsaClient, options?: AdapterOptions): (namespace: Namespace) => Adapter {
  const prefix = adapterPrefixOf(client, options, {
    adapter: "createAdapter",
    prefix: "socket.io/",
    others: ["durable"],
  });
  // The package does not export its version. This method came with 2.5.0.
  if (!("restoreSession" in Adapter.prototype))
    throw badRequest("createAdapter needs socket.io-adapter 2.5 or later, which comes with Socket.IO 4.6 or later");
  const context = internalsOf(client);
  const shared = {
    bus: new Bus(context, channelKeyOf(prefix), isDurableIn(options)),
    registry: new Registry(context.runtime, prefix),
    socketLists: new SocketListSender(),
  };
  // Socket.IO calls it with `new`, which an arrow function rejects.
  return function adapterOf(namespace) {
    return new BalsaAdapter(namespace as ServerNamespace, shared);
  };
}

interface Namespace {
  readonly name: string;
}

interface ServerNamespace extends Namespace {
  readonly server: {
    readonly opts?: { readonly connectionStateRecovery?: unknown; readonly parser?: unknown };
    readonly sockets?: { readonly adapter: unknown };
  };
  _onServerSideEmit(packet: unknown[]): void;
}

/** What the namespaces of a server share. */
interface Shared {
  readonly bus: Bus;
  readonly registry: Registry;
  readonly socketLists: SocketListSender;
}

/**
 * Acts on this server's sockets at once, as the default adapter does. So local clients never wait for the cluster, and
 * get everything in the order of the calls.
 */
class BalsaAdapter extends Adapter {
  readonly #namespace: ServerNamespace;
  readonly #shared: Shared;
  readonly #group: NamespaceGroup;

  constructor(namespace: ServerNamespace, shared: Shared) {
    super(namespace);
    const { name, server } = namespace;
    if (server.opts?.connectionStateRecovery)
      throw badRequest(`${label} cannot recover the state of a connection, so remove connectionStateRecovery`);
    const mainAdapter = name === "/" ? undefined : server.sockets?.adapter;
    const isRelated = mainAdapter instanceof BalsaAdapter && mainAdapter.#shared === shared;
    const main = isRelated ? mainAdapter.#group : undefined;
    this.#namespace = namespace;
    this.#shared = shared;
    const hasCustomParser = server.opts?.parser !== undefined;
    const onRequest = (request: Request): void => this.#onRequest(request);
    this.#group = new NamespaceGroup({ ...shared, name, main, hasCustomParser, onRequest });
  }

  override close(): Promise<void> {
    return this.#group.close();
  }

  override serverCount(): Promise<number> {
    return this.#group.count();
  }

  override broadcast(packet: unknown, opts: BroadcastOptions): void {
    if (isShared(opts)) this.#group.post({ type: types.broadcast, data: { packet, opts: plain(opts) } });
    super.broadcast(packet, opts);
  }

  override addSockets(opts: BroadcastOptions, rooms: Room[]): void {
    if (isShared(opts)) this.#group.post({ type: types.join, data: { rooms, opts: plain(opts) } });
    super.addSockets(opts, rooms);
  }

  override delSockets(opts: BroadcastOptions, rooms: Room[]): void {
    if (isShared(opts)) this.#group.post({ type: types.leave, data: { rooms, opts: plain(opts) } });
    super.delSockets(opts, rooms);
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): void {
    if (isShared(opts)) this.#group.post({ type: types.disconnect, data: { close, opts: plain(opts) } });
    super.disconnectSockets(opts, close);
  }

  /**
   * Socket.IO calls `serverCount` next, and waits for that many counts of clients. Servers may come and go meanwhile, so
   * it gets the sum once all have responded, and zeros for the rest. After a failure, its own timeout reports an error.
   */
  override broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    onClientCount: (count: number) => void,
    ack: (response: unknown) => void,
  ): void {
    let clients = 0;
    const unacknowledged = new Map<string, number>();
    const asking =
      isShared(opts) &&
      this.#group.ask({
        request: (requestId) => ({ type: types.broadcast, data: { packet, requestId, opts: plain(opts) } }),
        timeoutMs: opts.flags?.timeout,
        onResponse: ({ type, uid, data }) => {
          const added = type === types.clientCount ? data.clientCount : -1;
          if (type === types.clientAck) ack(data.packet);
          else clients += added;
          unacknowledged.set(uid, (unacknowledged.get(uid) ?? 0) + added);
          return unacknowledged.get(uid) === 0;
        },
      });
    const report = ([servers]: [number, unknown]): void => {
      for (let server = 1; server < servers; server++) onClientCount(0);
      onClientCount(clients);
    };
    Promise.all([this.serverCount(), asking])
      .then(report, () => undefined)
      .catch(warnOfCallback);
    super.broadcastWithAck(packet, opts, (count) => (clients += count), ack);
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const local = super.fetchSockets(opts);
    if (!isShared(opts)) return await local;
    const parts: unknown[][] = [];
    await this.#group.ask({
      request: (requestId) => ({ type: types.fetch, data: { requestId, opts: plain(opts) } }),
      timeoutMs: opts.flags?.timeout || undefined,
      onResponse: (response) => {
        if (response.type === types.sockets) parts.push(response.data.sockets);
        return true;
      },
    });
    return [await local, ...parts].flat();
  }

  override serverSideEmit(packet: unknown[]): void {
    const ack = packet.at(-1) as (error: unknown, responses: unknown[]) => void;
    if (typeof ack !== "function") return this.#group.post({ type: types.serverEmit, data: { packet } });
    const responses: unknown[] = [];
    const asking = this.#group.ask({
      request: (requestId) => ({ type: types.serverEmit, data: { requestId, packet: packet.slice(0, -1) } }),
      onResponse: (response) => {
        if (response.type === types.serverAck) responses.push(response.data.packet);
        return true;
      },
    });
    asking
      .then(
        () => ack(null, responses),
        (error: unknown) => ack(error, responses),
      )
      .catch(warnOfCallback);
  }

  #onRequest({ type, data }: Request): void {
    switch (type) {
      case types.broadcast:
        return this.#onBroadcast(data.packet, optionsOf(data.opts), data.requestId);
      case types.join:
        return super.addSockets(optionsOf(data.opts), data.rooms);
      case types.leave:
        return super.delSockets(optionsOf(data.opts), data.rooms);
      case types.disconnect:
        return super.disconnectSockets(optionsOf(data.opts), data.close);
      case types.fetch:
        return this.#onFetch(optionsOf(data.opts), data.requestId);
      case types.serverEmit:
        return this.#onServerEmit(data.packet, data.requestId);
    }
  }

  #onBroadcast(packet: unknown, opts: BroadcastOptions, requestId: string | undefined): void {
    if (requestId === undefined) return super.broadcast(packet, opts);
    super.broadcastWithAck(
      packet,
      opts,
      (clientCount) => this.#group.post({ type: types.clientCount, data: { requestId, clientCount } }),
      (response: unknown) => this.#group.post({ type: types.clientAck, data: { requestId, packet: response } }),
    );
  }

  #onFetch(opts: BroadcastOptions, requestId: string): void {
    super
      .fetchSockets(opts)
      .then((sockets) => this.#shared.socketLists.send(this.#group, requestId, sockets))
      .catch((cause: unknown) => this.#shared.bus.warnOfLoss(cause));
  }

  #onServerEmit(packet: unknown[], requestId: string | undefined): void {
    if (requestId === undefined) return this.#namespace._onServerSideEmit(packet);
    let hasResponded = false;
    const respond = (response: unknown): void => {
      if (!hasResponded) this.#group.post({ type: types.serverAck, data: { requestId, packet: response } });
      hasResponded = true;
    };
    this.#namespace._onServerSideEmit([...packet, respond]);
  }
}

function warnOfCallback(cause: unknown): void {
  warn(`${label}: a callback failed: ${messageOf(cause)}`, describeStack(cause));
}

function isShared({ flags }: BroadcastOptions): boolean {
  return flags?.local !== true;
}

function plain({ rooms, except = new Set(), flags = {} }: BroadcastOptions): SocketSelection {
  return { rooms: [...rooms], except: [...except], flags };
}

function optionsOf({ rooms, except, flags }: SocketSelection): BroadcastOptions {
  return { rooms: new Set(rooms), except: new Set(except), flags };
}
