/**
 * @module
 * The words and tones for roles, links and health, which the picture and the table share.
 */

import { formatCount } from "../../../client/inspect/format.ts";
import type { Health, Link, NodeRole, ShownNode } from "./cluster-state.ts";

export interface Label {
  readonly text: string;
  /** Not imported from `ui`: Preact's types would bring the DOM into the tests of this logic. */
  readonly tone: "neutral" | "accent" | "good" | "warn" | "bad" | "info";
}

export const roleLabels: Readonly<Record<NodeRole, Label>> = {
  leader: { text: "Leader", tone: "accent" },
  follower: { text: "Follower", tone: "neutral" },
  learner: { text: "Learner", tone: "info" },
  preCandidate: { text: "Pre-candidate", tone: "warn" },
  candidate: { text: "Candidate", tone: "warn" },
  repairing: { text: "Repairing", tone: "warn" },
  stopped: { text: "Down", tone: "bad" },
  silent: { text: "No response", tone: "bad" },
  failed: { text: "Unknown", tone: "warn" },
};

export const healthLabels: Readonly<Record<Health, Label>> = {
  healthy: { text: "Healthy", tone: "good" },
  degraded: { text: "Degraded", tone: "warn" },
  electing: { text: "Electing a leader", tone: "warn" },
  "no-quorum": { text: "Majority down", tone: "bad" },
};

export const linkLabels: Readonly<Record<Link, Label>> = {
  none: { text: "–", tone: "neutral" },
  "in-sync": { text: "In sync", tone: "good" },
  behind: { text: "Behind", tone: "warn" },
  "catching-up": { text: "Catching up", tone: "info" },
  snapshot: { text: "Snapshot", tone: "info" },
  connecting: { text: "Connecting", tone: "warn" },
  cut: { text: "No link", tone: "bad" },
  unknown: { text: "Unknown", tone: "warn" },
};

export function isCampaigning({ role }: ShownNode): boolean {
  return role === "candidate" || role === "preCandidate";
}

export function formatIndex(index: number | undefined): string {
  return index === undefined ? "–" : formatCount(index);
}
