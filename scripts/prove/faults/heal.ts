/**
 * @module
 * Experiment: damages one node's directory after another under load, as disks and operators do.
 *
 * `npm run torture` covers more kinds of damage.
 */

import type { Stage } from "../../stage/stage.ts";
import { formatMs, median } from "../../stage/table.ts";
import { noAbilities } from "../../torture/abilities.ts";
import { damages } from "../../torture/damages.ts";
import { faultOf } from "../../torture/report.ts";
import { type Outcome, Torture } from "../../torture/torture.ts";
import { type Check, check, type Experiment, noneOf, note } from "../experiment.ts";

const secondsDefault = 120;

export const heal: Experiment = {
  name: "heal",
  claim: "A node whose files are damaged or lost comes back by itself, and nothing acknowledged is lost.",
  does:
    "Three nodes under load; kill -9 of one, one of its files or folders damaged or removed, and started again; every " +
    `acknowledged write is read on each node. Then the next one, for ${secondsDefault} s or --seconds N, each kind of damage in turn.`,
  async run(stage: Stage, { seconds = secondsDefault }) {
    const torture = new Torture(stage, {
      nodeCount: 3,
      seed: Math.floor(Math.random() * 2 ** 32),
      abilities: noAbilities,
      damages: damages.filter(({ target, needs }) => target === "files" && needs.length === 0),
    });
    stage.defer(() => torture.close());
    const outcomes: Outcome[] = [];
    for (const endAt = performance.now() + seconds * 1_000; performance.now() < endAt;) {
      outcomes.push(await torture.next());
    }
    return checksOf(outcomes);
  },
};

function checksOf(outcomes: readonly Outcome[]): readonly Check[] {
  const healed = outcomes.filter(({ lastLogLine, failure }) => lastLogLine === "" && failure === null);
  const times = healed.map(({ votesMs }) => votesMs);
  const acknowledged = outcomes.reduce((sum, outcome) => sum + outcome.acknowledged, 0);
  const lost = outcomes.reduce((sum, outcome) => sum + outcome.lost, 0);
  return [
    note("damages, and kinds of them", `${outcomes.length}, ${new Set(outcomes.map(({ damage }) => damage)).size}`),
    note("came back by themselves", `${healed.length}`),
    note("had a vote again after, median and longest", `${formatMs(median(times))}, ${formatMs(Math.max(...times))}`),
    ...outcomes.filter((outcome) => !healed.includes(outcome)).map(manualRepairCheck),
    noneOf("acknowledged writes wrong or missing on any node", lost, acknowledged),
  ];
}

function manualRepairCheck(outcome: Outcome): Check {
  const { damage, what, lastLogLine, failure } = outcome;
  return check(
    `${damage.name} (${what}): ended and said what to do`,
    "yes",
    failure ?? lastLogLine,
    faultOf(outcome) === null,
  );
}
