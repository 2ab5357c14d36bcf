/**
 * @module
 * Experiment: members come and go under load, and an operator's mistakes cost nothing.
 */

import { rmSync } from "node:fs";
import { sleep } from "../../../src/base/async/timer.ts";
import { Load, longestGap } from "../../stage/load/load.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { balsa, listMembers, type MemberView, post } from "../../stage/member-calls.ts";
import { eventually, leaderOf, type Stage, type StagedNode } from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { type Check, type Experiment, note, same } from "../experiment.ts";
import { lossChecks } from "./load-checks.ts";

const writers = 32;
const gapMsMax = 3_000;
const settleMs = 1_500;
const memberMsMax = 30_000;
/** Nothing listens on these addresses. */
const deadAddress = { id: "dead", httpAddr: "127.0.0.1:1", raftAddr: "127.0.0.1:2" };

export const membership: Experiment = {
  name: "membership",
  claim: "Members come and go under load: nothing acknowledged is lost, and no mistake costs the quorum.",
  does:
    `Under load of ${writers} connections one node grows to five (two join at once, and one address is dead), the leader is ` +
    "removed twice, a machine is lost and replaced by one command, and every acknowledged write is read on each of " +
    "the three that are left.",
  async run(stage: Stage) {
    const nodes = await stage.createNodes(5);
    const [first] = nodes;
    if (first === undefined) throw new Error("no node was placed");
    await first.start(["--bootstrap"]);
    const load = new Load(nodes, { writers, prefix: "membership" });
    return await new MembershipScenario(nodes, load).run();
  },
};

/** Runs the steps of the experiment and collects their checks. */
class MembershipScenario {
  readonly #load: Load;
  readonly #checks: Check[] = [];
  readonly #steps: { readonly what: string; readonly startedAt: number }[] = [];
  #members: readonly StagedNode[];

  constructor(nodes: readonly StagedNode[], load: Load) {
    this.#members = nodes;
    this.#load = load;
  }

  async run(): Promise<readonly Check[]> {
    const nodes = this.#members;
    const beganAt = now();
    await this.#grow(nodes);
    await this.#addDeadAddress();
    await this.#removeLeader("first");
    await this.#removeLeader("second");
    await this.#replaceMachine();
    await sleep(settleMs);
    const endedAt = now();
    const report = await this.#load.stop();
    this.#check("members in the end", "3 voters", await rolesAt(this.#anyMember()));
    const gap = longestGap(report, beganAt, endedAt);
    const step = this.#steps.findLast(({ startedAt }) => startedAt <= gap.beganAt);
    this.#checks.push({
      what: `longest time without an acknowledged write, in ${formatMs(endedAt - beganAt)}`,
      wanted: `<= ${formatMs(gapMsMax)}`,
      measured: `${formatMs(gap.ms)}, ${formatMs(gap.beganAt - (step?.startedAt ?? beganAt))} after: ${step?.what ?? "the begin"}`,
      holds: gap.ms <= gapMsMax,
    });
    this.#checks.push(...(await lossChecks(this.#members, report)));
    return this.#checks;
  }

  /** Nodes join one at a time, except the third and fourth, which join concurrently through different members. */
  async #grow([first, second, third, fourth, fifth]: readonly StagedNode[]): Promise<void> {
    if (!first || !second || !third || !fourth || !fifth) throw new Error("five nodes were placed");
    await sleep(settleMs);
    const startedAt = now();
    this.#step("the second joins");
    await second.start(["--join", first.url]);
    this.#step("the third and fourth join");
    await Promise.all([third.start(["--join", first.url]), fourth.start(["--join", second.url])]);
    this.#step("the fifth joins");
    await fifth.start(["--join", third.url]);
    this.#checks.push(note("grown from 1 to 5 within", formatMs(now() - startedAt)));
    this.#check("members then", "5 voters", await rolesAt(fifth));
  }

  async #addDeadAddress(): Promise<void> {
    const contactNode = this.#anyMember();
    this.#step("a dead address joins");
    const joined = await post(`${contactNode.url}/join`, deadAddress, "3s");
    this.#check("a dead address joins", "504 TIMEOUT", joined);
    this.#check("and stays a learner", "5 voters, 1 learner", await rolesAt(contactNode));
    this.#check("and is removed", "200", await post(`${contactNode.url}/remove`, { id: deadAddress.id }));
  }

  /** Sends the removal to a follower, and stops the node only after the response, as an operator would. */
  async #removeLeader(which: string): Promise<void> {
    await sleep(settleMs);
    const leader = await leaderOf(this.#members);
    const others = this.#members.filter((node) => node !== leader);
    const contactNode = others[0] ?? leader;
    const startedAt = now();
    this.#step(`the leader is removed, ${which} time`);
    this.#check(
      `the leader is removed, ${which} time`,
      "200",
      await post(`${contactNode.url}/remove`, { id: leader.id }),
    );
    this.#checks.push(note("responded after", formatMs(now() - startedAt)));
    this.#members = others;
    this.#step("the removed leader is ended");
    await leader.stop();
  }

  /** A follower loses its disk. With `--no-heal`, its replacement is rejected until `balsa member replace` is run. */
  async #replaceMachine(): Promise<void> {
    await sleep(settleMs);
    const leader = await leaderOf(this.#members);
    const lost = this.#members.find((node) => node !== leader);
    if (lost === undefined) throw new Error("there is no follower");
    this.#step("a machine is lost");
    await lost.kill();
    rmSync(lost.data, { recursive: true, force: true });
    const rejection = await lost.start(["--join", leader.url, "--no-heal"]).then(
      () => "it was accepted",
      (cause: Error) => cause.message,
    );
    const command = /balsa (member replace [^"\\]+)/.exec(rejection)?.[1];
    this.#check(
      "a wiped directory under a known id",
      "rejected with advice",
      command === undefined ? rejection : "rejected with advice",
    );
    this.#step("it is replaced");
    const args = (command ?? `member replace ${lost.id}`).trim().split(" ");
    const replaced = await balsa([...args, "--endpoints", leader.url]);
    this.#check(
      "balsa member replace",
      "exit 0",
      `exit ${replaced.code}${replaced.code === 0 ? "" : `: ${replaced.stderr}`}`,
    );
    this.#step("the new machine joins");
    await lost.start();
    const votes = await eventually(memberMsMax, async () =>
      (await listMembers(leader.url)).some(({ id, role }) => id === lost.id && role === "voter"),
    );
    this.#check("the new machine", "votes", votes ? "votes" : "does not vote");
  }

  #step(what: string): void {
    this.#steps.push({ what, startedAt: now() });
  }

  #anyMember(): StagedNode {
    const [node] = this.#members;
    if (node === undefined) throw new Error("no member is left");
    return node;
  }

  #check(what: string, wanted: string, measured: string): void {
    this.#checks.push(same(what, wanted, measured));
  }
}

async function rolesAt(node: StagedNode): Promise<string> {
  const members = await listMembers(node.url);
  const count = (role: MemberView["role"]): number => members.filter((member) => member.role === role).length;
  return count("learner") === 0 ? `${count("voter")} voters` : `${count("voter")} voters, ${count("learner")} learner`;
}
