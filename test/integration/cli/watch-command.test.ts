/**
 * @module
 * `balsa watch -- command`: a run for each change, in order, with nothing lost or skipped.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { type CliResult, runCli } from "../../support/cluster/run-cli.ts";
import { skipOnWindows } from "../../support/host/platform.ts";

/** Prints its input, and fails for the value `bad`. A signal does not interrupt that. */
const script = `
  process.on("SIGINT", () => undefined);
  const chunks = [];
  process.stdin.on("data", (chunk) => chunks.push(chunk)).on("end", () => {
    const text = Buffer.concat(chunks).toString();
    const { BALSA_WATCH_KIND: kind, BALSA_WATCH_KEY: key, BALSA_WATCH_REVISION: revision } = process.env;
    console.log([kind, key, revision, text.trimEnd()].join(" "));
    process.exitCode = text === "bad" ? 3 : 0;
  });`;
const command = ["--", process.execPath, "-e", script];

describe("balsa watch with a command", function () {
  this.timeout(30_000);
  let store: BalsaNode;

  before(async () => {
    store = await startNode();
    await store.ready();
  });

  after(() => store.close());

  function watch(args: readonly string[], until?: string): Promise<CliResult> {
    const env = { BALSA_ENDPOINTS: store.httpUrl };
    return runCli(["watch", ...args], {
      env,
      interruptAfterBytes: until === undefined ? Number.POSITIVE_INFINITY : Buffer.byteLength(until),
    });
  }

  it("runs it for each change, with the value on stdin, one after the other", async () => {
    const { revision: before } = await store.client.put("other", "1");
    await store.client.put("run/$(id)", "one\n");
    await store.client.delete("run/$(id)");
    await store.client.put("run/b", "two");
    const wanted = `put run/$(id) ${before + 1} one\ndelete run/$(id) ${before + 2} \nput run/b ${before + 3} two\n`;
    const end = await watch(["run/", "--prefix", "--since", String(before), ...command], wanted);
    expect(end.stdout.toString()).to.equal(wanted);
    // The signal may reach the last command while that ends.
    expect(end.signal ?? end.code).to.be.oneOf([0, "SIGINT"]);
  });

  it("stops at a command that fails, and says how to resume from that change", async () => {
    const { revision: before } = await store.client.putAll({ "f/a": "good", "f/b": "bad", "f/c": "good" });
    const end = await watch(["f/", "--prefix", "--since", String(before - 1), ...command]);
    expect(end.code).to.equal(3);
    const [, since = ""] = /exit code 3 .* --since (\S+) begins with this change\n$/.exec(end.stderr) ?? [];
    const again = await watch(["f/", "--prefix", "--since", since, ...command]);
    expect(again.stdout.toString()).to.equal(`put f/b ${before} bad\n`);
  });

  it("continues or retries, as configured", async () => {
    const { revision: before } = await store.client.putAll({ "g/a": "bad", "g/b": "good" });
    const args = ["g/", "--prefix", "--since", String(before - 1)];
    const both = `put g/a ${before} bad\nput g/b ${before} good\n`;
    const on = await watch([...args, "--on-failure", "continue", ...command], both);
    expect(on.stdout.toString()).to.equal(both);
    expect(on.stderr).to.include("continuing with the next change");
    const twice = `put g/a ${before} bad\n`.repeat(2);
    const again = await watch([...args, "--on-failure", "retry", ...command], twice);
    expect(again.stdout.toString()).to.equal(twice);
    expect(again.stderr).to.include("running it again in 1 s");
  });

  it("ends by the signal that ended its command, but only if that was a request to stop", async function () {
    skipOnWindows(this, "signals");
    const { revision } = await store.client.put("stopped", "");
    const args = ["stopped", "--since", String(revision - 1), "--", "sh", "-c"];
    const stopped = await watch([...args, "echo runs; exec sleep 20"], "runs");
    expect([stopped.signal, stopped.stderr.includes("begins with this change")]).to.eql(["SIGINT", true]);
    expect((await watch([...args, "kill $$"])).code).to.equal(143);
  });

  it("forwards SIGUSR2 without stopping, and ends the group of a command that dies of it", async function () {
    skipOnWindows(this, "SIGUSR2");
    const { revision } = await store.client.putAll({ "user/a": "", "user/b": "" });
    const program = `process.on("SIGUSR2", () => undefined).on("SIGTERM", () => (console.log("ended"), process.exit()));
      console.log("runs"); setTimeout(() => undefined, 20_000);`;
    const wrapper = `if (process.env.BALSA_WATCH_KEY === "user/b") process.stdout.write("next\\n");
      else require("child_process").spawn(process.execPath, ["-e", ${JSON.stringify(program)}], { stdio: "inherit" });`;
    const flags = ["--prefix", "--since", String(revision - 1), "--on-failure", "continue"];
    const end = await runCli(["watch", "user/", ...flags, "--", process.execPath, "-e", wrapper], {
      env: { BALSA_ENDPOINTS: store.httpUrl },
      onOutput: (stdout, balsa) => {
        if (stdout === "runs\n") balsa.kill("SIGUSR2");
        if (stdout.endsWith("next\n")) balsa.kill("SIGINT");
      },
    });
    expect(String(end.stdout)).to.equal("runs\nended\nnext\n");
    // The signal may reach the last command while that ends.
    expect(end.signal ?? end.code).to.be.oneOf([0, "SIGINT"]);
  });

  it("passes the complete change as JSON on request", async () => {
    const { revision } = await store.client.put("j", "1");
    const args = ["j", "--since", String(revision - 1), "--prev", "-o", "json", ...command];
    const end = await watch(args, `put j ${revision} {`);
    expect(JSON.parse(end.stdout.toString().slice(`put j ${revision} `.length))).to.include({ key: "j", value: "1" });
  });

  it("reports when no node responds, and keeps trying", async () => {
    const child = runCli(["watch", "a", "--endpoints", "127.0.0.1:1"], { interruptAfterErrors: /no node responds/ });
    expect(await child).to.include({ code: 0 });
  });

  for (const [args, message] of [
    [["a", "echo", "hi"], /goes after --: balsa watch a -- echo hi/],
    [["a", "--prev", "--", "true"], /--prev with a command needs -o json/],
    [["a", "-o", "table", "--", "true"], /-o table cannot be used with a command/],
  ] as const) {
    it(`rejects with exit 2: balsa watch ${args.join(" ")}`, async () => {
      const { code, stderr } = await watch(args);
      expect(stderr).to.match(message);
      expect(code).to.equal(2);
    });
  }
});
