/**
 * @module
 * What a voter logs when it founds a cluster. After a deploy that lost all disks, this is the only sign of the loss.
 */

import { isLoopback, parseAddress } from "../../base/address/address.ts";
import type { LogLine } from "../options/options.ts";
import type { Founding } from "./decide/instance.ts";

const emptyClusterWarning =
  "It starts empty, because no listed instance knows a cluster. If this is not the first deploy, the earlier data is " +
  "not here. `found: false` forbids this";

export function foundingLine(
  { clusterId, voters, lineage }: Founding,
  nodeId: string,
): Pick<LogLine, "level" | "message"> {
  const text = `founding the cluster ${clusterId} as ${nodeId}, one of ${voters.length} voters`;
  const backup = lineage?.restore?.backup ?? null;
  if (backup !== null) return { level: "info", message: `${text}, from the backup ${backup}` };
  const isLocal = voters.every(({ httpAddr }) => isLoopback(parseAddress(httpAddr)?.host ?? ""));
  return isLocal ? { level: "info", message: text } : { level: "warn", message: `${text}. ${emptyClusterWarning}` };
}
