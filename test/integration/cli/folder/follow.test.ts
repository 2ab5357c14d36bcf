/**
 * @module
 * `balsa follow` on one node: its files, its command, and what it does after a failure or a kill.
 */

import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  watch,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { freePortRange } from "../../../../scripts/stage/ports.ts";
import { FolderStage, numbered } from "../../../support/cluster/folder-stage.ts";
import { skip, skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { untilTrue } from "../../../support/until.ts";
import { filesIn, onTerminal, type Running, starter } from "./running.ts";

describe("balsa follow", function () {
  this.timeout(180_000);
  const stage = new FolderStage();
  const start = starter(() => stage.node.httpUrl);
  let directory = "";

  beforeEach(function () {
    skipOnWindows(this, symbolicLinks);
    directory = join(stage.newPath(), "settings");
  });

  const current = () => filesIn(join(directory, "current/"));
  const entries = () =>
    readdirSync(directory)
      .map((name) => name.replace(/-\d+-\w+$/, ""))
      .sort();
  /** Prints the file `a`, and fails if that is bad. */
  const checks = ["--", "sh", "-c", 'v=$(cat "$DIR/current/a"); echo "loaded $v$(cat)"; [ "$v" != bad ]'];
  const follow = (args: readonly string[] = checks, env = {}) =>
    start(["follow", "c/", "--dir", directory, ...args], { DIR: directory, ...env });

  it("writes the files of export --dir, runs its command once for a commit, and keeps two versions", async () => {
    await stage.put({ "c/a": "1", "c/db/": "", "c/.report": "hunter2", "c/db/host": "hunter2" });
    await stage.client.put("c/leased", "1", { ttl: "1h" });
    await stage.client.put(Buffer.from("c/\xff", "latin1"), "hunter2");
    const running = follow();
    await running.prints("delivered 3 keys");
    expect(current()).to.deep.equal({ a: "1\n", "db/host": "hunter2\n", leased: "1\n" });
    expect(readlinkSync(join(directory, "current"))).to.match(/^\.balsa-[^/]+$/);
    for (const key of ["c/db/", "c/.report", "base64:Yy//"]) expect(running.count(`skipped "${key}"`)).to.equal(1);
    writeFileSync(join(directory, ".balsa-notes"), "");
    for (const value of ["2", "3"]) {
      const revision = await stage.put({ ...numbered("c/k", 11, value), "c/a": value, "c/.report": value });
      await running.prints(`delivered 14 keys of revision ${revision}`);
    }
    expect(await running.stop()).to.equal(0);
    expect(running.out).to.equal("loaded 1\nloaded 2\nloaded 3\n");
    expect(running.err).not.to.include("hunter2");
    expect(running.count('skipped "c/.report"')).to.equal(1);
    expect(entries()).to.deep.equal([".balsa", ".balsa", ".balsa-notes", "current"]);
  });

  it("gives files and directories their mode whatever the umask, which the command still gets", async () => {
    await stage.put({ "c/db/key": "a\r\n" });
    for (const [mode, directoryMode, umask] of [
      ["600", "700", 0],
      ["640", "750", 0o077],
      ["644", "755", 0o077],
    ] as const) {
      directory = join(stage.newPath(), "settings");
      const before = process.umask(umask);
      const running = follow(["--raw", ...(mode === "600" ? [] : ["--mode", mode]), "--", "sh", "-c", "umask"]);
      process.umask(before);
      await running.prints("delivered");
      const modes = ["..", ".", "current/", "current/db", "current/db/key"].map((name) =>
        (statSync(join(directory, name)).mode & 0o777).toString(8),
      );
      expect(modes).to.deep.equal([...Array(4).fill(directoryMode), mode]);
      expect([current(), Number.parseInt(running.out, 8)]).to.deep.equal([{ "db/key": "a\r\n" }, umask]);
    }
  });

  it("keeps the set-group-ID bit of its directory", async function () {
    if (process.platform !== "linux") skip(this, "only Linux passes that bit on");
    await stage.put({ "c/db/key": "1" });
    mkdirSync(directory, { recursive: true });
    chmodSync(directory, 0o2750);
    await follow(["--mode", "640"]).prints("delivered");
    expect(statSync(join(directory, "current/db")).mode & 0o7777).to.equal(0o2750);
  });

  it("returns to the last good files, also those of an earlier run, until a revert", async () => {
    await stage.put({ "c/a": "1" });
    const first = follow();
    await first.prints("delivered");
    await first.stop();
    await stage.put({ "c/a": "bad" });
    const second = follow();
    await second.prints("exit code 1; the last good files are back; trying again in 2 s");
    await second.stop();
    expect([current(), entries()]).to.deep.equal([{ a: "1\n" }, [".balsa", ".balsa", "current"]]);
    const third = follow();
    await third.prints("failed");
    await stage.put({ "c/a": "2" });
    await third.prints("delivered");
    expect(current()).to.deep.equal({ a: "2\n" });
  });

  it("runs its command once with the restored files, and reports if that fails too", async () => {
    await stage.put({ "c/a": "1" });
    const running = follow([...checks.slice(0, -1), `${checks.at(-1)} && [ ! -e "$DIR/broken" ]`]);
    await running.prints("delivered");
    await stage.put({ "c/a": "bad" });
    await running.prints("exit code 1; the last good files are back; trying again in 2 s");
    expect(running.out).to.match(/^loaded 1\nloaded bad\nloaded 1\nloaded bad\nloaded 1\n/);
    writeFileSync(join(directory, "broken"), "");
    await stage.put({ "c/a": "2" });
    await running.prints("the last good files are back, but with them the command ended with exit code 1; trying");
    await running.stop();
    expect(current()).to.deep.equal({ a: "1\n" });
  });

  it("reports a failure while the run with the restored files hangs, and stops that run on a signal", async () => {
    await stage.put({ "c/a": "1" });
    const script = `${checks.at(-1)} || { touch "$DIR/hangs"; exit 3; }; [ ! -e "$DIR/hangs" ] || exec sleep 60`;
    const running = follow([...checks.slice(0, -1), script]);
    await running.prints("delivered");
    await stage.put({ "c/a": "bad" });
    await running.prints("loaded 1", 2);
    await running.prints("exit code 3; running the command with the last good files");
    expect([await running.stop(), current()]).to.deep.equal([0, { a: "1\n" }]);
  });

  /** Delivers 1, and then a value for which the command sends `signal` to `follow`. */
  async function interruptedBy(signal: string): Promise<Running> {
    await stage.put({ "c/a": "1" });
    const waits = signal === "KILL" ? "exit 1" : "exec sleep 60";
    const running = follow([...checks.slice(0, -1), `${checks.at(-1)} || { kill -${signal} $PPID; ${waits}; }`]);
    await running.prints("delivered");
    await stage.put({ "c/a": "bad" });
    await running.exited;
    return running;
  }

  it("restores the files after a stop signal, but does not run its command again", async () => {
    const running = await interruptedBy("TERM");
    expect([current(), running.out]).to.deep.equal([{ a: "1\n" }, "loaded 1\nloaded bad\n"]);
    expect(running.err).to.match(/; the last good files are back\n$/);
  });

  it("runs its command with the restored files after a kill, also while the cluster is down", async () => {
    await interruptedBy("KILL");
    const running = follow(checks, { BALSA_ENDPOINTS: `http://127.0.0.1:${await freePortRange(1)}` });
    await running.prints("an earlier delivery was cut short; the last good files are back");
    await running.prints("loaded 1");
  });

  it("writes a value or name as it is if apply would change it", async () => {
    const kept = { crlf: "a\r\nb\r\n", cr: "a\r", bom: "\xef\xbb\xbfa", binary: "\xff\x00" };
    for (const [name, value] of Object.entries(kept)) await stage.client.put(`c/${name}`, Buffer.from(value, "latin1"));
    await stage.put({ "c/a": "1", "c/e\u0301": "2" });
    await follow().prints("delivered 6 keys");
    expect(current()).to.deep.equal({ ...kept, a: "1\n", "e\u0301": "2\n" });
  });

  it("gives each version to a program that watches its directory", async () => {
    await stage.put({ "c/a": "1" });
    await follow([]).prints("delivered");
    let loaded = "";
    const watcher = watch(directory, () => {
      loaded = readFileSync(join(directory, "current/a"), "utf8");
    });
    try {
      for (const value of ["2", "3"]) {
        await stage.put({ "c/a": value });
        await untilTrue(`the program has ${value}`, () => loaded === `${value}\n`, 60_000);
      }
    } finally {
      watcher.close();
    }
  });

  it("keeps the newest files while no delivery has succeeded", async () => {
    for (const value of ["1", "2"]) {
      await stage.put({ "c/a": value });
      const running = follow(["--", "no-such-command-here"]);
      await running.prints("exit code 127; trying again");
      await running.stop();
      expect(current()).to.deep.equal({ a: `${value}\n` });
    }
  });

  it("delivers neither keys that cannot be files, nor an empty folder", async () => {
    await stage.put({ "c/a": "1", "c/.hidden": "1" });
    const running = follow();
    await running.prints("delivered");
    await stage.put({ "c/a": "hunter2", "c/a/b": "1", "c/b//c": "1" });
    await running.prints("failed");
    expect(running.err).to.match(/failed: the key "c\/a\/b" cannot be a file.*"c\/b\/\/c" cannot be a file/);
    await stage.client.deleteRange({ start: "c/a", end: "c/z" });
    await running.prints('"c/" is empty');
    expect([current(), running.out]).to.deep.equal([{ a: "1\n" }, "loaded 1\n"]);
    expect(running.err).not.to.include("hunter2");
    await stage.put({ "c/a": "2" });
    await running.prints("loaded 2");
  });

  it("gives its command the client's variables, passes it a stop signal, waits for it, and exits 0", async () => {
    await stage.put({ "c/a": "1" });
    for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) {
      const script = `process.on("${signal}", () => setImmediate(() => process.stdout.write("ends", () => process.exit(3))));
        console.log(process.env.BALSA_ENDPOINTS); setTimeout(() => undefined, 60_000);`;
      const args = ["follow", "c/", "--endpoints", stage.node.httpUrl, "--", process.execPath, "-e", script];
      const running = start(args, { BALSA_ENDPOINTS: undefined });
      await running.prints(stage.node.httpUrl);
      expect([await running.stop(signal), running.count("ends")]).to.deep.equal([0, 1]);
    }
  });

  it("exits 0 after a SIGHUP on a terminal that is still open", async function () {
    await stage.put({ "c/a": "1" });
    const line = `exec "$NODE" "$BINARY" follow c/ -- sh -c 'kill -HUP $PPID'`;
    const terminal = onTerminal(this, line, { BALSA_ENDPOINTS: stage.node.httpUrl });
    expect((await terminal.exited).code, terminal.out).to.equal(0);
  });

  it("exits 1 for a directory that it cannot use, and changes nothing there", async () => {
    await stage.put({ "c/a": "1" });
    await follow([]).prints("delivered");
    const [file, linked] = [stage.newPath(), stage.directoryWith({ "v1/a": "" })];
    writeFileSync(file, "");
    symlinkSync("v1", join(linked, "current"));
    const broken = stage.newPath();
    symlinkSync("gone", broken);
    const causes = [
      [directory, "another balsa follow"],
      [linked, "belongs to another program"],
      [stage.directoryWith({ "current/a": "" }), "belongs to another program"],
      [file, "EEXIST"],
      [broken, "gone, which is missing"],
      ...(process.platform === "linux" ? [["/proc/balsa/settings", "ENOENT"]] : []),
    ];
    for (const [path = "", cause = ""] of causes) {
      const { code, stderr } = await start(["follow", "c/", "--dir", path]).exited;
      expect([code, stderr.includes(cause)], stderr).to.deep.equal([1, true]);
    }
    expect(readdirSync(linked)).to.have.members(["current", "v1"]);
  });

  it("creates its directory again after a deletion", async () => {
    await stage.put({ "c/a": "1" });
    const running = follow([]);
    await running.prints("delivered");
    rmSync(directory, { recursive: true });
    await stage.put({ "c/a": "2" });
    await running.prints("delivered", 2);
    expect([current(), (await follow([]).exited).code]).to.deep.equal([{ a: "2\n" }, 1]);
  });

  it("exits 2 for wrong usage", async () => {
    const wrong = [
      [],
      ["c/"],
      ["c/", "--"],
      ["c/", "true"],
      ["c", "--", "true"],
      ["c/", "--dir", ""],
      ["c/", "--raw", "--", "true"],
    ];
    for (const args of [...wrong, ["c/", "--mode", "644", "--", "true"], ["c/", "--dir", directory, "--mode", "777"]])
      expect((await stage.run(["follow", ...args])).code, args.join(" ")).to.equal(2);
    expect(existsSync(directory)).to.equal(false);
  });

  /** Kills the process before its call number `KILL_AT` that changes the directory. */
  const killer = `const fs = require("node:fs").promises;
    let calls = 0;
    for (const name of ["mkdir", "open", "rename", "rm", "symlink"]) {
      const real = fs[name];
      fs[name] = (...args) => {
        const changes = args.some((path) => String(path).startsWith(process.env.DIR + "/")) && args[1] !== "r";
        if (changes && ++calls === Number(process.env.KILL_AT)) process.kill(process.pid, "SIGKILL");
        return real(...args);
      };
    }`;

  for (const value of ["2", "bad"]) {
    it(`survives a kill at each step of a delivery that ${value === "bad" ? "fails" : "succeeds"}`, async () => {
      const preload = join(stage.directoryWith({ "killer.cjs": killer }), "killer.cjs");
      const versionOf = (a: string) => ({ a: `${a}\n`, "db/b": `${a}\n` });
      const deliver = async (a: string, env = {}): Promise<boolean> => {
        await stage.put({ "c/a": a, "c/db/b": a });
        const running = follow(checks, env);
        const ended = new Promise<void>((resolve) => {
          running.process.stderr.on("data", () => /delivered|failed/.test(running.err) && resolve());
        });
        await Promise.race([running.exited, ended]);
        return (await running.stop()) === null;
      };
      let step = 1;
      for (; ; step++) {
        await deliver("1");
        expect(entries()).to.deep.equal([...Array(step === 1 ? 1 : 2).fill(".balsa"), "current"]);
        if (!(await deliver(value, { NODE_OPTIONS: `--require ${JSON.stringify(preload)}`, KILL_AT: step }))) break;
        expect([versionOf("1"), versionOf(value)], `step ${step}`).to.deep.include(current());
        await deliver("bad");
        expect(current(), `step ${step}`).to.deep.equal(versionOf("1"));
      }
      expect(step).to.be.above(10);
    });
  }
});
