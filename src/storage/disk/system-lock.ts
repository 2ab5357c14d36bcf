/**
 * @module
 * An exclusive lock on a directory that the kernel releases when the process ends.
 *
 * LevelDB's `fcntl` lock is not enough: POSIX drops it when the process closes any descriptor of the file, as a program
 * does that copies its node's directory. `flock` belongs to one open descriptor instead, and ignores namespaces. It is
 * taken on the directory itself, so there is no file to copy or to delete. On Windows, a named pipe takes its place.
 * See docs/architecture/storage.md.
 */

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { closeSync, constants, fstatSync, openSync, realpathSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { onAbort } from "../../base/async/abort.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { errorCode } from "./files.ts";

export interface SystemLock {
  /** Why the lock is not held, so that exclusion is weaker. Null if it is held. */
  readonly weakness: string | null;
  /** The open directory, until the release. Absent on Windows, and on systems without `flock`. */
  readonly descriptor?: number;
  /** Takes effect at once. Call it only once. */
  readonly release: () => void;
}

export interface SystemLockOptions {
  /** Releases the lock at once, also while it is being taken. For a thread that will not return to its event loop. */
  readonly abandoned?: AbortSignal | undefined;
  /** For tests. */
  readonly flockProgram?: string;
}

/** `O_EXLOCK` of macOS and the BSDs, which `fs.constants` lacks: `open` also takes an exclusive `flock`. */
const openWithLock = 0x20;
const bsdPlatforms: readonly string[] = ["darwin", "freebsd", "netbsd", "openbsd"];
/** The size of `sun_path`. Some versions of Node pad a shorter abstract name and others do not. */
const socketNameBytes = 108;

/**
 * Returns null if the directory is locked already, by any process or thread. Throws a StartError if it cannot be opened.
 */
export async function tryLockDirectory(path: string, options: SystemLockOptions = {}): Promise<SystemLock | null> {
  try {
    if (process.platform === "linux") return await lockOnLinux(path, options);
    if (bsdPlatforms.includes(process.platform)) return lockOnBsd(path, options);
    if (process.platform === "win32") return await lockOnWindows(path, options);
  } catch (cause) {
    throw new StartError(`${path} cannot be locked: ${errorCode(cause)}`, { cause });
  }
  return { weakness: "this system has no flock", release: () => undefined };
}

/** Returns a function that calls `release`, unless the signal has done so. */
function releaser(abandoned: AbortSignal | undefined, release: () => void): () => void {
  const unsubscribe = onAbort(abandoned, release);
  return () => {
    unsubscribe();
    if (abandoned?.aborted !== true) release();
  };
}

function lockOnBsd(path: string, { abandoned }: SystemLockOptions): SystemLock | null {
  try {
    const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | openWithLock);
    return { weakness: null, descriptor, release: releaser(abandoned, () => closeSync(descriptor)) };
  } catch (cause) {
    if (errorCode(cause) === "EAGAIN") return null;
    if (errorCode(cause) === "EACCES") throw cause;
    return { weakness: `flock failed: ${errorCode(cause)}`, release: () => undefined };
  }
}

/**
 * Only one server can listen on a named pipe. The name comes from the directory's real path, which cannot change while
 * files in it are open. File ids would not do: some file systems of Windows have none.
 */
async function lockOnWindows(path: string, { abandoned }: SystemLockOptions): Promise<SystemLock | null> {
  const name = createHash("sha256").update(realpathSync.native(path).toLowerCase()).digest("hex");
  const pipe = `\\\\.\\pipe\\balsa-directory-${name}`;
  // Wine 8 would admit a second server.
  if (hasServer(pipe)) return null;
  const server = createServer((socket) => socket.destroy()).unref();
  const release = releaser(abandoned, () => server.close());
  const failure = await listen(server, pipe);
  if (failure !== "EADDRINUSE") return { weakness: failure && `a named pipe failed: ${failure}`, release };
  release();
  return null;
}

/** Unlike `net.connect`, this does not wait for a server that is busy. */
function hasServer(pipe: string): boolean {
  try {
    closeSync(openSync(pipe, "r+"));
    return true;
  } catch (cause) {
    return errorCode(cause) === "EBUSY";
  }
}

/** Takes both locks, so that a process with the `flock` program and one without it exclude each other. */
async function lockOnLinux(
  path: string,
  { abandoned, flockProgram = "flock" }: SystemLockOptions,
): Promise<SystemLock | null> {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  const server = createServer((socket) => socket.destroy()).unref();
  const release = releaser(abandoned, () => {
    server.close();
    closeSync(descriptor);
  });
  const outcome = (await bindSocket(server, descriptor)) ? await runFlock(flockProgram, descriptor) : null;
  if (outcome !== null) return { ...outcome, descriptor, release };
  release();
  return null;
}

/**
 * Binds an abstract socket that is named after the directory's device and inode. The open descriptor keeps the inode
 * from being reused. The name is visible within one network namespace. Returns false if the name is taken.
 */
async function bindSocket(server: Server, descriptor: number): Promise<boolean> {
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  // A sandbox may forbid Unix sockets. Then only `flock` applies.
  return (await listen(server, `\0balsa-directory:${dev}:${ino}:`.padEnd(socketNameBytes, "-"))) !== "EADDRINUSE";
}

/** Returns the error code, or null once the server listens. */
async function listen(server: Server, path: string): Promise<string | null> {
  // `exclusive` keeps the workers of node:cluster from sharing one socket.
  server.listen({ path, exclusive: true });
  try {
    await once(server, "listening");
  } catch (cause) {
    return errorCode(cause);
  }
  server.on("error", () => undefined); // A failed accept leaves the name bound.
  return null;
}

/**
 * Node has no `flock` call. The program of util-linux or BusyBox locks the descriptor that it inherits, and exits. The
 * lock lasts while this process keeps the descriptor open. Returns null if another descriptor has the lock.
 */
async function runFlock(program: string, descriptor: number): Promise<Pick<SystemLock, "weakness"> | null> {
  try {
    const child = spawn(program, ["-x", "-n", "3"], {
      stdio: ["ignore", "ignore", "pipe", descriptor],
      // System directories come first, because npm puts the programs of packages at the start of PATH.
      env: { PATH: ["/usr/bin:/bin", process.env["PATH"]].filter(Boolean).join(":") },
    });
    let stderr = "";
    child.stderr?.on("data", (bytes: Buffer) => {
      stderr += bytes.toString();
    });
    const [code, signal]: unknown[] = await once(child, "close");
    if (code === 0) return { weakness: null };
    // Both programs report a conflict with exit code 1 and no message.
    if (code === 1 && stderr === "") return null;
    return { weakness: `flock failed: ${stderr.trim() || String(signal ?? code)}` };
  } catch (cause) {
    return { weakness: `the program flock cannot be run: ${messageOf(cause)}` };
  }
}
