/**
 * @module
 * Records the calls that decide what survives a power cut. Nothing else in the suites notices a missing sync: the
 * simulator replaces the files, and a killed process leaves the page cache intact.
 */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join, relative, sep } from "node:path";
import { Level } from "level";

type Method = (this: unknown, ...args: unknown[]) => unknown;

/**
 * The writes, syncs, renames, links and removals below `root` during `call`, in order, such as `"sync log/1.segment"`.
 *
 * Names are relative to `root`, with `*` for random parts. Consecutive equal calls count once. A write or sync is
 * recorded when it ends and the others when they start, so a sync that is not awaited comes too late.
 */
export async function fileCallsOf(root: string, call: () => unknown): Promise<readonly string[]> {
  const probe = await fs.promises.open(process.execPath, "r");
  await probe.close();
  const recorder = new Recorder(root);
  try {
    recorder.watchDescriptors();
    recorder.watchHandles(Object.getPrototypeOf(probe));
    recorder.watchNames();
    recorder.watchLevel();
    syncBuiltinESMExports();
    await call();
    return [...recorder.calls];
  } finally {
    recorder.restore();
    syncBuiltinESMExports();
  }
}

/** The calls that replace a file atomically and durably. */
export function durableWriteOf(name: string, directory = "."): readonly string[] {
  return [`write ${name}.tmp`, `sync ${name}.tmp`, `rename ${name}.tmp ${name}`, `sync ${directory}`];
}

class Recorder {
  readonly calls: string[] = [];
  readonly #root: string;
  readonly #restorers: (() => void)[] = [];

  constructor(root: string) {
    this.#root = root;
  }

  watchDescriptors(): void {
    for (const [method, verb] of Object.entries({ writeSync: "write", fsyncSync: "sync", fdatasyncSync: "sync" })) {
      this.#wrap(fs, method, (run, [descriptor]) => {
        const result = run();
        this.#record(verb, this.#pathOf(descriptor));
        return result;
      });
    }
    for (const method of ["fsync", "fdatasync"]) {
      this.#wrap(fs, method, (run, [descriptor, done]) => {
        const path = this.#pathOf(descriptor);
        return run(descriptor, (error: unknown) => {
          this.#record("sync", path);
          (done as Method)(error);
        });
      });
    }
  }

  watchHandles(prototype: object): void {
    const verbs = { write: "write", writeFile: "write", truncate: "write", sync: "sync", datasync: "sync" };
    for (const [method, verb] of Object.entries(verbs)) {
      this.#wrap(prototype, method, async (run, _args, handle) => {
        const path = this.#pathOf((handle as fs.promises.FileHandle).fd);
        const result = await run();
        this.#record(verb, path);
        return result;
      });
    }
  }

  watchNames(): void {
    for (const [method, verb] of Object.entries({ rename: "rename", link: "link", rm: "remove" })) {
      this.#wrap(fs.promises, method, (run, args) => {
        this.#record(verb, ...args.filter((argument) => typeof argument === "string"));
        return run();
      });
    }
    // Recorded at its start, because with `flush` it syncs before it ends.
    this.#wrap(fs.promises, "writeFile", (run, [path]) => {
      this.#record("write", String(path));
      return run();
    });
  }

  /** LevelDB writes in native code, so this records what it is asked to do, for a file named `LevelDB`. */
  watchLevel(): void {
    this.#wrap(Level.prototype, "batch", (run, args, database) => {
      const path = join((database as Level).location, "LevelDB");
      const recordWrite = async (writing: unknown, options: unknown): Promise<void> => {
        await writing;
        this.#record("write", path);
        if ((options as { readonly sync?: boolean } | undefined)?.sync === true) this.#record("sync", path);
      };
      if (args.length > 0) return recordWrite(run(), args[1]);
      const chain = run() as object;
      this.#wrap(chain, "write", (write, [options]) => recordWrite(write(), options));
      return chain;
    });
  }

  restore(): void {
    for (const restore of this.#restorers.splice(0)) restore();
  }

  /** `run` calls the original method, with the original arguments unless it gets others. */
  #wrap(owner: object, name: string, around: (run: Method, args: unknown[], self: unknown) => unknown): void {
    const original = Reflect.get(owner, name) as Method;
    const isOwn = Object.hasOwn(owner, name);
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      return around((...others) => original.apply(this, others.length > 0 ? others : args), args, this);
    });
    this.#restorers.push(() => {
      if (isOwn) Reflect.set(owner, name, original);
      else Reflect.deleteProperty(owner, name);
    });
  }

  /** Searches by inode, because the descriptor may be older than the recording. Undefined outside the root. */
  #pathOf(descriptor: unknown): string | undefined {
    const { dev, ino } = fs.fstatSync(Number(descriptor));
    const names = ["", ...fs.readdirSync(this.#root, { encoding: "utf8", recursive: true })];
    return names
      .map((name) => join(this.#root, name))
      .find((path) => {
        const found = fs.lstatSync(path, { throwIfNoEntry: false });
        return found?.ino === ino && found.dev === dev;
      });
  }

  #record(verb: string, ...paths: readonly (string | undefined)[]): void {
    const names = paths.map((path) => (path === undefined ? ".." : relative(this.#root, path) || "."));
    if (names.some((name) => name.startsWith(".."))) return;
    const call = [verb, ...names]
      .join(" ")
      .replaceAll(sep, "/")
      .replaceAll(/[0-9a-f]{32}|[0-9a-f]{8}(?=\.unfinished)/g, "*");
    if (this.calls.at(-1) !== call) this.calls.push(call);
  }
}
