/**
 * @module
 * `balsa lock` with real commands: their environment, their exit codes, and what stops them.
 */

import { constants } from "node:os";
import { expect } from "chai";
import { after, before, beforeEach, describe, it } from "mocha";
import { textOf } from "../../../src/base/bytes.ts";
import { type BalsaNode, startNode } from "../../../src/index.ts";
import { callCli } from "../../support/cluster/call-cli.ts";
import { type CliResult, runCli } from "../../support/cluster/run-cli.ts";
import { skipOnWindows } from "../../support/host/platform.ts";

const node = [process.execPath, "-e"];
/** Prints `runs`, then waits to be killed. It exits after 20 s, so that a failed test leaves no process for long. */
const endless = 'process.stdout.write("runs\\n"); setTimeout(() => undefined, 20_000);';

describe("balsa lock", function () {
  this.timeout(30_000);
  let store: BalsaNode;

  before(async () => {
    store = await startNode();
    await store.ready();
  });

  after(() => store.close());

  function lock(args: readonly string[], interruptAfterBytes = Number.POSITIVE_INFINITY): Promise<CliResult> {
    return runCli(["lock", ...args], { env: { BALSA_ENDPOINTS: store.httpUrl }, interruptAfterBytes });
  }

  /** Revokes the lease of the only key under the prefix, and returns the key. */
  async function revoke(prefix: string): Promise<string> {
    const { items } = await store.client.keysPage({ prefix });
    const key = textOf(items[0]?.key ?? new Uint8Array());
    await store.client.leases.revoke(key.slice(prefix.length));
    return key;
  }

  it("runs the command without a shell, tells it about the lock, and passes on the exit code", async () => {
    const script = "console.log(JSON.stringify([process.argv.slice(1), process.env])); process.exitCode = 7;";
    const end = await lock(["a b", "--", ...node, script, "--", "$(id)", "-x", "a  b"]);
    expect(end.code).to.equal(7);
    const [args, env] = JSON.parse(end.stdout.toString()) as [string[], Record<string, string>];
    expect(args).to.deep.equal(["$(id)", "-x", "a  b"]);
    expect(env["BALSA_LOCK_NAME"]).to.equal("a b");
    expect(env["BALSA_LOCK_KEY"]).to.match(/^balsa\/lock\/a%20b\/\d+$/);
    expect(Number(env["BALSA_LOCK_FENCE"])).to.be.above(0);
    expect(await store.client.get(env["BALSA_LOCK_KEY"] ?? ""), "given back").to.equal(undefined);
  });

  it("exits as a shell does when a signal ended the command, or it cannot be run", async () => {
    expect((await lock(["s", "--", ...node, "process.kill(process.pid, 'SIGKILL')"])).code).to.equal(137);
    const missing = await lock(["s", "--", "no-such-command-here"]);
    expect(missing).to.include({
      code: 127,
      stderr: 'balsa: "no-such-command-here" cannot be run: there is no such command\n',
    });
    expect((await lock(["s", "--", "/"])).code).to.equal(126);
  });

  it("admits one holder at a time, and --wait 0 acquires only a free lock", async () => {
    const first = await store.client.lock("one");
    const second = await lock(["one", "--wait", "0", "--", ...node, ""]);
    expect(second.code).to.equal(1);
    expect(second.stderr).to.match(/^balsa: TIMEOUT: the lock "one" is still held by another\n$/);
    await first.release();
    expect((await lock(["one", "--wait", "0", "--", ...node, ""])).code).to.equal(0);
  });

  it("admits as many as --holders, and rejects a wrong number", async () => {
    const args = ["two", "--holders", "2", "--wait", "0", "--", ...node, ""];
    await using _first = await store.client.lock("two", { holders: 2 });
    expect((await lock(args)).code).to.equal(0);
    await using _second = await store.client.lock("two", { holders: 2 });
    expect((await lock(args)).code).to.equal(1);
    for (const holders of ["0", "1001", "1.5", "many", ""]) {
      const { code, stderr } = await callCli(["lock", "two", "--holders", holders, "--endpoints", store.httpUrl]);
      expect([code, stderr.includes("--holders")], stderr).to.deep.equal([2, true]);
    }
  });

  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    it(`forwards ${signal}, releases the lock, and ends by that signal`, async function () {
      skipOnWindows(this, "signals");
      const options = { env: { BALSA_ENDPOINTS: store.httpUrl }, interruptAfterBytes: 1, interruptWith: signal };
      expect((await runCli(["lock", "signal", "--", ...node, endless], options)).signal).to.equal(signal);
      expect(await store.client.count({ prefix: "balsa/lock/signal/" })).to.equal(0);
    });
  }

  it("ends by a signal that ends its wait, but not by one that the command handles", async function () {
    skipOnWindows(this, "signals");
    const args = ["lock", "x", "--endpoints", "127.0.0.1:1", "--", ...node, ""];
    expect((await runCli(args, { interruptAfterErrors: /no node responds/ })).signal).to.equal("SIGINT");
    const handles = `process.on("SIGINT", () => process.exit(130)); ${endless}`;
    expect((await lock(["handled", "--", ...node, handles], 1)).code).to.equal(130);
  });

  describe("with SIGQUIT, SIGUSR1 and SIGUSR2", () => {
    const signals = ["SIGQUIT", "SIGUSR1", "SIGUSR2"] as const;
    /** Prints these signals, and exits with 3 at SIGUSR2. */
    const printing = `for (const name of ${JSON.stringify(signals)}) process.on(name, () => console.log(name));
      process.on("SIGUSR2", () => process.exit(3)); ${endless}`;

    beforeEach(function () {
      skipOnWindows(this, "such signals");
    });

    it("forwards each, and waits for the command", async () => {
      const end = await runCli(["lock", "each", "--", ...node, printing], {
        env: { BALSA_ENDPOINTS: store.httpUrl },
        onOutput: (stdout, balsa) => {
          const next = signals[stdout.split("\n").length - 2];
          if (next !== undefined) balsa.kill(next);
        },
      });
      expect([end.code, String(end.stdout), end.stderr]).to.eql([3, `runs\n${signals.join("\n")}\n`, ""]);
    });

    it("forwards SIGQUIT on a terminal too", async () => {
      const end = await runCli(["lock", "terminal", "--", ...node, printing], {
        env: { BALSA_ENDPOINTS: store.httpUrl, NODE_OPTIONS: "--import=data:text/javascript,process.stdin.isTTY=true" },
        onOutput: (stdout, balsa) => {
          if (stdout === "runs\n") balsa.kill("SIGQUIT");
          if (stdout.endsWith("SIGQUIT\n")) balsa.kill("SIGUSR2");
        },
      });
      expect([end.code, String(end.stdout)]).to.eql([3, "runs\nSIGQUIT\nSIGUSR2\n"]);
    });

    for (const signal of signals) {
      it(`ends the group of a command that dies of ${signal}, and only then releases the lock`, async () => {
        const code = 128 + constants.signals[signal];
        const program = `process.on("${signal}", () => undefined).on("SIGTERM", async () => {
            const key = encodeURIComponent(process.env.BALSA_LOCK_KEY);
            console.log((await fetch("${store.httpUrl}/key/" + key)).status);
            process.exit();
          }); ${endless}`;
        // Node.js would dump its core at SIGQUIT, and open its debugger at SIGUSR1.
        const wrapper = `${signal === "SIGUSR2" ? "" : `process.on("${signal}", () => process.exit(${code}));`}
          require("child_process").spawn(process.execPath, ["-e", ${JSON.stringify(program)}], { stdio: "inherit" });`;
        const options = { env: { BALSA_ENDPOINTS: store.httpUrl }, interruptAfterBytes: 1, interruptWith: signal };
        const end = await runCli(["lock", signal, "--", ...node, wrapper], options);
        expect([end.code, String(end.stdout)]).to.eql([code, "runs\n200\n"]);
        expect(await store.client.count({ prefix: `balsa/lock/${signal}/` })).to.equal(0);
      });
    }

    it("ends a wait for the lock at SIGQUIT", async () => {
      const args = ["lock", "x", "--endpoints", "127.0.0.1:1", "--", ...node, ""];
      const end = await runCli(args, { interruptAfterErrors: /no node responds/, interruptWith: "SIGQUIT" });
      expect(end.code).to.equal(131);
    });

    it("survives SIGUSR1 and SIGUSR2 without a command, and releases the lock at SIGQUIT", async () => {
      const end = await runCli(["lock", "bare"], {
        env: { BALSA_ENDPOINTS: store.httpUrl },
        onOutput: (_, balsa) => signals.toReversed().map((signal) => balsa.kill(signal)),
      });
      expect(end).to.include({ code: 0, stderr: "" });
      expect(await store.client.count({ prefix: "balsa/lock/bare/" })).to.equal(0);
    });
  });

  it("kills the command and its children when the lock is lost, and reports it", async () => {
    // The grace period ends when the stubborn process has printed its line: its SIGALRM advances the clock of balsa.
    const clock = `const now = performance.now.bind(performance);
      process.on("SIGALRM", () => (performance.now = () => now() + 60_000));`;
    const stubborn =
      'process.on("SIGTERM", () => process.stdout.write("told\\n", () => process.kill(Number(process.argv[1]), "SIGALRM")));';
    // Its parent exits on SIGTERM, but it does not.
    const script = `require("child_process").spawn(process.execPath, ["-e", ${JSON.stringify(`${stubborn}${endless}`)}, String(process.ppid)], { stdio: "inherit" });`;
    let revoked: Promise<string> | undefined;
    const args = ["lock", "lost", "--grace", "1m", "--", ...node, script];
    // The output closes only when the last process that holds it has exited.
    const end = await runCli(args, {
      env: {
        BALSA_ENDPOINTS: store.httpUrl,
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(clock)}`,
      },
      onOutput: (stdout) => {
        if (stdout === "runs\n") revoked = revoke("balsa/lock/lost/");
      },
    });
    expect(await revoked).to.match(/^balsa\/lock\/lost\/\d+$/);
    expect(end.stdout.toString()).to.equal("runs\ntold\n");
    expect(end.code).to.equal(125);
    expect(end.stderr).to.match(/^balsa: the lock "lost" is lost \(.+\); ending the command\n$/);
  });

  it("holds the lock until it is interrupted when there is no command", async () => {
    const end = await lock(["held"], 1);
    expect(end).to.include({ code: 0, stderr: "" });
    expect(end.stdout.toString()).to.match(/^balsa\/lock\/held\/\d+\n$/);
    expect((await lock(["held", "--wait", "0", "--", ...node, ""])).code).to.equal(0);
  });

  it("waits for a cluster that is not there yet, and says so", async () => {
    const waiting = await runCli(["lock", "x", "--wait", "1500ms", "--endpoints", "127.0.0.1:1", "--", ...node, ""]);
    expect(waiting.code).to.equal(1);
    expect(waiting.stderr).to.match(/^balsa: no node responds \(http:\/\/127\.0\.0\.1:1: .*\n/);
  });

  for (const [args, message] of [
    [["", "--", "true"], /a lock needs a name/],
    [["a", "make", "deploy"], /the command to run goes after --: balsa lock a -- make deploy/],
    [["a", "--ttl", "10ms", "--", "true"], /--ttl: 10 ms is too short; 1s is the least/],
  ] as const) {
    it(`rejects with exit 2: balsa lock ${args.join(" ")}`, async () => {
      const { code, stderr } = await lock(args);
      expect(stderr).to.match(message);
      expect(code).to.equal(2);
    });
  }
});
