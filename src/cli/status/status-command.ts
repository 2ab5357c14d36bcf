/**
 * @module
 * `balsa status` and `balsa health`.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import type { ListedMember } from "../../client/api/members.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { isTransient } from "../../client/call/call.ts";
import { withoutCall } from "../../client/support/call-error.ts";
import type { Flags } from "../args/resolve.ts";
import { adviceOn } from "../io/advice.ts";
import { listingOutputOf, outputOf, printError, printNotice } from "../io/open-client.ts";
import { print, printJson, printStatus } from "../io/print.ts";
import { writeOut } from "../io/stdout.ts";
import { escapeLine, paint } from "../io/terminal.ts";
import { type Findings, findingsIn } from "./findings.ts";
import { collectAlarms, collectStatuses, isSameAddress, orError, type Problem, type Survey, survey } from "./survey.ts";

/** 1 is every command's failure, and 2 is invalid usage. */
const healthCodes = { healthy: 0, unavailable: 1, degraded: 3 } as const;
const healthTones = { healthy: "good", unavailable: "bad", degraded: "warning" } as const;

/** Queries every endpoint, and fails if none responds. */
export async function runStatus(client: BalsaClient, flags: Flags): Promise<number> {
  const nodes = await survey(client);
  const { responses, failures } = nodes;
  for (const { error } of failures) printError(error, false);
  const lastFailure = failures.at(-1);
  if (responses.length === 0 && lastFailure !== undefined)
    printNotice(adviceOn(lastFailure.error, client.endpoints, flags));
  const output = listingOutputOf(flags);
  if (responses.length > 0 || !process.stdout.isTTY || output === "json") printStatus(output, responses);
  if (output !== "json") {
    const [{ alarms, gap }, findings] = await Promise.all([collectAlarms(nodes, flags), findingsOf(client, nodes)]);
    if (process.stdout.isTTY) {
      printProblems("alarm", alarms);
      printNotice(gap);
    }
    // Scripts take each line of stdout for a node.
    else for (const alarm of alarms) printNotice(`alarm ${lineOf(alarm)}. ${seeSymptom.alarm}`);
    for (const problem of findings.problems) printNotice(lineOf(problem));
    for (const notice of findings.notices) printNotice(escapeLine(notice));
  }
  return responses.length > 0 ? 0 : 1;
}

export async function runHealth(client: BalsaClient, flags: Flags): Promise<number> {
  const result = await checkHealth(client, flags);
  const { health, problems } = result;
  if (outputOf(flags) === "json") printJson(result);
  else {
    writeOut(`${paint(health, healthTones[health])}: ${escapeLine(summaryOf(result))}\n`);
    if (process.stdout.isTTY) printProblems("problem", problems);
    else for (const problem of problems) print(lineOf(problem));
  }
  return healthCodes[health];
}

async function findingsOf(client: BalsaClient, nodes: Survey): Promise<Findings> {
  return findingsIn(await collectStatuses(client, nodes), Date.now());
}

function summaryOf({ leader, members, problems }: Health): string {
  // A wrong address or CA says nothing about the cluster's other clients.
  if (problems.some(({ kind }) => kind === "unreachable")) return "the cluster cannot be reached from here";
  if (leader === null) return "writes and linearizable reads fail";
  return `${leader} leads; healthy members: ${members.filter(({ healthy }) => healthy).length} of ${members.length}`;
}

/** For a terminal. */
function printProblems(label: string, problems: readonly Problem[]): void {
  for (const problem of problems) {
    const lines = [problem.detail, ...(problem.advice === null ? [] : [`What to do: ${problem.advice}`])];
    const title = paint(escapeLine(`${label} ${titleOf(problem)}`), "bad");
    writeOut(`\n${title}\n${lines.map((line) => `  ${escapeLine(line)}\n`).join("")}`);
  }
  if (problems.length > 0) writeOut(`\n${label === "alarm" ? seeSymptom.alarm : "See docs/operate/symptoms.md"}\n`);
}

function lineOf(problem: Problem): string {
  const advice = problem.advice === null ? "" : `. What to do: ${problem.advice}`;
  return escapeLine(`${titleOf(problem)}: ${problem.detail}${advice}`);
}

function titleOf({ kind, nodes }: Problem): string {
  return nodes.length === 0 ? kind : `${kind} (${nodes.join(", ")})`;
}

interface Health {
  readonly health: "healthy" | "degraded" | "unavailable";
  readonly leader: string | null;
  /** Empty if no node has listed them. */
  readonly members: readonly { readonly id: string; readonly healthy: boolean }[];
  readonly problems: readonly Problem[];
}

const noQuorumAdvice =
  "start a majority of the voters. If they run, check for slow disks, high CPU load and a faulty network between them. " +
  "Only if a majority is lost for good: balsa recover";
const downAdvice = "start it, or check its disk and network. If it is lost for good";
const tlsAdvice = "its port is open, so do not replace it. Correct its TLS settings, or those of this command";
/** An instance of `auto` reports no status before it runs a node. */
const formingAdvice = "if a new cluster is still forming, GET /readyz of an instance says what it waits for";

/**
 * Decides whether a cluster is healthy, degraded or unavailable.
 * Throws a BalsaError that says nothing about the cluster's health, such as FORBIDDEN.
 */
async function checkHealth(client: BalsaClient, flags: Flags): Promise<Health> {
  // This waits for a running election, so that the other requests see its result.
  const quorumError = await confirmQuorum(client);
  const [nodes, listed] = await Promise.all([survey(client), orError(client.members.list())]);
  if (listed instanceof BalsaError && !isTransient(listed)) throw listed;
  const members = listed instanceof BalsaError ? [] : listed.map((member) => withReachability(member, nodes));
  const [{ alarms, gap }, findings] = await Promise.all([collectAlarms(nodes, flags), findingsOf(client, nodes)]);
  for (const notice of findings.notices) printNotice(escapeLine(notice));
  const leader = members.find((member) => member.leader && member.matchIndex !== null)?.id ?? null;
  const error = quorumError ?? (listed instanceof BalsaError ? listed : undefined);
  if (error !== undefined || leader === null) {
    // A cluster without a quorum cannot replace a member.
    const silent = members.filter((member) => failureOf(member, nodes) !== undefined);
    const down = silent.map((member) => memberDown(member, nodes, "start it, or check its network"));
    const problems = [outageOf(error, nodes, client, flags), ...findings.problems, ...down, ...alarms];
    return {
      health: "unavailable",
      leader: null,
      members: members.map(({ id }) => ({ id, healthy: false })),
      problems,
    };
  }
  printNotice(gap);
  printNotice(evenVotersNotice(members));
  for (const notice of uncheckedEndpoints(members, nodes)) printNotice(escapeLine(notice));
  const causes = [...findings.problems, ...alarms.filter(({ kind }) => kind.startsWith("voter-"))];
  const isManaged = nodes.responses.some(({ status }) => status["policy"] !== undefined);
  const replacement = (id: string): string => (isManaged ? "start a new instance" : `balsa member replace ${id}`);
  const down = members
    .filter(({ healthy }) => !healthy)
    .filter((member) => isTlsFailure(failureOf(member, nodes)) || !causes.some((one) => one.nodes.includes(member.id)))
    .map((member) => memberDown(member, nodes, `${downAdvice}: ${replacement(member.id)}`));
  const problems = [...findings.problems, ...alarms, ...down, ...mixedClusters(nodes)];
  const health = problems.length === 0 ? "healthy" : "degraded";
  return { health, leader, members: members.map(({ id, healthy }) => ({ id, healthy })), problems };
}

/** Undefined for an odd number, while a joining learner is about to change it, and while an unhealthy voter makes it untrue. */
function evenVotersNotice(members: readonly ListedMember[]): string | undefined {
  const voters = members.filter(({ role }) => role === "voter").length;
  if (voters % 2 === 1 || members.some(({ joining }) => joining)) return undefined;
  if (members.some(({ role, healthy }) => role === "voter" && !healthy)) return undefined;
  const fewer = voters === 2 ? "1 does" : `${voters - 1} do`;
  return `${voters} voters survive the loss of ${voters / 2 - 1}, as ${fewer}: with one more, they survive the loss of ${voters / 2}`;
}

/** A node's status may name a leader that has just lost its quorum. A linearizable read proves that it has one. */
async function confirmQuorum(client: BalsaClient): Promise<BalsaError | undefined> {
  const result = await orError(client.members.endpoints());
  if (!(result instanceof BalsaError)) return undefined;
  if (isTransient(result)) return result;
  throw result;
}

/**
 * Why the member does not respond here, if it is among the endpoints. A failed endpoint that is no member's address
 * means nothing: the default endpoints name three nodes.
 */
function failureOf({ id, httpAddr }: ListedMember, { responses, failures }: Survey): BalsaError | undefined {
  if (responses.some(({ status }) => status["id"] === id)) return undefined;
  return failures.find(({ endpoint, error }) => isTransient(error) && isSameAddress(endpoint, httpAddr))?.error;
}

/** Whether a server responded, and TLS could not be agreed on. The texts are from the client's transport. */
function isTlsFailure(error: BalsaError | undefined): boolean {
  return error !== undefined && /certificate of|port speaks/.test(error.message);
}

/** The errors of endpoints that run and gave no status, unless a member's problem has them. */
function uncheckedEndpoints(members: readonly ListedMember[], nodes: Survey): readonly string[] {
  return nodes.failures
    .filter(({ error }) => !isTransient(error) || isTlsFailure(error))
    .filter(({ error }) => !members.some((member) => failureOf(member, nodes) === error))
    .map(({ endpoint, error }) => `${endpoint.host} gave no status: ${withoutCall(error)}`);
}

function withReachability(member: ListedMember, nodes: Survey): ListedMember {
  return { ...member, healthy: member.healthy && failureOf(member, nodes) === undefined };
}

function memberDown(member: ListedMember, nodes: Survey, advice: string): Problem {
  const { id, role, httpAddr } = member;
  const error = failureOf(member, nodes);
  const fault =
    error === undefined
      ? "does not respond, or does not keep up"
      : `cannot be reached from here: ${withoutCall(error)}`;
  return {
    kind: "member-down",
    nodes: [id],
    detail: `the ${role} ${id} at ${httpAddr} ${fault}`,
    advice: isTlsFailure(error) ? tlsAdvice : advice,
  };
}

function outageOf(error: BalsaError | undefined, nodes: Survey, client: BalsaClient, flags: Flags): Problem {
  const isUnreachable = nodes.responses.length === 0 && !nodes.failures.some((one) => one.error.code === "NO_LEADER");
  if (error !== undefined && isUnreachable) {
    const advice = adviceOn(error, client.endpoints, flags) ?? "check --endpoints, and that the nodes are running";
    return { kind: "unreachable", nodes: [], detail: `no endpoint responds: ${withoutCall(error)}`, advice };
  }
  const advice = nodes.responses.length === 0 ? `${formingAdvice}. Otherwise, ${noQuorumAdvice}` : noQuorumAdvice;
  return { kind: "no-quorum", nodes: [], detail: "no leader has confirmed a read in time", advice };
}

function mixedClusters({ responses }: Survey): readonly Problem[] {
  if (new Set(responses.map(({ status }) => status["clusterId"]).filter(Boolean)).size < 2) return [];
  const places = responses.map(({ endpoint, status }) => `${endpoint.host} is in ${String(status["clusterId"])}`);
  const detail = `the endpoints belong to different clusters: ${places.join(", ")}`;
  return [{ kind: "mixed-endpoints", nodes: [], detail, advice: "name the nodes of one cluster in --endpoints" }];
}
