/**
 * @module
 * `balsa exec` with real commands: their variables, exit codes and signals.
 */

import { spawnSync } from "node:child_process";
import { constants, existsSync, readFileSync } from "node:fs";
import { expect } from "chai";
import { describe, it } from "mocha";
import { respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { FolderStage, numbered } from "../../../support/cluster/folder-stage.ts";
import { skip, skipOnWindows } from "../../../support/host/platform.ts";
import { untilTrue } from "../../../support/until.ts";
import { binary, onTerminal, Running, starter } from "./running.ts";

const node = [process.execPath, "-e"];
const printsEnv = [...node, "console.log(JSON.stringify(process.env))"];
const forwarded = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;
/** Prints each signal, and exits with code 7 at the first input. */
const printsSignals = `for (const name of ${JSON.stringify(forwarded)}) process.on(name, () => console.log("got " + name));
  process.stdin.once("data", () => process.exit(7)); console.log("runs under " + process.ppid + ".");`;

describe("balsa exec", function () {
  this.timeout(120_000);
  const stage = new FolderStage();
  const start = starter(() => stage.node.httpUrl);

  async function exec(args: readonly string[], env?: object) {
    const { code, stdout, stderr } = await start(["exec", ...args, "--", ...printsEnv], env).finish();
    expect(stderr).not.to.include("hunter2");
    return { code, stderr, env: JSON.parse(stdout || "null") as Record<string, string> | null };
  }

  it("turns keys into variables, where a later folder wins, and a key wins over an inherited variable", async () => {
    const odd = "\ufeff hunter2 $HOME\r\né\n";
    await stage.put({
      "shop/db/host": "a",
      "shop/log-level": odd,
      "shop/x.y": "",
      "shop/same": "1",
      "more/DB_HOST": "hunter2",
    });
    await stage.client.put("more/leased", "1", { ttl: "1h" });
    await stage.client.put("more/expiring", "1", { expires: new Date(Date.now() + 3_600_000) });
    const { code, env, stderr } = await exec(["shop/", "more/"], { DB_HOST: "hunter2!", SAME: "1", KEPT: "1" });
    expect(code).to.equal(0);
    expect(env).to.include({ DB_HOST: "hunter2", LOG_LEVEL: odd, X_Y: "", LEASED: "1", EXPIRING: "1", KEPT: "1" });
    expect(stderr).to.equal("balsa: a key replaces the inherited value of DB_HOST\n");
  });

  it("skips and names what cannot be a variable, and protected names unless they are allowed", async () => {
    const skipped = ["c/.git/x", "c/1st", "c/a b", "c/ſ", "c/", "c/path", "c/ld-preload", "c/dyld_x", "c/balsa/token"];
    await stage.put({ ...Object.fromEntries(skipped.map((key) => [key, "hunter2"])), "c/db/": "", "c/rubyopt": "-w" });
    await stage.client.put(Buffer.from("c/\xff", "latin1"), "hunter2");
    const { env, stderr } = await exec(["c/", "--allow", "RUBYOPT"]);
    expect(env).to.include({ RUBYOPT: "-w" });
    expect(JSON.stringify(env)).not.to.include("hunter2");
    for (const key of [...skipped, "c/db/", "base64:Yy//"]) expect(stderr).to.include(`skipped "${key}"`);
  });

  it("keeps the case of names with --keep-case, and protects names in any case", async () => {
    const skipped = ["c/Path", "c/dyld_x", "c/balsa/token", "c/node_tls_reject_unauthorized", "c/_JAVA_OPTIONS"];
    await stage.put(Object.fromEntries(skipped.map((key) => [key, "hunter2"])));
    await stage.put({ "c/TF_VAR_region": "eu", "c/db/host": "a", "c/DB_HOST": "b", "c/toString": "c" });
    await stage.put({ "c/rubyopt": "-w", "c/RUBYLIB": "lib" });
    const { env, stderr } = await exec(["c/", "--keep-case", "--allow", "RUBYOPT", "--allow", "rubylib"]);
    expect(env).to.include({ TF_VAR_region: "eu", db_host: "a", DB_HOST: "b", rubyopt: "-w", RUBYLIB: "lib" });
    expect(JSON.stringify(env)).not.to.include("hunter2").and.not.include("TF_VAR_REGION");
    for (const key of skipped) expect(stderr).to.include(`skipped "${key}"`);
    expect(stderr).not.to.include("inherited");
  });

  it("passes on neither credentials, nor flags, nor its own size of the thread pool", async () => {
    await stage.put({ "c/a": "1" });
    const credentials = { BALSA_TOKEN: "", BALSA_SECRET: "" };
    const plain = await exec(["c/", "--timeout-ms", "60000", "--endpoints", stage.node.httpUrl], {
      ...credentials,
      BALSA_ENDPOINTS: undefined,
    });
    expect(Object.keys(plain.env ?? {}).filter((name) => /^(BALSA|UV)_/.test(name))).to.deep.equal([]);
    const allowed = await exec(["c/", "--allow", "BALSA_TOKEN", "--allow", "BALSA_SECRET"], {
      ...credentials,
      UV_THREADPOOL_SIZE: "16",
    });
    expect(allowed.env).to.include({ ...credentials, UV_THREADPOOL_SIZE: "16" });
  });

  it("starts nothing, and exits 125, for a folder that it cannot use", async () => {
    await stage.put({
      "good/a": "x".repeat(127_999),
      "dots/.a": "1",
      "protected/path": "1",
      "twins/a-b": "1",
      "twins/a/b": "hunter2",
    });
    await stage.put({ "bad/nul": "hunter2\0", "bad/large": "hunter2".padEnd(127_996) });
    await stage.client.put("bad/bytes", Buffer.from("hunter2\xff", "latin1"));
    for (let part = 0; part < 11; part++) await stage.put(numbered(`many/k${part}-`, 910));
    const causes = {
      "missing/": /"missing\/" is empty/,
      "dots/": /"dots\/" is empty/,
      "protected/": /"protected\/" is empty/,
      "twins/": /"twins\/a\/b" cannot be the variable A_B: "twins\/a-b" gives/,
      "bad/": /"bad\/bytes".*not UTF-8\n.*"bad\/large".*128 000 bytes\n.*"bad\/nul".*NUL/,
      "many/": /more than 10 000 keys/,
    };
    for (const [folder, cause] of Object.entries(causes)) {
      const { code, env, stderr } = await exec(["good/", folder]);
      expect([code, env], folder).to.deep.equal([125, null]);
      expect(stderr).to.match(cause);
    }
    expect((await exec(["twins/", "missing/", "bad/"])).stderr).to.match(/"twins\/a\/b".*"missing\/".*"bad\/nul"/s);
  });

  it("reads all folders at one revision, retries until its timeout, and ends on a signal before the start", async function () {
    skipOnWindows(this, "signals");
    const paths: string[] = [];
    const fake = await startFakeNode(({ path }, response) => {
      paths.push(path);
      if (path.includes("silent")) return;
      if (paths.length <= 3 || path.includes("down")) return void response.destroy();
      const item = {
        key: `${/prefix=(\w)/.exec(path)?.[1]}/k`,
        value: "1",
        createRevision: 1,
        modRevision: 1,
        version: 1,
        lease: null,
      };
      if (!path.includes("stalled") || path.includes("values=false"))
        return respondJson(response, 200, { revision: 7, items: [item] });
      response.writeHead(200, { "balsa-revision": "7" }).flushHeaders();
    });
    try {
      const env = { BALSA_ENDPOINTS: fake.endpoint };
      const read = await exec(["a/", "b/"], env);
      expect(read.code, read.stderr).to.equal(0);
      expect(paths.slice(-2).map((path) => /prefix=(\w).*revision=7/.exec(path)?.[1])).to.deep.equal(["a", "b"]);
      expect(await exec(["down/", "--timeout-ms", "300"], env)).to.include({ code: 125, env: null });
      const stalled = await exec(["stalled/", "--timeout-ms", "2000"], env);
      expect([stalled.code, stalled.stderr.includes("TIMEOUT")], stalled.stderr).to.deep.equal([125, true]);
      for (const signal of forwarded.slice(0, 4)) {
        paths.length = 0;
        const waiting = start(["exec", "silent/", "--timeout-ms", "60000", "--", ...printsEnv], env);
        await untilTrue("it reads", () => paths.length > 0, 30_000);
        waiting.process.kill("SIGUSR1");
        const status = (await waiting.stop(signal)) ?? waiting.process.signalCode;
        expect([status, waiting.out, waiting.err]).to.deep.equal([signal === "SIGQUIT" ? 131 : signal, "", ""]);
      }
    } finally {
      await fake.close();
    }
  });

  it("exits as a shell does, and uses none", async function () {
    skipOnWindows(this, "POSIX exit codes");
    await stage.put({ "c/a": "1" });
    for (let part = 0; part < 10; part++) await stage.put(numbered(`huge/k${part}-`, 8, "x".repeat(127_000)));
    const run = (folder: string, ...command: string[]) =>
      start(["exec", folder, "--", ...command]).finish(Buffer.from("input"));
    expect(await run("c/", "sh", "-c", 'cat; echo " $0 $1"; exit 3', "$A", "--")).to.include({
      code: 3,
      stdout: "input $A --\n",
    });
    expect((await run("c/", "sh", "-c", "kill -9 $$")).code).to.equal(137);
    expect((await run("c/", "no-such-command-here")).code).to.equal(127);
    expect((await run("c/", stage.directoryWith({}))).code).to.equal(126);
    const huge = await run("huge/", "true");
    expect([huge.code, /larger than the system allows/.test(huge.stderr)]).to.deep.equal([126, true]);
  });

  it("ends by the SIGINT, SIGTERM or SIGHUP that ended its program, and otherwise with a code", async function () {
    skipOnWindows(this, "signals");
    await stage.put({ "c/a": "1" });
    const statuses = {
      "kill -INT $$": "SIGINT",
      "kill -TERM $PPID; exec sleep 60": "SIGTERM",
      "kill -HUP $$": "SIGHUP",
      "ulimit -c 0; kill -QUIT $$": 131,
      "exit 143": 143,
    };
    for (const [script, status] of Object.entries(statuses)) {
      const running = start(["exec", "c/", "--", "sh", "-c", script]);
      expect((await running.finish()).code ?? running.process.signalCode, script).to.equal(status);
    }
  });

  it("leaves blocking pipes to the next command of a script when it ends by a signal", async function () {
    if (process.platform !== "linux") skip(this, "it reads /proc");
    await stage.put({ "c/a": "1" });
    const program = `process.stdin, process.stdout, process.stderr; process.kill(process.pid, "SIGHUP")`;
    const words = [process.execPath, binary, "exec", "c/", "--endpoints", stage.node.httpUrl, "--", ...node, program];
    const script = '"$@"; echo "status $?"; cat /proc/self/fdinfo/[012]';
    const { stdout } = await new Running("sh", ["-c", script, "sh", ...words], { timeoutMs: 60_000 }).finish();
    const flags = Array.from(stdout.matchAll(/^flags:\s+(\d+)/gm), ([, octal]) => Number(`0o${octal}`));
    expect(stdout).to.include("status 129");
    expect(flags.map((flag) => flag & constants.O_NONBLOCK)).to.deep.equal([0, 0, 0]);
  });

  it("exits 128 + n as PID 1", async function () {
    const launcher = ["--pid", "--fork", "--kill-child"];
    if (spawnSync("unshare", [...launcher, "true"]).status !== 0) skip(this, "it needs a PID namespace");
    await stage.put({ "c/a": "1" });
    const words = ["exec", "c/", "--endpoints", stage.node.httpUrl, "--", "sh", "-c", "echo $PPID; kill $$"];
    const running = new Running("unshare", [...launcher, process.execPath, binary, ...words], { timeoutMs: 60_000 });
    expect(await running.finish()).to.include({ code: 143, stdout: "1\n" });
  });

  it("exits 2 for wrong usage", async () => {
    const wrong = [[], ["c/"], ["c/", "--"], ["c/", "true"], ["--", "true"], ["c", "--", "true"], ["", "--", "true"]];
    for (const args of [...wrong, ["c/", "--allow", "A,B", "--", "true"]])
      expect((await stage.run(["exec", ...args])).code, args.join(" ")).to.equal(2);
  });

  it("passes every signal to the command alone, which shares its group, and ends only with that command", async function () {
    skipOnWindows(this, "signals");
    await stage.put({ "c/a": "1" });
    const grandchild =
      'require("child_process").spawn("cat").on("exit", () => console.log("the grandchild has ended"));';
    const group =
      'console.log("groups", new Set(String(require("child_process").execSync(`ps -o pgid= -p ${process.pid},${process.ppid}`)).trim().split(/\\s+/)).size);';
    const running = start(["exec", "c/", "--", ...node, grandchild + group + printsSignals]);
    await running.prints("runs");
    for (const times of [1, 2]) {
      for (const signal of forwarded) {
        running.process.kill(signal);
        await running.prints(`got ${signal}`, times);
      }
    }
    expect((await running.finish(Buffer.from("end"))).code).to.equal(7);
    expect(running.out).to.include("groups 1").and.not.include("grandchild");
  });

  it("passes on SIGQUIT on a terminal, but not SIGINT or SIGWINCH, and keeps the command's code after a SIGHUP", async function () {
    await stage.put({ "c/a": "1" });
    const line = 'exec "$NODE" "$BINARY" exec c/ -- "$NODE" -e "$CODE"';
    const terminal = onTerminal(this, line, { BALSA_ENDPOINTS: stage.node.httpUrl, CODE: printsSignals });
    await terminal.prints("runs under");
    const pid = Number(/runs under (\d+)\./.exec(terminal.out)?.[1]);
    for (const signal of ["SIGINT", "SIGQUIT", "SIGWINCH"]) process.kill(pid, signal);
    for (const times of [1, 2]) {
      process.kill(pid, "SIGHUP");
      await terminal.prints("got SIGHUP", times);
    }
    await terminal.prints("got SIGQUIT");
    expect(terminal.count("got SIG")).to.equal(3);
    terminal.process.stdin.write("end\n");
    expect((await terminal.exited).code).to.equal(7);
  });

  it("ends with 129, and does not abort, if its terminal is closed before the start", async function () {
    const fake = await startFakeNode(() => undefined);
    try {
      const file = stage.newPath();
      // The shell outlives the terminal, passes the signal on, and records the exit code.
      const line = `trap 'kill -HUP $!' HUP; "$NODE" "$BINARY" exec c/ -- true & wait; wait $!; echo $? > "$FILE"`;
      const terminal = onTerminal(this, line, { BALSA_ENDPOINTS: fake.endpoint, BALSA_TIMEOUT_MS: 60_000, FILE: file });
      await terminal.prints("reading the folders");
      await terminal.stop("SIGKILL");
      await untilTrue("it has ended", () => existsSync(file) && readFileSync(file).length > 0, 30_000);
      expect(readFileSync(file, "utf8")).to.equal("129\n");
    } finally {
      await fake.close();
    }
  });
});
