/**
 * @module
 * Distinguishes a command that was typed at a shell prompt from one that a script runs on the same terminal.
 *
 * An interactive shell makes each typed command the leader of a new process group. The commands of a script stay in the
 * script's group.
 */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

interface ProcessInfo {
  readonly pid: number;
  readonly parentPid: number;
  readonly commandLine: string;
}

/** True if `balsa …` or `npx balsa …` was typed. False on Windows, which has no process groups. */
export function wasTypedAtPrompt(): boolean {
  if (leadsGroup(process.pid)) return true;
  if (process.env["npm_command"] !== "exec") return false;
  // npx runs the command through `sh -c`. Some shells replace themselves with it, others stay its parent.
  const parent = processInfo(process.ppid);
  const isShell = parent !== undefined && /^\S*sh -c ["']?balsa\b/.test(parent.commandLine);
  const launcher = isShell ? processInfo(parent.parentPid) : parent;
  return launcher !== undefined && /^npm exec\b/.test(launcher.commandLine) && leadsGroup(launcher.pid);
}

/** A group has the id of its leader. Signal 0 only tests whether the group exists. */
function leadsGroup(pid: number): boolean {
  try {
    // -1 would mean all processes. Process 1 of a container always leads its group.
    return pid === 1 || process.kill(-pid, 0);
  } catch {
    return false;
  }
}

/** Undefined if the process cannot be inspected. */
function processInfo(pid: number): ProcessInfo | undefined {
  try {
    if (process.platform === "linux") {
      const parentPid = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
      return { pid, parentPid, commandLine: readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ") };
    }
    const line = execFileSync("ps", ["-o", "ppid=", "-o", "command=", "-p", String(pid)], { stdio: "pipe" });
    const [parentPid, ...words] = line.toString().trim().split(/\s+/);
    return { pid, parentPid: Number(parentPid), commandLine: words.join(" ") };
  } catch {
    return undefined;
  }
}
