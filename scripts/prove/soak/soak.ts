/**
 * @module
 * The experiment `soak`: an app that embeds a node holds no more memory, handles or disk space as time passes.
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../stage/ports.ts";
import { hasShrunk, levelsOff, megabytes } from "../../torture/overwrites.ts";
import { type Check, check, type Experiment, none, note } from "../experiment.ts";
import type { AppReport, AppSettings, ValuesReport } from "./app.ts";
import { growthChecks } from "./growth.ts";

const binary = fileURLToPath(new URL("./app.js", import.meta.url));
const phases = ["idle", "busy", "restarting"] as const;
const roundMsMax = 180_000;

export const soak: Experiment = {
  name: "soak",
  claim:
    "In an app that uses every recipe and adapter, heaps, handles and disk use level off: idle, busy, and while its node restarts.",
  does: "An app embeds one node with auto(). It idles, works with values of up to 1 MB, and restarts the node, and measures all threads three times in each phase.",
  async run(stage, { rounds = 4 }) {
    const [port] = await freePorts(1);
    const settings: AppSettings = { address: `127.0.0.1:${port}`, data: join(stage.directory, "data"), rounds };
    const reports: AppReport[] = [];
    const valuesReports: ValuesReport[] = [];
    const lines: string[] = [];
    const onLog = (line: string): void => {
      if (line.startsWith("report ")) reports.push(JSON.parse(line.slice("report ".length)) as AppReport);
      else if (line.startsWith("values ")) valuesReports.push(JSON.parse(line.slice("values ".length)) as ValuesReport);
      else if (line.startsWith("round ")) {
        stage.log(line);
        watchdog.refresh();
      } else lines.push(line);
    };
    // Node's default, as in an app. The stage's is larger.
    const env = { APP_SETTINGS: JSON.stringify(settings), UV_THREADPOOL_SIZE: "4" };
    const app = stage.spawn({ id: "app", binary, args: [], env, onLog });
    const watchdog = setTimeout(() => {
      lines.push(`a round took more than ${roundMsMax / 1_000} s`);
      app.signal("SIGKILL");
    }, roundMsMax);
    const { code } = await app.ended;
    clearTimeout(watchdog);
    const [values] = valuesReports;
    if (code !== 0 || values === undefined) throw new Error(`the app failed: ${lines.slice(-20).join("\n")}`);

    const samplesOf = (phase: string) => reports.filter((report) => report.phase === phase).map(({ sample }) => sample);
    const unused = Object.entries(reports.at(-1)?.activity ?? {}).filter(([, calls]) => calls === 0);
    const { started = 0, failed = 0, lastError = "" } = reports.at(-1)?.steps ?? {};
    const resident = phases.map((phase) => Math.round((samplesOf(phase).at(-1)?.residentBytes ?? 0) / 2 ** 20));
    return [
      ...phases.flatMap((phase) => growthChecks(phase, samplesOf(phase))),
      ...valuesChecks(values),
      check("steps of work that failed", "< 5%", `${failed} of ${started} ${lastError}`.trim(), failed < started / 20),
      none("recipes that never called the app", unused.length, unused[0]?.[0]),
      note("resident memory after each phase, MiB", resident.join(", ")),
    ];
  },
};

/** A wrong value has already ended the app. */
function valuesChecks({
  liveBytes,
  overwrittenBytes,
  checked,
  stateBytes,
  deletedStateBytes,
}: ValuesReport): readonly Check[] {
  const counts = [checked.current, checked.past, checked.listings];
  return [
    check(
      "mixed sizes: MB overwritten, and live",
      ">= 20 times",
      `${megabytes(overwrittenBytes)}, ${megabytes(liveBytes)}`,
      overwrittenBytes >= 20 * liveBytes,
    ),
    check(
      "compared whole: current values, past ones, slow listings",
      "each > 0",
      counts.join(", "),
      !counts.includes(0),
    ),
    check(
      "the state after each pass, MB",
      "levels off",
      stateBytes.map(megabytes).join(" "),
      levelsOff(stateBytes, liveBytes),
    ),
    check(
      "the state after the deletion, MB",
      "shrinks",
      `${megabytes(deletedStateBytes)}`,
      hasShrunk(stateBytes, deletedStateBytes, liveBytes),
    ),
  ];
}
