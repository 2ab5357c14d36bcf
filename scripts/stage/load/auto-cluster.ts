/**
 * @module
 * Starts three processes of `balsa serve --auto` on loopback. `variables` name their destination.
 */

import { join } from "node:path";
import { freePorts } from "../ports.ts";
import { eventually, type Stage } from "../stage.ts";

const voters = 3;
const readyMsMax = 60_000;

export interface AutoCluster {
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
}

/** `variables` must name the destination. The nodes' warnings and errors go to stderr. */
export async function startAutoCluster(
  stage: Stage,
  name: string,
  variables: Readonly<Record<string, string>>,
): Promise<AutoCluster> {
  const addresses = (await freePorts(2 * voters)).map((port) => `127.0.0.1:${port}`);
  const endpoints = addresses.slice(0, voters);
  const env = { BALSA_AUTO: name, BALSA_PEER: endpoints.join(), ...variables };
  let ready = 0;
  const onLog = (line: string): void => {
    if (line.includes('"ready"')) ready++;
    if (!line.includes('"level":"info"')) console.error(line);
  };
  const pids = endpoints.map((http, at) => {
    const data = join(stage.directory, `${name}-${at}`);
    const args = ["--http", http, "--raft", addresses[voters + at] ?? "", "--data", data];
    return stage.spawn({ id: http, args, env, onLog }).pid;
  });
  if (!(await eventually(readyMsMax, () => ready === voters))) throw new Error("the instances did not become ready");
  return { endpoints, pids };
}
