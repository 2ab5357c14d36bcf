/**
 * @module
 * An operator who does what the log advises, and nothing else.
 */

import type { Random } from "../../../../scripts/stage/random.ts";
import { choiceMarker, dismissalMarker, parseBackupHistory } from "../../../../src/auto/backups/history/history.ts";
import { sortListing } from "../../../../src/auto/backups/history/listing.ts";
import { parseBackupName, seriesOf } from "../../../../src/auto/decide/backup-name.ts";
import { holdsNoData } from "../../../../src/auto/decide/forgetting.ts";
import type { Host } from "../deploys/host.ts";
import type { SimProcess } from "../deploys/process.ts";
import type { Store } from "../deploys/store.ts";
import type { Fleet } from "./fleet.ts";
import type { Ledger } from "./ledger.ts";

export class Operator {
  readonly counts: Record<"recoveries" | "choices" | "removals", number> = { recoveries: 0, choices: 0, removals: 0 };
  readonly #store: Store;
  readonly #ledger: Ledger;
  readonly #random: Random;
  #attempts = 0;

  constructor(store: Store, ledger: Ledger, random: Random) {
    this.#store = store;
    this.#ledger = ledger;
    this.#random = random;
  }

  /** Call it for a fleet that has not served for a while. Returns the processes to restart on empty directories. */
  attend(fleet: Fleet): SimProcess[] {
    const hosts = fleet.running.flatMap(({ instance }) => instance ?? []);
    const advice = hosts.map(({ lastWait }) => lastWait).join("\n");
    const choices = [...advice.matchAll(/`balsa backups choose (\w+)/g)].map(([, clusterId = ""]) => clusterId);
    const [, damaged] =
      /cannot restore (\S+) from the bucket: it is damaged/.exec(advice) ??
      /(\S+) in the bucket, and keeps trying: that backup is damaged/.exec(advice) ??
      [];
    const { backups } = fleet.world;
    if (backups !== null && advice.includes("To start from it, set backups.restore")) {
      fleet.world.log("the operator sets restore to true");
      backups.isRestoreExplicit = true;
      return fleet.running.filter(({ disk }) => disk.record?.stage.kind !== "settled");
    }
    const [, series] = /To start empty, move the files (\S+)\* away/.exec(advice) ?? [];
    const [, lone] = /`balsa backups dismiss (\S+) [^`]* --alone`/.exec(advice) ?? [];
    if (damaged !== undefined) this.#moveAway(fleet, damaged);
    else if (series !== undefined) this.#moveAllAway(fleet, series, advice);
    else if (lone !== undefined) this.#dismiss(lone, true);
    else if (choices.length > 0) this.#choose(fleet, this.#random.pick(choices), advice);
    else if (advice.includes("balsa recover")) this.#recover(fleet, hosts);
    if (advice.includes("restart all on empty directories")) return [...fleet.running];
    const advised = fleet.running.filter(({ instance }) => instance?.lastWait.includes("on an empty directory"));
    return [...advised.filter((process) => hasTooFewDisks(fleet, process)), ...this.#inSecondCluster(fleet)];
  }

  /**
   * With `expect: 1`, an outdated list is enough for a second cluster. Its alarm advises keeping only one, so the
   * instances without a leader give way. With a larger `expect`, the fleet stays stuck and the run fails.
   */
  #inSecondCluster({ world, running }: Fleet): SimProcess[] {
    const isLed = running.some(({ instance }) => world.cores.leaders.some((leader) => leader === instance?.core));
    if (world.plan.expect !== 1 || !isLed) return [];
    const alarms = [...this.#ledger.warnings].filter((line) => line.includes("They never merge")).join();
    return running.filter(({ instance, disk }) => {
      const stage = disk.record?.stage;
      const isNamed = stage?.kind === "settled" && alarms.includes(`${stage.clusterId} (this instance`);
      return isNamed && instance?.lastWait.includes("the cluster has no leader");
    });
  }

  /** Ends the alarms about backups that the log has named. */
  dismiss(): void {
    for (const [, name = ""] of [...this.#ledger.warnings].join().matchAll(/`balsa backups dismiss (\S+)/g))
      this.#dismiss(name, false);
  }

  #dismiss(name: string, isAlone: boolean): void {
    const backup = parseBackupName(name);
    if (backup !== null) this.#store.add(dismissalMarker(seriesOf("app", isAlone), backup), null);
  }

  #moveAway({ world }: Fleet, name: string): void {
    world.log(`the operator moves ${name} away`);
    this.#store.files.delete(name);
    this.#ledger.movedAway.add(name);
    this.counts.removals += 1;
  }

  #moveAllAway(fleet: Fleet, prefix: string, advice: string): void {
    this.#ledger.warnings.add(advice);
    for (const name of [...this.#store.files.keys()]) if (name.startsWith(prefix)) this.#moveAway(fleet, name);
  }

  #choose({ world }: Fleet, clusterId: string, advice: string): void {
    world.log(`the operator chooses ${clusterId}`);
    // At any level, a line that the operator acts on has named the cluster that loses.
    this.#ledger.warnings.add(advice);
    const { names } = sortListing([...this.#store.files.keys()], "app", false);
    this.#store.add(choiceMarker(seriesOf("app"), parseBackupHistory(names), clusterId), null);
    const cluster = this.#ledger.clusters.get(clusterId);
    if (cluster !== undefined) cluster.rankedAtMs = world.nowMs;
    this.#ledger.hasForked = true;
    this.counts.choices += 1;
  }

  /** Takes the instance that a rejection has named, or else each in turn. */
  #recover({ world }: Fleet, hosts: readonly Host[]): void {
    const reasons = hosts.map((host) => host.takeRejection()).join("\n");
    const [, named] = /(\S+) (?:has a later log|holds data)/.exec(reasons) ?? [];
    const host = hosts.find(({ address }) => address === named) ?? hosts[this.#attempts++ % hosts.length];
    const status = host?.shown;
    if (host === undefined || status?.stage.kind !== "settled") return;
    const dead = world.listings.at(-1)?.addresses.filter((address) => !world.instances.has(address)) ?? [];
    const forget = holdsNoData(status) ? status.stage.clusterId : undefined;
    world.log(`the operator recovers ${host.address}`);
    host.step({ kind: "recoveryRequested", order: { dead, forget } });
    this.counts.recoveries += 1;
  }
}

/** Whether the founding that the process has promised has lost the disks of a majority of its voters. */
function hasTooFewDisks({ running }: Fleet, { disk }: SimProcess): boolean {
  if (disk.record?.stage.kind !== "promised") return false;
  const { voters } = disk.record.stage.founding;
  return voters.filter(({ id }) => running.some((one) => one.disk.record?.id === id)).length * 2 <= voters.length;
}
