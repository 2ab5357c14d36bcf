/**
 * @module
 * The I/O around `decideRecovery`: holds the operator's request, and carries out the steps.
 */

import { assert } from "../../base/errors/assert.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { readIdentity, recoveryPathOf } from "../../storage/directory/data-directory.ts";
import type { LogLine } from "../options/options.ts";
import type { InstanceRecord, Rejection, Situation } from "./decide/instance.ts";
import { decideRecovery, hasStoppedFor, type RecoveryStep } from "./decide/recovery.ts";
import type { InstanceDirectory } from "./directory.ts";
import type { PeerList } from "./discovery.ts";
import { readLogEnd, replaceCluster } from "./offline/thread.ts";

export interface RecoveryDependencies {
  readonly directory: InstanceDirectory;
  readonly list: PeerList;
  /** Stops the node, and has the status server take its port. */
  readonly stopNode: () => Promise<void>;
  /** Looks for the directory's node again, after its files were replaced or moved. */
  readonly loadNode: () => Promise<void>;
  readonly write: (record: InstanceRecord) => Promise<void>;
  readonly log: (level: LogLine["level"], message: string) => void;
}

export class Recovery {
  /** The latest rejection, which the command polls for. */
  rejection: Rejection | undefined;
  readonly #dependencies: RecoveryDependencies;
  #request: { dead: readonly string[]; readonly atMs: number } | null = null;
  /** Whether the directory may be partly converted. No other step is safe then. */
  #isUnfinished = false;

  constructor(dependencies: RecoveryDependencies) {
    this.#dependencies = dependencies;
  }

  /** A request during another one shares its outcome. */
  request(dead: readonly string[]): void {
    this.#request ??= { dead, atMs: performance.now() };
  }

  /** Finishes a conversion that a crash interrupted. Call it before the node's files are read. */
  async resume(record: InstanceRecord): Promise<void> {
    if (!hasStoppedFor(record, record) || !(await this.#isConverting())) return;
    this.#dependencies.log("warn", "finishing the recovery that was interrupted");
    await replaceCluster(this.#dependencies.directory.root);
  }

  /** Null if no recovery concerns the instance now. */
  decide(situation: Situation): RecoveryStep | null {
    if (this.#isUnfinished) return { kind: "replace" };
    const request = this.#request;
    if (request === null) return decideRecovery(situation, null);
    const [ageMs, listFailure] = [performance.now() - request.atMs, this.#dependencies.list.failure];
    const step = decideRecovery(situation, { dead: request.dead, ageMs, listFailure });
    // An instance that was named dead but responds is awaited, because it falls silent while its node stops.
    if (step?.kind === "stop" || hasStoppedFor(situation.record, situation.record))
      request.dead = request.dead.filter(
        (dead) => !situation.polls.some((one) => "status" in one && one.address === dead),
      );
    return step;
  }

  async perform(step: Exclude<RecoveryStep, { kind: "wait" }>, { record, node }: Situation): Promise<void> {
    const { directory, stopNode, loadNode, write, log } = this.#dependencies;
    switch (step.kind) {
      case "stop": {
        assert(record.stage.kind === "settled" && node !== null, "only a member stops voting");
        await stopNode();
        const position = await readLogEnd(directory.root).catch((cause: unknown) => {
          if (this.#request !== null) this.#reject(messageOf(cause));
          throw cause;
        });
        const stop = { attempts: step.attempts, logEnd: { ...position, nodeId: node.id, voters: step.voters } };
        await write({ ...record, stage: { ...record.stage, stop } });
        return log("warn", `${node.id} has stopped voting, for balsa recover`);
      }
      case "write":
        return await write(step.record);
      case "reject":
        return this.#reject(step.reason);
      case "replace":
        return await this.#replace();
      case "follow": {
        await stopNode();
        const path = await directory.retireNode("replaced");
        log(
          "warn",
          `the cluster was replaced by balsa recover. The old files stay in ${path}: remove them when all is well`,
        );
        return await loadNode();
      }
    }
  }

  async #replace(): Promise<void> {
    const { directory, loadNode, log } = this.#dependencies;
    const isRetry = this.#isUnfinished;
    const before = isRetry ? null : await readIdentity(directory.root);
    this.#isUnfinished = true;
    try {
      if (!isRetry || (await this.#isConverting())) await replaceCluster(directory.root);
    } catch (cause) {
      // Once the conversion has started, the instance tries again until it is finished.
      if (isRetry || (await this.#isConverting())) throw cause;
      if ((await readIdentity(directory.root))?.clusterId !== before?.clusterId) throw cause;
      this.#isUnfinished = false;
      return this.#reject(messageOf(cause));
    }
    await loadNode();
    this.#isUnfinished = false;
    this.#request = null;
    log("warn", `this instance starts a replacement cluster. Its old files stay in ${directory.root} as *.replaced`);
  }

  #reject(reason: string): void {
    this.#request = null;
    this.rejection = { count: (this.rejection?.count ?? 0) + 1, reason };
    this.#dependencies.log("warn", `balsa recover was rejected: ${reason}`);
  }

  async #isConverting(): Promise<boolean> {
    return (await readIdentity(recoveryPathOf(this.#dependencies.directory.root))) !== null;
  }
}
