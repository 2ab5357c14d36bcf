/**
 * @module
 * One client uses every recipe at once, with changing names, beside large deletions and leader changes.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import { messageOf } from "../../../../src/base/errors/caught.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { eventually, leaderOf, rolesOf, type StagedNode } from "../../../stage/stage.ts";
import { type Check, none, note } from "../../experiment.ts";
import { changeProbes } from "./change-probes.ts";
import { Ledger } from "./ledger.ts";
import { type Probe, type Round, reachesSize, ttl } from "./probe.ts";
import { queueProbes } from "./queue-probes.ts";
import { turnProbes } from "./turn-probes.ts";

const probes: readonly Probe[] = [...turnProbes, ...changeProbes, ...queueProbes];
const oldKeys = { count: 10_000, bytes: 2_000, perWrite: 100 } as const;
/** The pause between two rounds of a caller. */
const pauseMs = 20;
const timeoutMs = 60_000;

export interface TogetherOptions {
  /** Every disturbance occurs once, and they repeat until this time has passed. */
  readonly forMs: number;
  /** How late an effect may be, even if the leader is lost meanwhile. */
  readonly limitMs: number;
}

type Context = Omit<Round, "name">;

const disturbances: Readonly<Record<string, (context: Context, nodes: readonly StagedNode[]) => Promise<void>>> = {
  "a large deletion": async ({ app, other, ledger }) => {
    const part = await app.follow("old/11");
    await other.deleteRange({ prefix: "old/" });
    await ledger.within("a large deletion reaches a followed map", reachesSize(part, 0));
    part.close();
  },
  "a transfer of the leadership": async ({ other }, nodes) => {
    // A follower that lags may miss the time for a transfer.
    const transfer = async (): Promise<boolean> => {
      const [, follower] = await rolesOf(nodes);
      return await other.members.transfer(follower.id).then(
        () => true,
        () => false,
      );
    };
    if (!(await eventually(timeoutMs, transfer))) throw new Error("the leadership cannot be transferred");
  },
  "a crash of the leader": async (_, nodes) => {
    const leader = await leaderOf(nodes);
    await leader.kill();
    await leader.start();
  },
};

export async function togetherChecks(nodes: readonly StagedNode[], options: TogetherOptions): Promise<Check[]> {
  const endpoints = nodes.map(({ url }) => url);
  await using app = new BalsaClient({ endpoints, timeoutMs });
  await using other = new BalsaClient({ endpoints: [...endpoints].reverse(), timeoutMs });
  const failures: string[] = [];
  const ledger = new Ledger(options.limitMs);
  const onError = (error: unknown): void => void failures.push(messageOf(error));
  const context: Context = { app, other, ledger, taskOptions: { ttl, onError } };
  await writeOldKeys(other);
  // These stay, and never see a change. Each replacement of a shared watch has to start at their position.
  const [leadership, quiet] = await Promise.all([app.elect("leader", { ttl }), app.follow("quiet/")]);
  const traffic = new Traffic(context, failures);
  const endsAtMs = performance.now() + options.forMs;
  let disturbed = 0;
  try {
    await traffic.nextRounds();
    for (let pass = 0; failures.length === 0 && (pass === 0 || performance.now() < endsAtMs); pass++) {
      if (pass > 0) await writeOldKeys(other);
      for (const [what, disturb] of Object.entries(disturbances)) {
        if (failures.length > 0) break;
        nodes[0]?.log(`every recipe at once, and ${what}`);
        await disturb(context, nodes).catch(onError);
        disturbed += 1;
        await traffic.nextRounds();
      }
    }
  } finally {
    await traffic.stop();
  }
  ledger.never("elections lost by their leader", leadership.lost.aborted);
  quiet.close();
  await leadership.resign();
  return [
    note("every recipe at once: large deletions and leader changes", String(disturbed)),
    ...ledger.checks,
    none("rounds that failed, and errors that tasks reported", failures.length, failures[0]),
  ];
}

async function writeOldKeys(client: BalsaClient): Promise<void> {
  const value = JSON.stringify("x".repeat(oldKeys.bytes));
  for (let at = 0; at < oldKeys.count; at += oldKeys.perWrite)
    await client.putAll(
      Object.fromEntries(Array.from({ length: oldKeys.perWrite }, (_, n) => [`old/${at + n}`, value])),
    );
}

/** Runs all probes again and again. */
class Traffic {
  readonly #context: Context;
  readonly #failures: string[];
  readonly #callers: readonly Promise<void>[];
  /** By probe, the number of its newest round that has ended. */
  readonly #ended = new Map<Probe, number>();
  #started = 0;
  #isStopped = false;

  constructor(context: Context, failures: string[]) {
    this.#context = context;
    this.#failures = failures;
    this.#callers = probes.flatMap((probe) => Array.from({ length: probe.callers ?? 1 }, () => this.#call(probe)));
  }

  /** Resolves when each probe has run a whole round from now on. The traffic goes on, so no effect can wait for calm. */
  async nextRounds(): Promise<void> {
    const from = this.#started;
    const pending = (): Probe[] => probes.filter((probe) => (this.#ended.get(probe) ?? 0) <= from);
    if (await eventually(2 * timeoutMs, () => pending().length === 0)) return;
    const names = pending().map(({ name }) => name);
    throw new Error(`no round ends: ${names.join(", ")}`);
  }

  /** Waits for the running rounds, unless one hangs. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const until = Promise.all(this.#callers).then(() => undefined);
    await sleep(timeoutMs, undefined, { until });
  }

  async #call(probe: Probe): Promise<void> {
    while (!this.#isStopped) {
      const number = ++this.#started;
      try {
        await probe.run({ ...this.#context, name: `round-${number}` });
      } catch (cause) {
        this.#failures.push(`${probe.name}: ${messageOf(cause)}`);
      }
      this.#ended.set(probe, Math.max(number, this.#ended.get(probe) ?? 0));
      await sleep(pauseMs);
    }
  }
}
