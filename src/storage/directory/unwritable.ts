/**
 * @module
 * What to do about a data directory that cannot be written.
 */

import { StartError } from "../../base/errors/balsa-error.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import { errorCode, explainBrokenLink } from "../disk/files.ts";

const remedies: Readonly<Record<string, string>> = {
  EROFS: "The file system is read-only: put the data on a writable volume",
  EACCES: "Make this user the owner of the directory, or choose another one",
  ERR_ACCESS_DENIED:
    "The flag --permission of Node.js forbids it. Remove that flag, or run npx balsa serve in another process and " +
    "connect with balsa/client",
};

/** `problem` names the path and the cause. `setting` is what chooses another directory. */
export function unwritableError(problem: string, cause: unknown, setting = "data, or BALSA_DATA for auto"): StartError {
  const link = explainBrokenLink(cause);
  if (link !== undefined) return new StartError(`${problem}. ${link}`, { cause });
  const remedy = remedies[errorCode(cause)];
  if (remedy === undefined) return new StartError(problem, { cause });
  const where = errorCode(cause) === "ERR_ACCESS_DENIED" ? "" : ` (${setting})`;
  return new StartError(`${problem}. ${remedy}${where}. ${seeSymptom.cannotStart}`, { cause });
}
