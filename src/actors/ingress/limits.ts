/**
 * @module
 * The limits of the ingress actor that are not configurable.
 */

import type { GroupCommitLimits } from "./writes/group-commit.ts";

const kibibyte = 1024;
const mebibyte = 1024 * 1024;

interface IngressDefaults {
  readonly inputsPerStepMax: number;
  readonly tickMs: number;
  /** How long pending requests have to finish when the node stops. */
  readonly stopGraceMs: number;
  readonly pendingBytesMax: number;
  readonly proposedBytesMax: number;
  readonly queuedMsMax: number;
  readonly slabBytesMax: number;
  readonly groupCommit: GroupCommitLimits;
  readonly leaseReads: boolean;
  readonly peersAwaited: number;
}

export const ingressDefaults: IngressDefaults = {
  inputsPerStepMax: 4096,
  tickMs: 50,
  stopGraceMs: 3000,
  pendingBytesMax: 16 * mebibyte,
  proposedBytesMax: 4 * mebibyte,
  queuedMsMax: 1_000,
  slabBytesMax: 2 * mebibyte,
  groupCommit: {
    writersMin: 4,
    share: 0.45,
    commandsMax: 128,
    bytesMax: 128 * kibibyte,
    behindMsMax: 10,
    returnMsMax: 2,
  },
  leaseReads: false,
  peersAwaited: 0,
};
