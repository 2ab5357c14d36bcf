/**
 * @module
 * Runs the start command of manual.kubernetes.yaml verbatim, with processes instead of pods.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { freePorts } from "../../scripts/stage/ports.ts";
import { onOutputLine } from "../../src/cluster/launch/node-process.ts";
import { binaryPath } from "../../src/cluster/package-files.ts";
import { callCli } from "../support/cluster/call-cli.ts";

const recipe = readFileSync(new URL("../../../scripts/deploy/manual.kubernetes.yaml", import.meta.url), "utf8");
/** The block below `args:`, up to the next key. */
const [, startCommand = ""] = /\n {10}args:\n {12}- \|\n((?: {14}.*\n)+)/.exec(recipe) ?? [];

interface Pod {
  readonly process: ChildProcess;
  readonly ready: Promise<void>;
  /** Resolves when the pod logs that no node responds yet. */
  readonly waits: Promise<void>;
}

describe("the start command for Kubernetes with fixed members", function () {
  this.timeout(120_000);
  let directory = "";
  let ports: readonly number[] = [];
  let pods: Pod[] = [];

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), "balsa-pods-"));
    mkdirSync(join(directory, "bin"));
    const command = join(directory, "bin", "balsa");
    writeFileSync(command, `#!/bin/sh\nexec '${process.execPath}' '${binaryPath()}' "$@"\n`);
    chmodSync(command, 0o755);
    ports = await freePorts(4);
    const made = [["init"], ...[0, 1].map((ordinal) => ["node", `balsa-${ordinal}`])];
    for (const args of made) await callCli(["cert", ...args, "--dir", join(directory, "tls")]);
    pods = [];
  });

  afterEach(async () => {
    await Promise.all(pods.map((pod) => end(pod, "SIGKILL")));
    rmSync(directory, { recursive: true });
  });

  function addressesOf(ordinal: number): { readonly http: string; readonly raft: string } {
    return { http: `127.0.0.1:${ports[ordinal * 2]}`, raft: `127.0.0.1:${ports[ordinal * 2 + 1]}` };
  }

  /** The pod's TLS variables, with paths as the secret is mounted. */
  function tlsOf(ordinal: number): Readonly<Record<string, string>> {
    const file = (name: string): string => join(directory, "tls", name);
    const files = {
      CERT: file(`node-balsa-${ordinal}.crt`),
      KEY: file(`node-balsa-${ordinal}.key`),
      CA: file("ca.crt"),
    };
    const named = Object.entries(files).flatMap(([name, path]) => [
      [`BALSA_TLS_${name}`, path],
      [`BALSA_PEER_TLS_${name}`, path],
    ]);
    return Object.fromEntries(named) as Record<string, string>;
  }

  function start(ordinal: number, more: Readonly<Record<string, string>> = {}): Pod {
    const { http, raft } = addressesOf(ordinal);
    const env = {
      PATH: `${join(directory, "bin")}${delimiter}${process.env["PATH"]}`,
      BALSA_ID: `balsa-${ordinal}`,
      BALSA_DATA: join(directory, `data-${ordinal}`),
      BALSA_HTTP: http,
      BALSA_RAFT: raft,
      BALSA_ADVERTISE_HTTP: http,
      BALSA_ADVERTISE_RAFT: raft,
      CLUSTER_URL: `https://${addressesOf(0).http}`,
      BALSA_TOKENS: "required",
      ...tlsOf(ordinal),
      ...more,
    };
    const child = spawn("/bin/sh", ["-c", startCommand], { env, stdio: ["ignore", "pipe", "pipe"] });
    const pod: Pod = {
      process: child,
      ready: new Promise((resolve) => onOutputLine(child.stdout, (line) => line.startsWith("ready ") && resolve())),
      waits: new Promise((resolve) => onOutputLine(child.stderr, (line) => line.includes("trying again") && resolve())),
    };
    pods.push(pod);
    return pod;
  }

  async function end({ process: child }: Pod, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, "exit");
    child.kill(signal);
    await ended;
  }

  it("waits for the first node, and takes a removed pod back when an admin adds it", async () => {
    const early = start(1);
    await early.waits;
    await Promise.all([start(0, { FIRST_NODE: "balsa-0" }).ready, early.ready]);

    const endpoints = ["--endpoints", addressesOf(0).http];
    // As `kubectl exec` does.
    const env = tlsOf(0);
    expect(await callCli(["member", "remove", "balsa-1", ...endpoints], { env })).to.include({ code: 0 });
    await end(early, "SIGTERM");
    const returned = start(1);
    const { http, raft } = addressesOf(1);
    const add = ["member", "add", "balsa-1", "--http", http, "--raft", raft, "--timeout-ms", "60000", ...endpoints];
    expect(await callCli(add, { env })).to.include({ code: 0 });
    await returned.ready;
    const { stdout } = await callCli(["member", "list", ...endpoints], { env });
    expect(stdout.toString()).to.match(/^balsa-1 role=voter /m);
  });
});
