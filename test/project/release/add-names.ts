/**
 * @module
 * `npm run names`: adds new public names to their list. It removes none, and exits 1 if the build lacks one.
 */

import { addToList, listFile, publicNames } from "./names.ts";

const { added, removed } = addToList(publicNames(), listFile);
for (const name of added) process.stdout.write(`added: ${name}\n`);
for (const name of removed) process.stderr.write(`missing: ${name}\n`);
if (removed.length > 0) {
  process.stderr.write(
    "Restore each missing name. If no release has it, delete its line in test/project/release/names.txt.\n",
  );
  process.exitCode = 1;
}
