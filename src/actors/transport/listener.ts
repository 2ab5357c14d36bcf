/**
 * @module
 * Accepts connections and validates their handshakes. An unidentified connection holds a few KiB and one of a few
 * slots, for a few seconds at most.
 */

import { createServer, type Server, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Address, formatAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { onFirstByte } from "../../base/tls/secure-server.ts";
import type { LinkContext } from "./link-context.ts";
import type { LogLevel } from "./quiet-log.ts";
import { FrameReader } from "./wire/frame.ts";
import {
  encodeHelloAnswer,
  type Hello,
  parseHello,
  parseHelloAnswer,
  type Refusal,
  refusalOf,
  type VersionedHello,
} from "./wire/handshake.ts";
import { orProtocolError, PeerProtocolError } from "./wire/protocol-error.ts";

/** A connection whose handshake has had no response yet. */
interface Stranger {
  /** The socket to write to: the accepted one, or its TLS wrapper. */
  socket: Socket;
  /** The same socket, if it has TLS. */
  secure: TLSSocket | null;
  readonly address: string;
  readonly timer: NodeJS.Timeout;
  /** Set while fault injection withholds the handshake response. */
  held: boolean;
  /** Stops tracking the socket, which is then handed over or destroyed. */
  release(): void;
}

export interface ListenerHandlers {
  /** Called once the handshake is accepted and the response is sent. The handler owns the socket from now on. */
  onWelcome(socket: Socket, hello: Hello): void;
  /** The incarnation of this node's data directory, sent in the response. */
  readonly incarnation: string;
  /** The number of accepted connections that have completed the handshake. */
  establishedCount(): number;
}

export class Listener {
  readonly #context: LinkContext;
  readonly #handlers: ListenerHandlers;
  readonly #server: Server;
  /** Oldest first. */
  readonly #strangers = new Set<Stranger>();

  constructor(context: LinkContext, handlers: ListenerHandlers) {
    this.#context = context;
    this.#handlers = handlers;
    this.#server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: 10_000 }, (socket) =>
      this.#onConnection(socket),
    );
    this.#server.maxConnections = context.limits.connectionsMax + context.limits.strangersMax;
    this.#server.on("drop", (dropped) => {
      const message = `a connection from ${dropped?.remoteAddress ?? "somewhere"} is dropped: this node has reached its connection limit`;
      context.log.say("warn", "drop", message, {});
    });
  }

  /** Resolves with the port; rejects with `StartError` if it cannot be bound. */
  listen(address: Address): Promise<number> {
    return new Promise((resolve, reject) => {
      const onError = (error: NodeJS.ErrnoException): void => {
        const text = formatAddress(address);
        const why = error.code === "EADDRINUSE" ? "the port is in use" : error.message;
        reject(new StartError(`cannot listen for peers on ${text}: ${why}`, { cause: error }));
      };
      this.#server.once("error", onError);
      this.#server.listen({ host: address.host, port: address.port }, () => {
        this.#server.off("error", onError);
        // A later error affects one accept (out of descriptors), not the listener.
        this.#server.on("error", (error) => {
          this.#context.log.say("error", "listener", `a peer could not be accepted: ${error.message}`, {});
        });
        const bound = this.#server.address();
        resolve(typeof bound === "object" && bound !== null ? bound.port : address.port);
      });
    });
  }

  /** Closes the connections that fault injection has held, so that their peers dial again. */
  dropHeld(): void {
    for (const stranger of this.#strangers) if (stranger.held) this.#drop(stranger);
  }

  /** Resolves when the listener is closed. The owners of established connections must close those. */
  close(): Promise<void> {
    for (const stranger of this.#strangers) this.#drop(stranger);
    return new Promise((resolve) => {
      this.#server.close(() => resolve());
    });
  }

  #onConnection(socket: Socket): void {
    const { limits, log, tls, keeper } = this.#context;
    const reader = new FrameReader(limits.helloBytesMax);
    const address = socket.remoteAddress ?? "somewhere";
    const onData = (chunk: Buffer): void => this.#onChunk(stranger, reader, chunk);
    const onError = (): void => undefined;
    const onClose = (): void => this.#drop(stranger);
    const timer = setTimeout(() => {
      const message = `a connection from ${address} is closed: it sent no handshake within ${limits.helloTimeoutMs} ms`;
      log.say("info", `mute ${address}`, message, { address });
      this.#drop(stranger);
    }, limits.helloTimeoutMs);
    const stranger: Stranger = {
      socket,
      secure: null,
      address,
      timer,
      held: false,
      release: () => {
        clearTimeout(timer);
        this.#strangers.delete(stranger);
        socket.off("close", onClose);
        stranger.socket.off("data", onData);
      },
    };
    socket.on("error", onError).on("close", onClose);
    onFirstByte(socket, (isTls) => {
      if (!isTls) {
        socket.on("data", onData);
        return;
      }
      if (tls.mode === "off") {
        const detail = `it uses TLS, and ${keeper.nodeId} does not accept it: start ${keeper.nodeId} with --peer-tls both`;
        // Only `info`: a node in mode `both` always tries TLS first.
        this.#refuse(stranger, undefined, { code: "wrongProtocol", detail }, "info");
        return;
      }
      tls.accept(socket, (secure) => {
        stranger.socket = secure;
        stranger.secure = secure;
        secure.on("data", onData).on("error", onError);
      });
    });
    this.#strangers.add(stranger);
    const [oldest] = this.#strangers;
    if (this.#strangers.size > limits.strangersMax && oldest !== undefined) this.#drop(oldest);
  }

  #onChunk(stranger: Stranger, reader: FrameReader, chunk: Buffer): void {
    if (stranger.held) return;
    const frames = orProtocolError("frameMalformed", () => reader.push(chunk));
    if (frames instanceof PeerProtocolError) {
      this.#refuse(stranger, undefined, { code: "wrongProtocol", detail: `its first frame is invalid: ${frames.message}` });
      return;
    }
    const first = frames[0];
    if (first === undefined) return;
    const objection = stranger.secure === null ? null : parseHelloAnswer(first);
    if (objection?.accepted === false && objection.version !== undefined) {
      this.#onObjection(stranger, objection);
      return;
    }
    const hello = parseHello(first);
    if ("code" in hello) {
      this.#refuse(stranger, undefined, hello);
    } else if (frames.length > 1 || !reader.isBetweenFrames) {
      this.#refuse(stranger, hello, { code: "wrongProtocol", detail: "it sent more data before the handshake response" });
    } else {
      this.#onHello(stranger, hello);
    }
  }

  #onHello(stranger: Stranger, hello: VersionedHello): void {
    const { keeper, limits, counters } = this.#context;
    const refusal = this.#refusalOfWay(stranger, hello) ?? refusalOf(hello, keeper);
    if (refusal !== undefined) {
      this.#refuse(stranger, hello, refusal);
    } else if (this.#context.isCut(hello.from)) {
      stranger.held = true;
    } else if (this.#handlers.establishedCount() >= limits.connectionsMax) {
      this.#refuse(stranger, hello, {
        code: "tooManyConnections",
        detail: `this node accepts at most ${limits.connectionsMax} connections`,
      });
    } else {
      stranger.release();
      counters.accepted += 1;
      const { nodeId, levelMax } = keeper;
      const answer = { accepted: true, nodeId, incarnation: this.#handlers.incarnation, levelMax } as const;
      stranger.socket.write(encodeHelloAnswer(answer, hello.version));
      this.#handlers.onWelcome(stranger.socket, hello);
    }
  }

  /** Checks the connection's certificate, or that a plain connection is allowed. */
  #refusalOfWay({ secure }: Stranger, { from }: Hello): Refusal | undefined {
    const { tls, keeper } = this.#context;
    if (secure !== null) return tls.refusalOf(from, secure);
    if (tls.mode !== "required") return undefined;
    const detail =
      `${from} does not use TLS, and ${keeper.nodeId} requires it: start ${from} with --peer-tls-cert, ` +
      "--peer-tls-key and --peer-tls-ca";
    return { code: "wrongProtocol", detail };
  }

  /** Handles a rejection that arrives instead of a handshake: the dialer does not accept this node's certificate. */
  #onObjection(stranger: Stranger, { code, detail }: Refusal): void {
    const { counters, log } = this.#context;
    const { address, secure } = stranger;
    counters.hellosRefused += 1;
    // Text from an unauthenticated client is not logged.
    const why = secure?.authorized === true ? `: ${detail}` : "";
    const message = `a node at ${address} has dialled this one and rejects it (${code})${why}`;
    log.say("warn", `objection ${address} ${code}`, message, { address, code });
    this.#drop(stranger);
  }

  #refuse(stranger: Stranger, hello: VersionedHello | undefined, refusal: Refusal, level: LogLevel = "warn"): void {
    const { counters, log } = this.#context;
    const { address, socket } = stranger;
    const { code, detail } = refusal;
    counters.hellosRefused += 1;
    const who = hello === undefined ? "a connection" : `peer ${hello.from}`;
    const peer = hello?.from ?? null;
    const message = `${who} from ${address} is rejected (${code}): ${detail}`;
    log.say(level, `reject ${peer ?? address} ${code}`, message, { peer, address, code });
    stranger.release();
    socket.end(encodeHelloAnswer({ accepted: false, code, detail }, hello?.version));
    socket.destroySoon();
  }

  #drop(stranger: Stranger): void {
    stranger.release();
    stranger.socket.destroy();
  }
}
