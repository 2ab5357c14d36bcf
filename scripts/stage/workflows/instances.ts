/**
 * @module
 * Runs three instances of the app, and calls them.
 */

import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { newSecret } from "../../../src/base/tls/secret-credentials.ts";
import type { NodeProcess } from "../../../src/cluster/launch/node-process.ts";
import type { AutoOptions } from "../../../src/index.ts";
import { freePortRange, freePorts } from "../ports.ts";
import { eventually, type Stage } from "../stage.ts";

const count = 3;
const readyMsMax = 90_000;
const callMsMax = 60_000;

export interface RunEvent {
  readonly eventType: string;
  /** A step's id, in the events of that step. */
  readonly correlationId?: string;
  readonly createdAt: string;
}

/** What app/calls.js serves. */
interface Calls {
  /** Of its node, in Raft. */
  role(): string;
  /** Returns the run's id. */
  start(workflow: string, ...args: unknown[]): string;
  /** Returns the run's result. */
  run(workflow: string, ...args: unknown[]): unknown;
  status(runId: string): string;
  result(runId: string): unknown;
  resume(token: string, value: unknown): string;
  events(runId: string): readonly RunEvent[];
  /** For each chunk of the run's stream: the milliseconds from its write until it was read. */
  delays(runId: string): readonly number[];
}

type Variables = Readonly<Record<string, string>>;

/** An instance, whose port and variables stay the same across restarts of its process. */
export class AppInstance {
  readonly name: string;
  /** Receives each line that the instance writes to stderr. */
  onLog: (line: string) => void = () => undefined;
  readonly #stage: Stage;
  readonly #port: number;
  readonly #variables: Variables;
  #process: NodeProcess | undefined;

  constructor(stage: Stage, port: number, variables: Variables) {
    this.name = `app-${port}`;
    this.#stage = stage;
    this.#port = port;
    this.#variables = variables;
  }

  get process(): NodeProcess {
    if (this.#process === undefined) throw new Error(`${this.name} was never started`);
    return this.#process;
  }

  /** Resolves when its World has started, and its server responds. */
  async start(release: string): Promise<void> {
    // With `CI` or `TEST`, Nitro's server has no listener for SIGTERM.
    const server = { NODE_ENV: "production", HOST: "127.0.0.1", PORT: String(this.#port), CI: "", TEST: "" };
    this.#process = this.#stage.spawn({
      id: this.name,
      binary: join(release, ".output/server/index.mjs"),
      args: [],
      // The SDK loads PostgreSQL's World from the working directory.
      within: ["env", "-C", release],
      env: { ...server, ...this.#variables },
      onLog: (line) => this.onLog(line),
    });
    const ready = await Promise.race([this.#process.ready, sleep(readyMsMax, undefined, { background: true })]);
    const responds = async () => (await fetch(this.#url, { method: "HEAD" }).catch(() => undefined)) !== undefined;
    if (ready === undefined || !(await eventually(readyMsMax, async () => !this.process.running || (await responds()))))
      throw new Error(`${this.name} is not ready after ${readyMsMax / 1_000} s`);
  }

  async call<Name extends keyof Calls>(name: Name, ...args: Parameters<Calls[Name]>): Promise<ReturnType<Calls[Name]>> {
    const request = { method: "POST", body: JSON.stringify(args), signal: AbortSignal.timeout(callMsMax) };
    const response = await fetch(`${this.#url}/calls/${name}`, request);
    if (!response.ok) throw new Error(`${name} has failed at ${this.name}: ${await response.text()}`);
    return (await response.json()) as ReturnType<Calls[Name]>;
  }

  get #url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }
}

/** `variablesOf` gets an instance's index. None is started. */
export async function createInstances(stage: Stage, variablesOf: (at: number) => Variables): Promise<AppInstance[]> {
  return (await freePorts(count)).map((port, at) => new AppInstance(stage, port, variablesOf(at)));
}

/** Instances of one cluster of `auto`, with their data in `disks`. `world` has the options of `startWorld`. */
export async function createOnBalsa(
  stage: Stage,
  disks: string,
  { auto, world }: { readonly auto?: Partial<AutoOptions>; readonly world?: { readonly ttl: string } } = {},
): Promise<AppInstance[]> {
  // A node also takes the port after its HTTP port.
  const first = await freePortRange(2 * count);
  const peers = Array.from({ length: count }, (_, at) => `127.0.0.1:${first + 2 * at}`);
  const shared = { name: "workflows", peers, secret: newSecret(), ...auto };
  return await createInstances(stage, (at) => ({
    APP_SETTINGS: JSON.stringify({ auto: { ...shared, http: peers[at], data: join(disks, `n${at}`) }, world }),
  }));
}

/** The instances take turns by `turn`. */
export function inTurn(instances: readonly AppInstance[], turn: number): AppInstance {
  const instance = instances[turn % instances.length];
  if (instance === undefined) throw new Error("no instance runs");
  return instance;
}
