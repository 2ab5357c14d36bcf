/**
 * @module
 * The app's flow route, where the SDK runs workflows and steps. A worker calls it over HTTP, because only a request makes
 * a framework load that code.
 *
 * Relies on an internal: the SDK's registry of steps. Tested in `test/project/install/workflow.ts`.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { MessageId, World } from "@workflow/world";
import { messageOf } from "../../base/errors/caught.ts";
import { itemIn } from "../../client/api/transaction.ts";
import type { EventRequest } from "../log/create-events.ts";
import { runIn } from "../log/records.ts";
import { unpack } from "../payloads.ts";
import { type Store, worldError } from "../store.ts";
import { bodyOf, type Message } from "./message.ts";
import { nonceHeader, Seal, sealedTextOf } from "./seal.ts";

export type Handler = Parameters<World["createQueueHandler"]>[1];

export type RouteRequest =
  | { readonly kind: "probe" }
  /** With `mayLeave`, a process that lacks the message's code does not fail the run. */
  | { readonly kind: "delivery"; readonly message: Message; readonly mayLeave: boolean };

export type RouteResponse =
  | { readonly kind: "done" }
  /** The SDK wants the same message again. After 0 seconds, that is no further attempt. */
  | { readonly kind: "again"; readonly seconds: number }
  | { readonly kind: "lacksCode" }
  | { readonly kind: "failed"; readonly error: string };

interface Delivery {
  readonly runId: string;
  readonly mayLeave: boolean;
  lacksCode: boolean;
}

/** Shared by all Worlds, since the SDK may write through another one after a reload. */
const currentDelivery = new AsyncLocalStorage<Delivery>();

const errorLengthMax = 2_000;

export class FlowRoute {
  /** The route of the World that has replaced this one. The SDK keeps the first handler that it was given. */
  successor: Pick<FlowRoute, "respond"> | undefined;
  readonly #store: Store;
  #seal: Seal | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Reads the secret again, since a cluster that was replaced may have another. */
  async loadSeal(signal: AbortSignal): Promise<Seal> {
    this.#seal = await Seal.load(this.#store.until(signal));
    return this.#seal;
  }

  async respond(incoming: Request, prefix: string, handler: Handler): Promise<Response> {
    if (this.successor !== undefined) return await this.successor.respond(incoming, prefix, handler);
    const nonce = incoming.headers.get(nonceHeader);
    const seal = nonce === null ? undefined : (this.#seal ?? (await this.loadSeal(incoming.signal)));
    const request = seal?.open(await sealedTextOf(incoming.body), `request ${nonce}`) as RouteRequest | undefined;
    if (seal === undefined || request === undefined)
      return Response.json({ error: "Only the workers of this app's World may call this route" }, { status: 401 });
    const response = request.kind === "probe" ? { kind: "done" } : await this.#deliver(request, prefix, handler);
    const init = { status: response.kind === "failed" ? 500 : 200, headers: { "content-type": "application/json" } };
    return new Response(seal.close(response, `response ${nonce}`), init);
  }

  async #deliver(
    { message, mayLeave }: RouteRequest & { kind: "delivery" },
    prefix: string,
    handler: Handler,
  ): Promise<RouteResponse> {
    const { runId, queueName, messageId, deliveries, uncounted, sentAtMs } = message;
    if (!queueName.startsWith(prefix)) return { kind: "lacksCode" };
    const delivery = { runId, mayLeave, lacksCode: false };
    const counts = { deliveryCount: deliveries, attempt: deliveries - uncounted };
    const about = { queueName, messageId: messageId as MessageId, createdAt: new Date(sentAtMs), ...counts };
    try {
      const payload = await unpack(this.#store, runId, bodyOf(message));
      const result = await currentDelivery.run(delivery, () => handler(payload, about));
      const seconds = (result as { timeoutSeconds?: number } | undefined)?.timeoutSeconds;
      if (delivery.lacksCode) return { kind: "lacksCode" };
      return seconds === undefined
        ? { kind: "done" }
        : { kind: "again", seconds: Number.isFinite(seconds) ? seconds : 900 };
    } catch (cause) {
      if (delivery.lacksCode) return { kind: "lacksCode" };
      if (await this.#isObsolete(message).catch(() => false)) return { kind: "done" };
      return { kind: "failed", error: messageOf(cause).slice(0, errorLengthMax) };
    }
  }

  /** Whether the message's run is gone or cancelled, so that no delivery can succeed. */
  async #isObsolete({ runId, startsRun }: Message): Promise<boolean> {
    const { keys } = this.#store;
    const results = await this.#store.read([keys.gone(runId), keys.run(runId)].map((key) => ({ get: { key } })));
    const [gone, run] = results.map(itemIn);
    return gone !== undefined || (run === undefined ? !startsRun : runIn(run)?.status === "cancelled");
  }
}

/**
 * Throws instead of letting the SDK record that this process lacks a workflow or a step: in a rolling deploy, another
 * one may have it. A step's start is rejected too, since it would use up an attempt.
 */
export function checkEvent(runId: string | null, { eventType, eventData = {} }: EventRequest): void {
  const delivery = currentDelivery.getStore();
  if (delivery?.mayLeave !== true || delivery.runId !== runId) return;
  const { stepName, errorCode } = eventData;
  const lacksWorkflow = eventType === "run_failed" && errorCode === "WORKFLOW_NOT_REGISTERED";
  const lacksStep = /^step_(started|failed)$/.test(eventType) && typeof stepName === "string" && !hasStep(stepName);
  const failsOfRejection = delivery.lacksCode && /^(run_failed|step_failed|step_retrying)$/.test(eventType);
  if (!lacksWorkflow && !lacksStep && !failsOfRejection) return;
  delivery.lacksCode = true;
  // After a status from 500 on, the SDK would repeat the write for minutes, and the message would stay here.
  throw worldError(`This process lacks code of run ${runId}, and leaves it to the others`, 424);
}

/** The SDK also finds a step below another root folder, and its built-in steps by their bare names. */
function hasStep(name: string): boolean {
  const steps = Reflect.get(globalThis, Symbol.for("@workflow/core//registeredSteps")) as
    | Map<string, unknown>
    | undefined;
  if (steps === undefined || steps.has(name)) return true;
  const withoutRoot = (id: string): string => id.replace(/^step\/\/\.\/(example\/|src\/)?/, "");
  return steps.keys().some((id) => id.endsWith(`//${name}`) || withoutRoot(id) === withoutRoot(name));
}
