/**
 * @module
 * The warning for data directories, backups and exports that other local users can access: they hold all data in plain text.
 */

import type { Stats } from "node:fs";

/** Null if only the owner has access, and for pipes and devices. Windows has no such modes. */
export function openModeWarning(name: string, stats: Stats): string | null {
  const mode = stats.mode & 0o777;
  if ((mode & 0o077) === 0 || process.platform === "win32" || !(stats.isFile() || stats.isDirectory())) return null;
  return `other users can access ${name} (mode ${mode.toString(8)}): restrict it with chmod ${stats.isFile() ? 600 : 700}`;
}
