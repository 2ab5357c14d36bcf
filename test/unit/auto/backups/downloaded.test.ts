import { expect } from "chai";
import { Backups } from "../../../../src/auto/backups/backups.ts";
import { checkBackups } from "../../../../src/auto/backups/check-options.ts";
import { parseBackupName } from "../../../../src/auto/decide/backup-name.ts";
import type { InstanceDirectory } from "../../../../src/auto/directory.ts";
import { backup, by } from "./files.ts";

describe("a backup that was fetched for a recovery", () => {
  function includesTokens(name: string, tokens: boolean): boolean {
    const ignore = (): void => undefined;
    const backups = new Backups({
      name: "shop",
      isAlone: false,
      plan: checkBackups({ directory: "backups", restore: true, tokens }),
      secret: undefined,
      directory: { workPath: (part: string) => part } as InstanceDirectory,
      node: () => null,
      shippingNode: () => null,
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
      step: ignore,
    });
    return backups.downloaded(parseBackupName(name) ?? expect.fail(name)).includesTokens;
  }

  it("is known to include the tokens only if it is final, since its writer may have had other options", () => {
    for (const tokens of [false, true]) {
      expect(includesTokens(backup(1, 20, by("n2")), tokens)).to.equal(true);
      expect(includesTokens(backup(1, 20), tokens)).to.equal(false);
    }
  });
});
