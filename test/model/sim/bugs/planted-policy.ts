/**
 * @module
 * Bugs in founding a managed cluster and in its policy. Only the seeds of managed clusters can find them.
 */

import type { PlantedBug } from "./planted-bugs.ts";

const file = "raft/members/policy";

export const plantedPolicy: readonly PlantedBug[] = [
  {
    name: "managed founders list the voters in their own order",
    file: "raft/start",
    text: "(a.nodeId < b.nodeId ? -1 : 1)",
    replacement: "0",
  },
  {
    name: "managed voters shrink below expect",
    file,
    text: "voters.length <= view.policy.expect",
    replacement: "voters.length < view.policy.expect",
  },
  {
    name: "managed replacements overlap",
    file,
    text: "voters.length < view.policy.expect || (learner.hasReplaced && hasRoom)",
    replacement: "false",
  },
  {
    name: "managed drops ignore the live quorum",
    file,
    text: "if (!hasQuorum(others))",
    replacement: "if (false)",
  },
  {
    name: "managed clusters promote a sixth voter",
    file,
    text: "hasRoom = voters.length < votersMax",
    replacement: "hasRoom = true",
  },
  {
    name: "managed drops do not wait for dropAfter",
    file,
    text: " && silentMs >= policy.dropAfterMs",
    replacement: "",
  },
  {
    name: "managed admission ignores the slots",
    file,
    text: "holders.length < votersMax + standbysMax",
    replacement: "true",
  },
  {
    name: "managed admission has one slot too many",
    file,
    text: "holders.length < votersMax + standbysMax",
    replacement: "holders.length <= votersMax + standbysMax",
  },
  {
    name: "managed clusters drop their standbys",
    file,
    text: "ready.length > view.standbysMax",
    replacement: "true",
  },
  {
    name: "managed clusters admit standbys below their cluster version",
    file: "raft/members/membership",
    text: "clusterVersionOf(configuration) < standbyClusterVersion",
    replacement: "false",
  },
  {
    name: "managed drops take a silent voter early without a leaving one",
    file,
    text: "if (leaving === undefined) return null;",
    replacement:
      'if (leaving === undefined) { const one = voters.find(({ contact }) => contact === "silent"); return one ? removal(view, one, "") : null; }',
  },
  {
    name: "managed newcomers replace no silent voter",
    file,
    text: "if (replaced !== undefined)",
    replacement: "if (false)",
  },
  {
    name: "managed leaders never leave",
    file,
    text: " ?? leaving[0]",
    replacement: "",
  },
  {
    name: "managed changes lose the policy",
    file: "raft/members/configuration",
    text: "policy: configuration.policy,",
    replacement: "policy: undefined,",
  },
];
