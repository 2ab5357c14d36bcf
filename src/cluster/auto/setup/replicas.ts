/**
 * @module
 * Detects a process that may be one of several replicas. If each ran alone, each would have its own data and locks.
 */

import { isLoopback, parseAddress } from "../../../base/address/address.ts";
import { StartError } from "../../../base/errors/balsa-error.ts";
import { type Variables, variableValue } from "../../options/variables.ts";
import type { AutoSetup } from "../options.ts";

/** Variables that a platform sets in its containers. */
const platforms: Readonly<Record<string, readonly string[]>> = {
  Kubernetes: ["KUBERNETES_SERVICE_HOST"],
  ECS: ["ECS_CONTAINER_METADATA_URI_V4", "ECS_CONTAINER_METADATA_URI"],
  "Cloud Run": ["K_SERVICE", "CLOUD_RUN_JOB", "CLOUD_RUN_WORKER_POOL"],
  Fly: ["FLY_APP_NAME", "FLY_MACHINE_ID", "FLY_ALLOC_ID"],
  Heroku: ["DYNO"],
};

/** Throws a StartError that says how to name the peers. */
export function requireMayRunAlone(setup: AutoSetup, env: Variables): void {
  const sign = signInOptions(setup) ?? signInVariables(env);
  if (sign === undefined) return;
  throw new StartError(
    `auto has no peers, and does not run alone because ${sign}. Set BALSA_PEER or the option peers to host:port of ` +
      "every instance, or to dns:host:port. A single instance lists itself: BALSA_PEER=127.0.0.1:8091, with " +
      "BALSA_EXPECT=1 and a directory in BALSA_DATA",
  );
}

function signInOptions(setup: AutoSetup): string | undefined {
  if (setup.expect === 3 || setup.expect === 5) return `expect is ${setup.expect}`;
  for (const option of ["http", "raft", "advertiseHttp", "advertiseRaft"] as const) {
    const text = setup[option];
    const address = typeof text === "string" ? parseAddress(text) : null;
    if (address !== null && !isLoopback(address.host)) return `${option} ${text} is outside loopback`;
  }
  return undefined;
}

function signInVariables(env: Variables): string | undefined {
  const read = (variable: string): string | undefined => variableValue(env[variable], "string");
  if (read("NODE_ENV")?.toLowerCase() === "production") return "NODE_ENV is production";
  for (const [platform, variables] of Object.entries(platforms)) {
    const variable = variables.find((name) => read(name) !== undefined);
    if (variable !== undefined) return `${variable} is set, as on ${platform}`;
  }
  // Old agents of ECS set only this one. Lambda and CloudShell set it to other values.
  return read("AWS_EXECUTION_ENV")?.startsWith("AWS_ECS_") ? "AWS_EXECUTION_ENV names ECS" : undefined;
}
