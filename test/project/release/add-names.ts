/**
 * @module
 * `npm run names`: updates the list of public names. It exits 1 if the build lacks a name that the changelog's newest
 * section does not announce.
 */

import { changelogFile, listFile, publicNames, updateList } from "./names.ts";

const { added, removed } = updateList(publicNames(), listFile, changelogFile);
for (const name of added) process.stdout.write(`added: ${name}\n`);
for (const name of removed) process.stderr.write(`missing: ${name}\n`);
if (removed.length > 0) {
  process.stderr.write(
    "Restore each missing name, or name it in backticks in the changelog's newest section, with an upgrade step.\n" +
      "If no release has it, delete its line in test/project/release/names.txt.\n",
  );
  process.exitCode = 1;
}
