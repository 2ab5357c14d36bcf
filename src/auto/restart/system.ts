/**
 * @module
 * What the operating system knows about processes.
 */

import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, readlinkSync } from "node:fs";
import { readFile, readlink, stat } from "node:fs/promises";
import { hostname } from "node:os";
import { promisify } from "node:util";
import { codeOf } from "../../base/errors/caught.ts";
import { isZombie, type PidState } from "./proof.ts";

/**
 * Identifies the boot, the pid namespace and the folder. A copy of the folder has another scope, because its node
 * grants the same lease ids to other processes. Null if the system cannot tell.
 */
export async function scopeOf(folder: string): Promise<string | null> {
  try {
    const parts = await pidSpace();
    if (parts === null || parts.some((part) => part.trim() === "")) return null;
    const { dev, ino } = await stat(folder, { bigint: true });
    if (ino === 0n) return null; // Some network drives of Windows have no file ids.
    return createHash("sha256")
      .update([...parts, dev, ino].join("\n"))
      .digest("hex")
      .slice(0, 32);
  } catch {
    return null;
  }
}

async function pidSpace(): Promise<string[] | null> {
  if (process.platform === "linux")
    return [await readFile("/proc/sys/kernel/random/boot_id", "utf8"), await readlink("/proc/self/ns/pid")];
  // Windows has no boot id. A pid that is absent on this machine has ended, in whichever boot it ran. A container has
  // its own host name.
  if (process.platform === "win32") return ["win32", hostname()];
  if (process.platform !== "darwin") return null;
  const { stdout } = await promisify(execFile)("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"], { timeout: 2_000 });
  return [stdout];
}

/** In doubt, the process is present. */
export function pidStateOf(pid: number): PidState {
  try {
    process.kill(pid, 0); // Sends no signal.
  } catch (cause) {
    return codeOf(cause) === "ESRCH" ? "absent" : "present";
  }
  try {
    // `/proc` may show the pids of another namespace.
    const isOwnProc = readlinkSync("/proc/self") === String(process.pid);
    return isOwnProc && isZombie(readFileSync(`/proc/${pid}/status`, "utf8")) ? "zombie" : "present";
  } catch {
    return "present";
  }
}
