/**
 * @module
 * The kinds of repair that `GET /status` and `GET /metrics` show while they run.
 */

export const repairKinds = ["resync", "rollback-check", "snapshot-install"] as const;

export interface Repair {
  readonly kind: (typeof repairKinds)[number];
  readonly detail: string;
}

export const repairMetric = {
  name: "balsa_repair_running",
  help: "1 while this node runs a repair of that kind",
} as const;
