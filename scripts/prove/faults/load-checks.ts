/**
 * @module
 * The checks that end an experiment under load.
 */

import type { LoadReport } from "../../stage/load/load-protocol.ts";
import type { RegisterReport } from "../../stage/load/register-watch.ts";
import { verifyOn } from "../../stage/load/verify.ts";
import type { StagedNode } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, check, noneOf, note } from "../experiment.ts";

/** Reports the outcomes of the writes, and checks that no node lacks an acknowledged one. */
export async function lossChecks(nodes: readonly StagedNode[], report: LoadReport): Promise<readonly Check[]> {
  const { writer, rejected, unknown } = report;
  const losses = (await verifyOn(nodes, report)).map(({ wrong, checked, example }, at) =>
    noneOf(`acknowledged writes wrong or missing on ${nodes[at]?.id}`, wrong, checked, example),
  );
  return [
    note("acknowledged / rejected / unknown", `${formatCount(writer.length)} / ${rejected} / ${unknown}`),
    ...losses,
  ];
}

export function staleReadCheck({ stale, reads, written, rejected, example }: RegisterReport): Check {
  const { what, measured, holds } = noneOf("stale linearizable reads", stale, reads, example);
  return check(what, "0", `${measured}; ${formatCount(rejected)} rejected`, holds && written > 0);
}
