/**
 * @module
 * A TCP proxy on loopback that can delay, hold or reset its connections.
 */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** Read for each chunk, so they may change at any time. */
export interface ProxyFaults {
  delayMs?: number;
  /** How many bytes of this chunk to deliver before the connection is reset. Undefined: all, and no reset. */
  readonly resetAfter?: (chunk: Buffer, isResponse: boolean) => number | undefined;
  /** Decides when a new connection opens. Default: at once. */
  readonly onConnection?: (connection: ProxyConnection) => void;
}

export class FaultProxy {
  /** The loopback port to forward to. Connections are closed while it is unknown. */
  targetPort: number | undefined;
  readonly #server = createServer({ noDelay: true });
  readonly #clients = new Set<Socket>();

  /** Listens on a free port. */
  static async listen(faults: ProxyFaults, targetPort?: number): Promise<FaultProxy> {
    const proxy = new FaultProxy();
    proxy.targetPort = targetPort;
    proxy.#server.on("connection", (client) => proxy.#accept(client, faults));
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(client: Socket, faults: ProxyFaults): void {
    this.#clients.add(client);
    client.on("error", () => undefined).once("close", () => this.#clients.delete(client));
    if (this.targetPort === undefined) return void client.destroy();
    const connection = new ProxyConnection(client, this.targetPort, faults);
    if (faults.onConnection === undefined) connection.open();
    else faults.onConnection(connection);
  }
}

/** When either side closes, so does the other. */
export class ProxyConnection {
  readonly client: Socket;
  readonly #targetPort: number;
  readonly #faults: ProxyFaults;
  #target: Socket | undefined;
  #isHeld = false;

  constructor(client: Socket, targetPort: number, faults: ProxyFaults) {
    this.client = client;
    this.#targetPort = targetPort;
    this.#faults = faults;
  }

  /** Lets bytes pass. The first call connects to the target. */
  open(): void {
    if (this.client.destroyed) return;
    this.#isHeld = false;
    this.#target ??= this.#connect();
    this.client.resume();
    this.#target.resume();
  }

  /** Stops both directions until `open`. No bytes are lost. */
  hold(): void {
    this.#isHeld = true;
    this.client.pause();
    this.#target?.pause();
  }

  #connect(): Socket {
    const target = connect({ host: "127.0.0.1", port: this.#targetPort, noDelay: true }).on("error", () => undefined);
    this.#forward(this.client, target);
    this.#forward(target, this.client);
    return target;
  }

  #forward(source: Socket, sink: Socket): void {
    const onData = (chunk: Buffer): void => {
      const length = this.#faults.resetAfter?.(chunk, sink === this.client);
      if (length !== undefined) source.off("data", onData).pause();
      const deliver = (): void => {
        if (sink.destroyed) return;
        if (!sink.write(chunk.subarray(0, length))) source.pause();
        if (length !== undefined) sink.destroySoon();
      };
      const { delayMs = 0 } = this.#faults;
      if (delayMs > 0) setTimeout(deliver, delayMs);
      else deliver();
    };
    source.on("data", onData).once("close", () => sink.destroy());
    sink.on("drain", () => this.#isHeld || source.resume());
  }
}
