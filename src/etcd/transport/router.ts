/**
 * @module
 * Admits each call, authenticates it, and passes it to the handler of its method.
 */

import { ambientFields } from "../../base/http/cors.ts";
import { isObject } from "../../base/json/object.ts";
import type { Guard, GuardedRequest } from "../../server/listener/guard.ts";
import type { Call } from "../../server/service/auth/access.ts";
import type { EtcdContext } from "../context.ts";
import { EtcdError, etcdError } from "../errors.ts";
import { type EtcdMethod, type Handlers, methods, pagePaths, services } from "../methods.ts";
import type { PlainGet } from "../rpc.ts";
import { messageLayoutOf, type ProtobufFields } from "../schema/layout.ts";
import { enums } from "../schema/table.ts";
import { EtcdCall, type KeyAccess, type Port, type Signature } from "./call.ts";
import type { GatewayWire } from "./gateway.ts";
import { type GrpcWire, parseGrpcTimeoutMs } from "./grpc.ts";

/** `Handlers` has checked each handler against the messages of its method, which the codec then follows. */
interface UntypedHandlers {
  readonly [name: string]:
    | { handle(context: EtcdContext, call: unknown, request?: unknown): void }["handle"]
    | undefined;
}

interface Route extends Signature {
  readonly isAnonymous: boolean;
  readonly handler: NonNullable<UntypedHandlers[string]>;
}

const gatewayPrefixes = ["/v3/", "/v3beta/", "/v3alpha/"];
const preflightHeaders = {
  "access-control-allow-methods": "GET, POST",
  "access-control-allow-headers": `Authorization, Content-Type, Accept, Grpc-Timeout, Grpc-Metadata-Hasleader, ${ambientFields}`,
  "access-control-max-age": "600",
};

export class EtcdRouter {
  readonly #context: EtcdContext;
  readonly #handlers: Handlers;
  readonly #port: Port;
  readonly #guard: Guard;
  readonly #grpcRoutes = new Map<string, Route>();
  readonly #gatewayRoutes = new Map<string, Route>();

  constructor(context: EtcdContext, handlers: Handlers, port: Port, guard: Guard) {
    this.#context = context;
    this.#handlers = handlers;
    this.#port = port;
    this.#guard = guard;
    const untyped: UntypedHandlers = { Check: checkHealth, ...handlers };
    for (const [name, [service, kind, request, response, ...jsonPaths]] of Object.entries<EtcdMethod>(methods)) {
      const handler = untyped[name];
      if (handler === undefined) continue;
      const route: Route = {
        name,
        handler,
        isAnonymous: kind === "anonymous",
        request: messageLayoutOf(request),
        response: messageLayoutOf(response),
        hasManyRequests: kind === "bidiStream",
        hasManyResponses: kind === "bidiStream" || kind === "serverStream",
      };
      this.#grpcRoutes.set(`/${services[service]}/${name}`, route);
      for (const prefix of gatewayPrefixes) for (const path of jsonPaths) this.#gatewayRoutes.set(prefix + path, route);
    }
  }

  /** Never throws. */
  onGrpc(wire: GrpcWire, guarded: GuardedRequest): void {
    const call = new EtcdCall(this.#port, wire);
    try {
      this.#guard.admit(guarded);
      const { path, headers } = wire;
      const route = this.#grpcRoutes.get(path);
      if (route === undefined) throw unknownMethod(path);
      const encoding = headers["grpc-encoding"] ?? "identity";
      if (encoding !== "identity")
        throw new EtcdError(
          "unimplemented",
          `grpc: Decompressor is not installed for grpc-encoding "${String(encoding)}"`,
        );
      this.#start(call, route);
    } catch (error) {
      call.fail(error);
    }
  }

  /** Never throws. */
  onGateway(wire: GatewayWire, guarded: GuardedRequest): void {
    const call = new EtcdCall(this.#port, wire);
    try {
      const origin = this.#guard.admit(guarded);
      if (origin !== "") Object.assign(wire.responseHeaders, { "access-control-allow-origin": origin, vary: "Origin" });
      if (origin !== "" && wire.method === "OPTIONS") {
        Object.assign(wire.responseHeaders, preflightHeaders);
        return call.end();
      }
      const route = this.#gatewayRoutes.get(wire.path);
      if (route === undefined) return this.#onPage(call, wire);
      requireMethod(wire, ["POST"]);
      if ((wire.headers["content-encoding"] ?? "identity") !== "identity") {
        wire.status = 415;
        throw new EtcdError("invalidArgument", "balsa: send the body without Content-Encoding");
      }
      this.#start(call, route);
    } catch (error) {
      call.fail(error);
    }
  }

  #onPage(call: EtcdCall, wire: GatewayWire): void {
    const path = pagePaths.find((known) => known === wire.path);
    const handler = path === undefined ? undefined : this.#handlers[path];
    if (handler === undefined) throw notOffered(wire.path) ?? new EtcdError("notFound", "Not Found", "ROUTE_NOT_FOUND");
    requireMethod(wire, ["GET", "HEAD"]);
    this.#admit(call);
    const page: PlainGet = Object.assign(call, {
      respond(status: number, body: string | object): void {
        if (!call.isOpen) return;
        wire.status = status;
        if (typeof body === "string") wire.responseHeaders["content-type"] = "text/plain; charset=utf-8";
        call.endWith(Buffer.from(typeof body === "string" ? body : JSON.stringify(body)));
      },
    });
    handler(this.#context, page, new URLSearchParams(wire.query));
  }

  #admit(call: EtcdCall): void {
    const { calls, limits, service } = this.#port;
    if (calls.all.size > limits.callsMax) throw etcdError("tooManyRequests", "OVERLOADED");
    const { headers } = call.wire;
    const timeout = headers["grpc-timeout"];
    if (timeout !== undefined) {
      const timeoutMs = parseGrpcTimeoutMs(String(timeout));
      if (timeoutMs === undefined) throw new EtcdError("invalidArgument", "balsa: grpc-timeout is malformed");
      call.deadlineMs = call.startedAtMs + timeoutMs;
    }
    call.needsLeader = (headers["hasleader"] ?? headers["grpc-metadata-hasleader"]) === "true";
    if (call.needsLeader && !service.hasLeader) throw etcdError("noLeader", "NO_LEADER");
  }

  /** No message is decoded before the call is authenticated. */
  #start(call: EtcdCall, route: Route): void {
    call.signature = route;
    this.#admit(call);
    const { opening } = this.#context;
    if (opening === undefined) return this.#authenticate(call, route);
    opening.then(() => call.isOpen && this.#authenticate(call, route)).catch((error: unknown) => call.fail(error));
  }

  #authenticate(call: EtcdCall, route: Route): void {
    if (route.isAnonymous) return this.#run(call, route, call);
    call.authenticate((authenticated) => {
      if (route.hasManyResponses) call.stopWatchingCredentials = authenticated.abortOnRevocation();
      this.#run(call, route, authenticated);
    });
  }

  #run(call: EtcdCall, route: Route, argument: Call | EtcdCall): void {
    const context = this.#context;
    if (route.hasManyRequests) route.handler(context, argument);
    else
      call.onMessage = (request): void => {
        if (call.requestBytes > context.options.requestBytesMax && !onlyReads(route, request))
          throw etcdError("requestTooLarge", "VALUE_TOO_LARGE");
        call.schedule(effectOf(route, request), () => route.handler(context, argument, request));
      };
    call.begin();
  }
}

/** etcd applies its limit to the requests that go through its log. */
function onlyReads({ name }: Route, { success, failure }: ProtobufFields): boolean {
  if (name !== "Txn") return name === "Range";
  return [success, failure].flat().every((operation) => isObject(operation) && operation["requestRange"] !== undefined);
}

function effectOf({ name }: Route, request: ProtobufFields): KeyAccess {
  if (name === "Txn") return changesKeys(request) ? "write" : "read";
  if (name === "Put" || name === "DeleteRange") return "write";
  return name === "Range" ? "read" : "other";
}

function changesKeys({ success, failure }: ProtobufFields): boolean {
  return [success, failure].flat().some((operation) => {
    if (!isObject(operation) || operation["requestRange"] !== undefined) return false;
    const nested = operation["requestTxn"];
    return !isObject(nested) || changesKeys(nested);
  });
}

function requireMethod(wire: GatewayWire, allowed: readonly string[]): void {
  if (allowed.includes(wire.method)) return;
  wire.status = 405;
  wire.responseHeaders.allow = allowed.join(", ");
  throw new EtcdError("unimplemented", "Method Not Allowed", "METHOD_NOT_ALLOWED");
}

function unknownMethod(path: string): EtcdError {
  return notOffered(path) ?? new EtcdError("unimplemented", `unknown method ${path.slice(0, 100)}`, "ROUTE_NOT_FOUND");
}

/** gRPC's own health service. As in etcd, it tells only whether the node serves, with or without a leader. */
const checkHealth: NonNullable<Handlers["Check"]> = ({ service }, rpc, request) => {
  if (request.service !== "") throw new EtcdError("notFound", "unknown service");
  rpc.respond({ status: service.stopping ? enums.ServingStatus.NOT_SERVING : enums.ServingStatus.SERVING });
};

const tokens =
  "Balsa has tokens instead of users and roles: use balsa token create, balsa token list and balsa token revoke";

/** Each pattern matches the gRPC path and the JSON path. The first match counts. */
const advice: readonly (readonly [RegExp, string])[] = [
  [/\/member\/?add$/i, "use balsa member add"],
  [/\/member\/?remove$/i, "use balsa member remove"],
  [/\/member\/?update$/i, "use balsa member update"],
  [/\/member\/?promote$/i, "use balsa member promote"],
  [/\/downgrade$/i, "use balsa snapshot save and balsa snapshot restore"],
  [/\/auth\/?(enable|disable)$/i, "use balsa serve --tokens required, accepted or off"],
  [/^\/(etcdserverpb\.Auth\/(User|Role)|v3\w*\/auth\/(user|role)\/)/, tokens],
];

/**
 * The error for a method of etcd that Balsa does not offer. It names the command that does the job.
 * Undefined if `path` is not a method of etcd.
 */
export function notOffered(path: string): EtcdError | undefined {
  const [, text] = advice.find(([pattern]) => pattern.test(path)) ?? [];
  if (text === undefined) return undefined;
  return new EtcdError("unimplemented", `balsa: ${path.slice(0, 100)} is not offered; ${text}`);
}
