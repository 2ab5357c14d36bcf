/**
 * @module
 * Finds the app's server, and sends requests to its flow route. A server is the right one if it can open a sealed probe.
 */

import http, { type ClientRequest, type IncomingMessage } from "node:http";
import https from "node:https";
import { networkInterfaces } from "node:os";
import { createWorkflowBaseUrl, globalSingleton, WORKFLOW_ROUTE_BASE } from "@workflow/utils";
import { getAllPorts } from "@workflow/utils/get-port";
import { ownPorts } from "../../base/address/own-ports.ts";
import { joinSignals } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { codeOf, messageOf } from "../../base/errors/caught.ts";
import type { TaskContext } from "../../client/tasks/task.ts";
import type { FlowRoute, RouteRequest, RouteResponse } from "./route.ts";
import { newNonce, nonceHeader, type Seal, sealedTextOf } from "./seal.ts";

/** In development, the first request compiles the route. */
const probeTimeoutMs = 60_000;
const reportPeriodMs = 30_000;
const roundMsMax = 1_000;

export class AppServer {
  readonly #route: FlowRoute;
  readonly #url: string | undefined;
  readonly #task: TaskContext;
  /** Unlike the global agents, these use no proxy. `timeout` only closes idle connections. */
  readonly #agents = { http: new http.Agent(keepAlive), https: new https.Agent(keepAlive) };
  #found: Target | undefined;
  #search: Promise<void> | undefined;

  constructor(route: FlowRoute, url: string | undefined, task: TaskContext) {
    this.#route = route;
    this.#url = url;
    this.#task = task;
  }

  /** Resolves once a server has passed a new probe, or the task has stopped. Never rejects. */
  find(): Promise<void> {
    this.#search ??= this.#searchAll().finally(() => (this.#search = undefined));
    return this.#search;
  }

  /** Undefined if it was not sent, because the server is in doubt. Rejects unless the flow route has responded. */
  async send(request: RouteRequest, signal: AbortSignal): Promise<RouteResponse | undefined> {
    const target = this.#found;
    if (target === undefined) return undefined;
    const sending = this.#connect(target, signal);
    if (sending.reusedSocket) return await exchange(sending, target, request);
    // Another server may have taken the port since the last connection, so a new one starts with a probe.
    const proof = await exchange(sending, target, { kind: "probe" }).catch(() => undefined);
    return proof && (await exchange(this.#connect(target, signal), target, request));
  }

  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  /** Probes do not wait for each other, since another listener of this process may never respond. */
  async #searchAll(): Promise<void> {
    const task = this.#task;
    const former = this.#found?.base;
    const ended = new AbortController();
    const { signal } = joinSignals([task.signal, ended.signal]);
    const probing = new Set<string>();
    let seal: Seal | undefined;
    let reason = "no server has responded";
    const probe = async (target: Target): Promise<void> => {
      const limited = joinSignals([signal, AbortSignal.timeout(probeTimeoutMs)]);
      try {
        await exchange(this.#connect(target, limited.signal), target, { kind: "probe" });
        this.#found ??= target;
        sharePort(this.#found.base);
        ended.abort();
      } catch (cause) {
        if (this.#url !== undefined || codeOf(cause) !== "ECONNREFUSED") reason = `${target.base}: ${messageOf(cause)}`;
      }
      limited.release();
      probing.delete(target.base);
    };
    this.#found = undefined;
    void this.#reportUntil(signal, () => reason);
    for (let round = 0; !signal.aborted; round++) {
      seal ??= await this.#route.loadSeal(task.signal).catch((cause: unknown) => void (reason = messageOf(cause)));
      const bases = round === 0 && former !== undefined ? [former] : await this.#candidates(round);
      for (const base of bases)
        if (seal !== undefined && !probing.has(base) && probing.add(base)) void probe({ base, seal });
      await sleep(Math.min(50 * 2 ** round, roundMsMax), signal);
    }
  }

  async #reportUntil(found: AbortSignal, reason: () => string): Promise<void> {
    await this.#task.sleep(reportPeriodMs, found);
    while (!found.aborted) {
      const advice = "Set the option url to the app's address, with any base path";
      const message = `this process runs no workflows, because it has not found its flow route (${reason()}). ${advice}`;
      this.#task.report(new BalsaError("UNREACHABLE", message));
      await this.#task.sleep(10 * reportPeriodMs, found);
    }
  }

  /** Without `url`: `PORT` first, and then each port of this process that is not a node's, at each own address. */
  async #candidates(round: number): Promise<string[]> {
    if (this.#url !== undefined) return [this.#url];
    const given = Number(process.env["PORT"]);
    const ports = new Set(Number.isInteger(given) && given > 0 && given < 2 ** 16 ? [given] : []);
    if (ports.size === 0 || round > 1) for (const port of await getAllPorts()) ports.add(port);
    const hosts = ownHosts();
    return [...ports.difference(ownPorts)].flatMap((port) =>
      hosts.map((host) => createWorkflowBaseUrl(`http://${host}:${port}`)),
    );
  }

  /** Not `fetch`, which gives up on a response after five minutes. */
  #connect({ base }: Target, signal: AbortSignal): ClientRequest {
    const [transport, agent] = base.startsWith("https:") ? [https, this.#agents.https] : [http, this.#agents.http];
    return transport.request(`${base}${WORKFLOW_ROUTE_BASE}/flow`, { method: "POST", agent, signal });
  }
}

async function exchange(sending: ClientRequest, { seal }: Target, request: RouteRequest): Promise<RouteResponse> {
  const nonce = newNonce();
  const runId = request.kind === "delivery" ? request.message.runId : undefined;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    sending.on("response", resolve).on("error", reject);
    sending.setHeader("content-type", "application/json").setHeader(nonceHeader, nonce);
    sending.end(seal.close(request, `request ${nonce}`, runId));
  });
  const { socket, statusCode } = response;
  const opened = seal.open(await sealedTextOf(response), `response ${nonce}`);
  if (opened !== undefined) return opened as RouteResponse;
  socket.destroy();
  throw new Error(`a response with status ${statusCode} is not from this World`);
}

/**
 * Without `PORT`, the SDK would probe every port of this process for the address of its webhooks, a node's too.
 *
 * Relies on an internal: the global in which the SDK keeps that port. Tested in `test/project/install/workflows-example.test.ts`.
 */
function sharePort(base: string): void {
  const { hostname, port } = new URL(base);
  if (process.env["PORT"] || port === "" || !["localhost", ...ownHosts()].includes(hostname)) return;
  globalSingleton("@workflow/core//devServerPort", 2, (): { cachedPort?: number } => ({})).cachedPort = Number(port);
}

interface Target {
  readonly base: string;
  readonly seal: Seal;
}

const keepAlive = { keepAlive: true, timeout: 4_000 };

function ownHosts(): string[] {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((all = []) => all.filter(({ scopeid }) => !scopeid));
    return addresses.map(({ address, family }) => (family === "IPv6" ? `[${address}]` : address));
  } catch {
    // A sandbox or a shortage of descriptors.
    return ["127.0.0.1"];
  }
}
