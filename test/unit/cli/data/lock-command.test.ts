/**
 * @module
 * What `balsa lock` reports at the end of `--wait`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { acquireError } from "../../../../src/cli/data/lock-command.ts";
import { Failures } from "../../../../src/client/call/failures.ts";

describe("the timeout of balsa lock", () => {
  it("reports another holder if the wait has ended", () => {
    const { message } = acquireError(new BalsaError("TIMEOUT", "the wait has ended", "not-applied"), "a", 500);
    expect(message).to.equal('the lock "a" is still held by another after 500 ms');
  });

  it("reports no holder if a request was never sent, or got no response", () => {
    for (const cause of [new Failures().finalError(false), new BalsaError("TIMEOUT", "no response", "unknown")])
      expect(acquireError(cause, "a", 500)).to.equal(cause);
  });
});
