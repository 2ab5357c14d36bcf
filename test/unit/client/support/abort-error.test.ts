/**
 * @module
 * Errors that only report a fired signal.
 */

import { setTimeout as sleep } from "node:timers/promises";
import axios from "axios";
import { expect } from "chai";
import { describe, it } from "mocha";
import { isAbortOf } from "../../../../src/client/tasks/abort-error.ts";
import { suppressedError } from "../../../support/client/suppressed-error.ts";

describe("isAbortOf", () => {
  const signal = AbortSignal.abort(new Error("the lease is lost"));
  const wrap = (cause: unknown): Error => new Error("sending failed", { cause });

  it("recognizes the reason and the errors of other libraries, also when wrapped", async () => {
    class APIUserAbortError extends Error {}
    const adapter = (): never => expect.fail("the request was sent");
    const errors: unknown[] = [
      signal.reason,
      await sleep(0, undefined, { signal }).catch((cause: unknown) => cause),
      await axios.get("/", { signal, adapter }).catch((cause: unknown) => cause),
      new APIUserAbortError(),
      { isCanceled: true },
    ];
    for (const error of [...errors, new AggregateError(errors)]) {
      expect([isAbortOf(signal, error), isAbortOf(signal, wrap(wrap(error)))], String(error)).to.deep.equal([
        true,
        true,
      ]);
      expect(isAbortOf(new AbortController().signal, error)).to.equal(false);
    }
  });

  it("accepts a SuppressedError only if both of its errors are aborts", () => {
    const [abort, real] = [signal.reason, new Error("disk full")];
    const errors = [suppressedError(abort, wrap(abort)), suppressedError(abort, real), suppressedError(real, abort)];
    for (const each of [errors, errors.map(wrap)])
      expect(each.map((error) => isAbortOf(signal, error))).to.deep.equal([true, false, false]);
  });

  it("does not hide a real failure", () => {
    const cyclic = new Error("cycle");
    cyclic.cause = cyclic;
    const unreadable = new Proxy({}, { get: () => expect.fail("read") });
    const mixed = new AggregateError([signal.reason, new Error("disk full")]);
    const reset = Object.assign(new Error("timeout"), { code: "ECONNABORTED" });
    const failures = [undefined, "aborted", wrap(reset), mixed, new AggregateError([]), cyclic, unreadable];
    expect(failures.map((error) => isAbortOf(signal, error))).to.deep.equal(failures.map(() => false));
  });
});
