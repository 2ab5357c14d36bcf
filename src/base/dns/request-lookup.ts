/**
 * @module
 * The lookup of an HTTP request whose agent keeps connections. A connection that is opened on a last address is retired
 * once a fresh result lacks that address: its request finishes, and it takes no other.
 *
 * While DNS fails, the lookup is repeated 2 s after each failure. Connections that were opened on a fresh result stay,
 * since DNS may list only some of a name's addresses.
 */

import type { Agent, ClientRequest } from "node:http";
import type { LookupFunction, Socket } from "node:net";
import { realTimers } from "../async/real-timers.ts";
import { codeOf } from "../errors/caught.ts";
import { foundAddresses, holdThread, startLookup } from "./lookup.ts";
import type { LookupResult } from "./lookup-memory.ts";
import { absenceCodes, freshMs, type Lookup } from "./lookup-queue.ts";

interface RequestLookupOptions {
  /** How long DNS may be silent before a last address is used. Default: `patienceMsMax`. */
  readonly patienceMs?: number | undefined;
  /** Whether the process may exit while the lookup waits for its turn. */
  readonly background?: boolean;
  /** Whether only this request may use a last address. Its connection then takes no other before the lookup has ended. */
  readonly isUrgent?: boolean;
}

/** Pass `lookup` as the request's option, and the request to `attach`. */
export class RequestLookup {
  readonly #agent: Agent | undefined;
  readonly #options: RequestLookupOptions;
  #request: ClientRequest | undefined;
  #pending: Lookup | undefined;

  constructor(agent: Agent | undefined, options: RequestLookupOptions = {}) {
    this.#agent = agent;
    this.#options = options;
  }

  /** The lookup that the request's connection waits for. */
  get pending(): Lookup | undefined {
    return this.#pending;
  }

  readonly lookup: LookupFunction = (host, options, respond) => {
    const started = startLookup(host, options, this.#options.patienceMs);
    this.#pending = started;
    started.freshOrLast.finally(this.#options.background === true ? undefined : holdThread()).then(
      ({ address, family, isLast }) => {
        this.#pending = undefined;
        if (isLast) this.#verify(started.fresh, () => startLookup(host, options).fresh);
        respond(null, address, family);
      },
      (error: Error) => {
        this.#pending = undefined;
        respond(error, []);
      },
    );
  };

  attach(request: ClientRequest): ClientRequest {
    if (request.reusedSocket) return request;
    this.#request = request;
    // The connection retains its lookup.
    return request.once("close", () => (this.#request = undefined));
  }

  #verify(fresh: Promise<LookupResult>, repeat: () => Promise<LookupResult>): void {
    const [agent, request] = [this.#agent, this.#request];
    if (agent === undefined || request === undefined) return;
    const onSocket = (socket: Socket): void => {
      verify(socket, agent, fresh, repeat);
      if (this.#options.isUrgent === true) closeWhenFreeUntil(fresh, socket);
    };
    if (request.socket) onSocket(request.socket);
    else request.once("socket", onSocket);
  }
}

function closeWhenFreeUntil(fresh: Promise<LookupResult>, socket: Socket): void {
  const close = (): void => void socket.destroy();
  socket.prependOnceListener("free", close);
  const spare = (): void => void socket.off("free", close);
  fresh.then(spare, spare);
}

/** While DNS fails, the lookup is repeated for as long as the connection is open. */
function verify(socket: Socket, agent: Agent, fresh: Promise<LookupResult>, repeat: () => Promise<LookupResult>): void {
  if (socket.destroyed) return;
  fresh.then(foundAddresses).then(
    (addresses) => retireUnlessAt(addresses, socket, agent),
    (cause: unknown) => {
      if (absenceCodes.includes(codeOf(cause))) retireUnlessAt([], socket, agent);
      else realTimers.setTimeout(() => socket.destroyed || verify(socket, agent, repeat(), repeat), freshMs).unref();
    },
  );
}

function retireUnlessAt(addresses: readonly string[], socket: Socket, agent: Agent): void {
  const retire = (): void => {
    if (!addresses.includes(socket.remoteAddress ?? "")) socket.destroy();
  };
  if (Object.values(agent.freeSockets).some((idle) => idle?.includes(socket))) retire();
  // The agent's own listener would pass the connection to the next request.
  else socket.prependOnceListener("free", retire);
}
