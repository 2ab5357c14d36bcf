/**
 * @module
 * Handles the IPC channel of a parent process, if the environment enables it. It is not reachable over the network.
 */

import { messageOf } from "../../../base/errors/caught.ts";
import { checkActor, checkCuts, checkDuration } from "../../../cluster/options/check-arguments.ts";
import type { BalsaNode } from "../../../cluster/options/options.ts";

/** With `BALSA_PARENT=ipc`, requests a stop when the parent exits, or if it has already. */
export function onParentEnd(requestStop: (reason: string) => void): void {
  if (process.send === undefined || process.env["BALSA_PARENT"] !== "ipc") return;
  const stop = (): void => requestStop("the end of the parent process");
  if (process.connected) process.on("disconnect", stop);
  else stop();
  // The listener would keep the process alive after a failed start.
  process.channel?.unref();
}

/** With `BALSA_FAULTS=ipc`, the parent can stall an actor and cut links. `node` returns null for `--auto`. */
export function listenForFaults(node: () => BalsaNode | null, log: (level: "error", message: string) => void): void {
  if (process.send === undefined || process.env["BALSA_FAULTS"] !== "ipc") return;
  process.on("message", (message: unknown) => {
    inject(node(), message).catch((cause: unknown) =>
      log("error", `the fault ${JSON.stringify(message)} is not injected: ${messageOf(cause)}`),
    );
  });
}

async function inject(node: BalsaNode | null, message: unknown): Promise<void> {
  if (node === null) throw new Error("an instance of --auto injects no faults");
  const { fault, actor, milliseconds, cuts } = message as Readonly<Record<string, unknown>>;
  if (fault === "cuts") {
    checkCuts(cuts);
    return await node.setCuts(cuts);
  }
  if (fault !== "stall") throw new Error("unknown fault");
  checkActor(actor);
  checkDuration(milliseconds);
  await node.stall(actor, milliseconds);
}
