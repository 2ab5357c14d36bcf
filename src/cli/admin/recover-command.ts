/**
 * @module
 * `balsa recover`: starts a new cluster from one node's data, after its cluster has permanently lost its majority.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { holdsNoData } from "../../auto/decide/forgetting.ts";
import { parseStatus } from "../../auto/decide/format.ts";
import type { InstanceStatus } from "../../auto/decide/types.ts";
import { formatAddress, parseDialledAddress } from "../../base/address/address.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError, StorageError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { isNodeError, proxyRejections } from "../../base/http/proxy-response.ts";
import { parseJsonFields } from "../../base/json/lenient.ts";
import { NodeTransport } from "../../client/transport/node-transport.ts";
import { Cancellation, type Transport, TransportError } from "../../client/transport/transport.ts";
import { readLocalEndpoint } from "../../cluster/host/local-access.ts";
import { detailOf, type JsonResponse } from "../../cluster/join/http-exchange.ts";
import { recover, type Survivor } from "../../cluster/offline/recover.ts";
import { readSettings } from "../args/config-file.ts";
import { type Flags, UsageError } from "../args/resolve.ts";
import { secretOf } from "../args/secret-flags.ts";
import { clientSettings, restoreSettings } from "../args/settings.ts";
import { printFields, updateReadProgress } from "../backup/backup-print.ts";
import { confirmLoss } from "../io/confirm.ts";
import { listFlag, openClient, outputOf, printNotice, textFlag } from "../io/open-client.ts";
import { OwnerTransport } from "../io/owner-transport.ts";
import { withProgressText } from "../io/progress.ts";
import { isSameAddress } from "../status/survey.ts";
import { awaitFounding, forgettingNotice, originNotice } from "./recover-founding.ts";

/**
 * Returns the exit code: 0, or 1 if it was declined or the disk failed. Throws a StartError if the directory must not
 * be recovered.
 */
export async function runRecover(flags: Flags): Promise<number> {
  // Only the flag counts: BALSA_ENDPOINTS may be set for other commands.
  if (flags["endpoints"] !== undefined) return await recoverRunning(flags);
  if (flags["dead"] !== undefined) throw new UsageError("--dead needs --endpoints");
  const settings = readSettings(restoreSettings, flags);
  const data = settings.requiredText("data");
  try {
    const recovered = await withProgressText(`reading ${data}`, (progress) =>
      recover({
        data,
        nodeId: settings.text("id"),
        shouldProceed: (survivor) => confirmRecovery(survivor, flags),
        onRead: (file) => updateReadProgress(progress, data, file),
      }),
    );
    if (recovered === null) return 1;
    const { nodeId, newClusterId, newRevision, keys, leases } = recovered;
    printFields(outputOf(flags), { clusterId: newClusterId, revision: newRevision, keys, leases });
    const how = existsSync(join(data, "auto"))
      ? ", and the other voters on empty directories"
      : ` (balsa serve --id ${nodeId} --data ${shellWord(data)}), and the others on empty directories with --join`;
    printNotice(
      `${data} is the first node of a new cluster. Start it as before${how}. ` +
        "What it replaces is kept there as *.replaced; remove it when all is well",
    );
    return 0;
  } catch (cause) {
    if (!(cause instanceof StorageError)) throw cause;
    printNotice(cause.message);
    return 1;
  }
}

async function confirmRecovery(survivor: Survivor, flags: Flags): Promise<boolean> {
  const { nodeId, others, revision, keys, logLoss, stateDamage } = survivor;
  if (stateDamage !== undefined)
    printNotice(`The state is damaged and cannot be rebuilt, so keys may be missing or outdated: ${stateDamage}`);
  if (logLoss !== null) printNotice(`The log is lost, so only what was applied is saved: ${logLoss}`);
  printNotice(`${nodeId} has ${keys} keys as of revision ${revision}. It begins a new cluster with them, alone.`);
  printNotice(
    `Writes that only ${others.join(", ")} had are lost, also acknowledged ones. Never start ${others.join(", ")} on the ` +
      "old directories again: together they would go on as the old cluster.",
  );
  return await confirmLoss(flags);
}

const pollMs = 200;
const requestTimeoutMs = 15_000;
const silenceMsMax = 60_000;
const responseBytesMax = 1 << 20;

/** Sends a request, and returns the body of a successful response. Throws a StartError otherwise. */
type Send = (method: "GET" | "POST", path: string) => Promise<string>;

/**
 * `balsa recover --endpoints`: has a running instance of `auto` replace its cluster. The instance stops its node for
 * that, so the command sends one request and then polls for the outcome.
 * Returns the exit code: 0, or 1 if it was declined. Throws a StartError if it is rejected or its outcome is unknown.
 */
async function recoverRunning(flags: Flags): Promise<number> {
  const dead = deadOf(flags);
  await using client = await openClient(flags);
  const [endpoint, ...more] = client.endpoints;
  if (endpoint === undefined || more.length > 0) throw new UsageError("--endpoints must name exactly one instance");
  const data = textFlag(flags, "data");
  // The directory's token goes only to the address that the directory names, which is on this machine.
  const local = data === undefined ? undefined : readLocalEndpoint(data);
  const transport =
    local === undefined
      ? new OwnerTransport(new NodeTransport({}, { secret: secretOf(flags, readSettings(clientSettings, flags)) }))
      : new NodeTransport({ rejectUnauthorized: false });
  try {
    const url = local === undefined ? endpoint : new URL(local.url);
    const send = senderTo(transport, url, local?.token);
    const before = parseStatus(await send("GET", "/cluster/instance"));
    if (url.host !== endpoint.host && !isSameAddress(endpoint, before.httpAddr))
      throw new UsageError(`${data} belongs to the instance at ${before.httpAddr}, not to ${endpoint.host}`);
    const target = { send, before, path: `/cluster/recover?dead=${encodeURIComponent(dead.join())}` };
    const forgottenId = clusterToForget(before);
    return forgottenId === undefined ? await replace(target, flags) : await foundAgain(target, forgottenId, flags);
  } finally {
    transport.close();
  }
}

interface Target {
  readonly send: Send;
  /** The instance's status before the request. */
  readonly before: InstanceStatus;
  readonly path: string;
}

/** Undefined if the instance may hold data. */
function clusterToForget(status: InstanceStatus): string | undefined {
  const { stage, forgot } = status;
  if (stage.kind !== "settled") return forgot;
  return holdsNoData(status) ? stage.clusterId : undefined;
}

/** What the operator confirms. */
function replacementNotice({ httpAddr, name, restores }: InstanceStatus): string {
  const start = `${httpAddr} begins a new cluster "${name}" with its data`;
  const loss = "Writes that only the lost voters had are lost, also acknowledged ones.";
  if (restores)
    return `${start}, or with the cluster's best backup if that is ahead. The other instances follow. ${loss}`;
  return `${start}, and the other instances follow. ${loss}`;
}

async function replace({ send, before, path }: Target, flags: Flags): Promise<number> {
  printNotice(replacementNotice(before));
  if (!(await confirmLoss(flags))) return 1;
  await send("POST", path);
  const oldId = before.stage.kind === "settled" ? before.stage.clusterId : undefined;
  const isReplaced = ({ stage }: InstanceStatus): boolean => stage.kind === "settled" && stage.replaces === oldId;
  const { node, recoveryNotes = [] } = await withProgressText(`recovering ${before.httpAddr}`, () =>
    awaitOutcome(send, before, isReplaced, (status) => status.node?.hasLeader === true),
  );
  for (const note of recoveryNotes) printNotice(note);
  printFields(outputOf(flags), { clusterId: node?.clusterId ?? "" });
  printNotice(`${before.httpAddr} leads a new cluster. Each instance keeps its old files, and logs where`);
  return 0;
}

async function foundAgain({ send, before, path }: Target, forgottenId: string, flags: Flags): Promise<number> {
  // Otherwise an earlier run has done that, and this one only reports the outcome.
  if (before.stage.kind === "settled") {
    printNotice(forgettingNotice(before));
    if (!(await confirmLoss(flags))) return 1;
    await send("POST", `${path}&forget=${forgottenId}`);
    await awaitOutcome(send, before, ({ forgot }) => forgot === forgottenId);
  }
  printNotice(`${before.httpAddr} has given up the cluster ${forgottenId}`);
  const stage = await awaitFounding(forgottenId, {
    status: () => statusOf(send),
    waitsFor: () => send("GET", "/readyz").then(() => null, messageOf),
    onWait: (reason) => printNotice(`waiting: ${reason}`),
  });
  printFields(outputOf(flags), { clusterId: stage.clusterId });
  printNotice(originNotice(stage));
  return 0;
}

function deadOf(flags: Flags): string[] {
  return listFlag(flags, "dead")
    .flatMap((text) => text.split(","))
    .map((text) => {
      const address = parseDialledAddress(text.toLowerCase().replace(/^https?:\/\/([^/]+)\/?$/, "$1"));
      if (address === null) throw new UsageError(`--dead: ${JSON.stringify(text)} is not host:port`);
      return formatAddress(address);
    });
}

/** Resolves with the first status in which the request has taken effect, and is finished. */
async function awaitOutcome(
  send: Send,
  before: InstanceStatus,
  hasTakenEffect: (status: InstanceStatus) => boolean,
  isFinished: (status: InstanceStatus) => boolean = () => true,
): Promise<InstanceStatus> {
  for (let seenAtMs = performance.now(); performance.now() - seenAtMs < silenceMsMax; await sleep(pollMs)) {
    const status = await statusOf(send);
    if (status === null) continue;
    seenAtMs = performance.now();
    const { rejection, processId } = status;
    if (processId === before.processId && rejection !== undefined && rejection.count !== before.rejection?.count)
      throw new StartError(`nothing was changed: ${rejection.reason}`);
    if (hasTakenEffect(status)) {
      if (isFinished(status)) return status;
    } else if (processId !== before.processId) {
      throw new StartError(`${before.httpAddr} has restarted: run this command again`);
    }
  }
  throw new StartError(`${before.httpAddr} no longer responds, so the outcome is unknown: run this command again`);
}

function statusOf(send: Send): Promise<InstanceStatus | null> {
  return send("GET", "/cluster/instance")
    .then(parseStatus)
    .catch(() => null);
}

/** `/readyz` lists its failing checks instead of one `detail`. */
function reasonOf(response: JsonResponse): string {
  const { checks } = response.body;
  const details = Array.isArray(checks) ? checks.map((check: { detail?: unknown } | null) => check?.detail) : [];
  return details.filter((detail) => typeof detail === "string").join("; ") || detailOf(response);
}

function senderTo(transport: Transport, endpoint: URL, token: string | undefined): Send {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return async (method, path) => {
    const cancellation = new Cancellation();
    const timer = setTimeout(() => cancellation.end(new Error("it does not respond")), requestTimeoutMs);
    try {
      const response = await transport.request({ method, endpoint, path, headers, background: false, cancellation });
      const text = Buffer.from(await response.whole(responseBytesMax)).toString();
      if (response.status < 300) return text;
      const body = parseJsonFields(text);
      if (
        method === "POST" &&
        !(response.status in proxyRejections) &&
        !isNodeError(body, response.headers.get("content-type"))
      )
        throw new TransportError(`a proxy responded ${response.status} in place of the node`, true);
      const advice = response.status === 401 ? ". A recovery needs the secret (--secret-file), or --data" : "";
      throw new Error(`${reasonOf({ status: response.status, body })}${advice}`);
    } catch (cause) {
      const mayRun = method === "POST" && cause instanceof TransportError && cause.sent;
      const outcome = mayRun ? ". The recovery may have started: run this command again" : "";
      throw new StartError(`${endpoint.host}: ${messageOf(cause)}${outcome}`, { cause });
    } finally {
      clearTimeout(timer);
    }
  };
}
