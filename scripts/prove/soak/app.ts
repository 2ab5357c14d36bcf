/**
 * @module
 * The app of the soak: it embeds a node with `auto`, goes through the phases, and reports its samples as
 * lines on stderr. Its client and recipes outlive the node's restarts.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BalsaClient, BalsaError } from "../../../src/index.ts";
import { eventually } from "../../stage/stage.ts";
import { bytesUnder } from "../../torture/disk-use.ts";
import { MixedValues } from "../../torture/mixed-values.ts";
import { hasShrunk } from "../../torture/overwrites.ts";
import { readSettings, startInstance } from "./instance.ts";
import { type Phase, type Sample, takeSample } from "./sample.ts";
import { type Activity, startWorkload } from "./workload.ts";

export interface AppReport {
  readonly phase: Phase;
  readonly sample: Sample;
  readonly activity: Activity;
  readonly steps: Readonly<typeof steps>;
}

/** The values of mixed sizes, at the end of the run. */
export interface ValuesReport extends Pick<MixedValues, "liveBytes" | "overwrittenBytes" | "checked"> {
  /** The state's size after each pass over the keys. */
  readonly stateBytes: readonly number[];
  readonly deletedStateBytes: number;
}

const idleMs = 4_000;
/** Lets the queue drain and the keys expire. */
const settleMs = 3_000;
const samplesPerPhase = 3;
const lanes = 32;
const overwrites = 20;
const shrinkMsMax = 60_000;
const settings = readSettings();
const { address, data, rounds } = settings;

const passesPerRound = Math.ceil(overwrites / (2 * samplesPerPhase * rounds));

const values = new MixedValues("mixed/", 7);
const stateBytes: number[] = [];
const steps = { started: 0, failed: 0, lastError: "" };

async function work(): Promise<void> {
  steps.started += lanes;
  await Promise.all(Array.from({ length: lanes }, (_, lane) => workload.step(lane).catch(countFailure)));
  for (let passes = 0; passes < passesPerRound; passes++) {
    // A slow listing: each of its items waits for an overwrite.
    let key = 0;
    const overwriteNext = async (): Promise<void> => {
      await values.put(client, key);
      await values.checkCurrent(client, key);
      await values.checkPast(client, key);
      key++;
    };
    await values.checkListing(client, overwriteNext).catch(countFailure);
    while (key < values.keyCount) await overwriteNext();
    stateBytes.push(bytesUnder(join(data, "state")));
  }
}

/** Deletes the values of mixed sizes, and waits for the state to shrink. */
async function deleteValues(): Promise<ValuesReport> {
  await client.deleteRange({ prefix: values.prefix });
  await client.compact((await client.put("deleted", values.prefix)).revision);
  const { liveBytes, overwrittenBytes, checked } = values;
  const measure = (): number => bytesUnder(join(data, "state"));
  await eventually(shrinkMsMax, () => hasShrunk(stateBytes, measure(), liveBytes));
  return { liveBytes, overwrittenBytes, checked, stateBytes, deletedStateBytes: measure() };
}

/** A call may fail after a restart, or while a slow machine is overloaded. */
function countFailure(cause: unknown): void {
  if (!(cause instanceof BalsaError)) throw cause;
  steps.failed++;
  steps.lastError = cause.message;
}

async function restart(): Promise<void> {
  await instance.close();
  instance = await startInstance(settings);
  await work();
}

async function runPhase(phase: Phase, round: () => Promise<void>): Promise<void> {
  for (let samples = 0; samples < samplesPerPhase; samples++) {
    let diskBytes = 0;
    for (let done = 0; done < rounds; done++) {
      await round();
      diskBytes = Math.max(diskBytes, bytesUnder(data));
      process.stderr.write(`round ${samples * rounds + done + 1} of ${samplesPerPhase * rounds}: ${phase}\n`);
    }
    await sleep(settleMs);
    const report: AppReport = { phase, sample: await takeSample(diskBytes), activity: workload.activity, steps };
    process.stderr.write(`report ${JSON.stringify(report)}\n`);
  }
}

process.once("disconnect", () => process.exit(1));
let instance = await startInstance(settings);
const client = new BalsaClient({ endpoints: [address], timeoutMs: 60_000 });
const workload = await startWorkload(client);
await runPhase("idle", () => sleep(idleMs));
for (let key = 0; key < values.keyCount; key++) await values.put(client, key);
await runPhase("busy", work);
await runPhase("restarting", restart);
process.stderr.write(`values ${JSON.stringify(await deleteValues())}\n`);
await instance.close();
process.stderr.write("", () => process.exit(0));
