/**
 * @module
 * Sends the token in a node's directory to that node. The node of a single app names its directory when it rejects a
 * request. Any server can claim that, and any program can take the port of a stopped node. So before each request, the
 * directory has to name that port, and a process has to hold the directory's lock.
 */

import { InstanceDirectory } from "../../auto/directory.ts";
import { isLoopback } from "../../base/address/address.ts";
import { directoryHeader } from "../../base/http/private-node.ts";
import {
  type Transport,
  TransportError,
  type TransportRequest,
  type TransportResponse,
} from "../../client/transport/transport.ts";
import { findLocalEndpoint, type LocalEndpoint } from "../../cluster/host/local-access.ts";

const rejectionBytesMax = 64 * 1024;

export class OwnerTransport implements Transport {
  readonly protocols: readonly string[];
  readonly #network: Transport;
  /** By the origin of an endpoint. */
  readonly #directories = new Map<string, string>();
  /** By directory. Concurrent requests share a check, so they can still leave as one batch. */
  readonly #checks = new Map<string, Promise<LocalEndpoint | undefined>>();

  /** `known` is a node whose directory need not be asked for. */
  constructor(network: Transport, known?: { readonly url: string; readonly directory: string }) {
    this.protocols = network.protocols;
    this.#network = network;
    if (known !== undefined) this.#directories.set(new URL(known.url).origin, known.directory);
  }

  async request(request: TransportRequest): Promise<TransportResponse> {
    const { endpoint, headers } = request;
    if (headers["authorization"] !== undefined) return await this.#network.request(request);
    const known = this.#directories.get(endpoint.origin);
    const authorized = known === undefined ? undefined : await this.#authorize(request, known);
    if (authorized !== undefined) return await this.#network.request(authorized);
    const response = await this.#network.request(request);
    const directory = directoryIn(response, request) ?? (response.status === 401 ? known : undefined);
    if (directory === undefined) return response;
    const repeated = await this.#authorize(request, directory);
    if (repeated === undefined && directory !== known) return response;
    await response.whole(rejectionBytesMax).catch(() => undefined);
    // A node that restarts listens a moment before it writes its file.
    if (repeated === undefined) throw new TransportError(`the node of ${directory} does not run there`, false);
    this.#directories.set(endpoint.origin, directory);
    return await this.#network.request(repeated);
  }

  closeIdle(endpoint: URL, silentSinceMs?: number): void {
    this.#network.closeIdle?.(endpoint, silentSinceMs);
  }

  close(): void {
    this.#network.close();
  }

  /** Undefined unless the directory's node runs at the request's port. */
  async #authorize(request: TransportRequest, directory: string): Promise<TransportRequest | undefined> {
    const check =
      this.#checks.get(directory) ?? runningEndpointOf(directory).finally(() => this.#checks.delete(directory));
    this.#checks.set(directory, check);
    const local = await check;
    // Not the request's host: another program may listen at the other address of `localhost`.
    const endpoint = URL.parse(local?.url ?? "");
    if (endpoint?.port !== request.endpoint.port || endpoint.protocol !== request.endpoint.protocol) return undefined;
    return { ...request, endpoint, headers: { ...request.headers, authorization: `Bearer ${local?.token}` } };
  }
}

/** Undefined unless a process has the directory's lock. The file outlasts a killed app, and is copied with a project. */
export async function runningEndpointOf(directory: string): Promise<LocalEndpoint | undefined> {
  try {
    const found = findLocalEndpoint(directory);
    const release = await new InstanceDirectory(found.directory).tryLock();
    await release?.();
    return release === null ? found : undefined;
  } catch {
    return undefined;
  }
}

/** `GET /whoami` names the directory too, although it succeeds without a token. */
function directoryIn(
  { status, headers }: TransportResponse,
  { method, endpoint }: TransportRequest,
): string | undefined {
  const text = headers.get(directoryHeader);
  if (text === undefined || (status !== 401 && method !== "GET")) return undefined;
  if (endpoint.pathname !== "/" || !isLoopback(endpoint.hostname.replace(/^\[|\]$/g, ""))) return undefined;
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}
