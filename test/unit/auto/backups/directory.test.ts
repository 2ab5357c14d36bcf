import { resolve } from "node:path";
import { expect } from "chai";
import { Backups } from "../../../../src/auto/backups/backups.ts";
import { checkBackups } from "../../../../src/auto/backups/check-options.ts";
import { InstanceDirectory } from "../../../../src/auto/directory.ts";
import { loggerOf } from "../../../../src/base/logger.ts";

describe("a relative backup directory", () => {
  const plan = checkBackups({ directory: "../backups", restore: true });

  it("is resolved at the start", () => {
    expect(plan.destination).to.equal(resolve("../backups"));
  });

  it("keeps its given name as the location, which instances of all releases compare after a late deploy", () => {
    const { config } = new Backups({
      name: "shop",
      isAlone: false,
      plan,
      secret: undefined,
      directory: new InstanceDirectory("data"),
      node: () => null,
      shippingNode: () => null,
      log: loggerOf(() => undefined),
      step: () => undefined,
    });
    expect(config.location).to.equal("../backups");
  });
});
