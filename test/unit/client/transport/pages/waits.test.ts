import { expect } from "chai";
import { describe, it } from "mocha";
import { sleep } from "../../../../../src/base/async/timer.ts";
import { TransportError } from "../../../../../src/client/transport/transport.ts";
import { ProxyStage } from "../../../../support/client/proxy-pages.ts";
import { failureOf } from "../../../../support/until.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

describe("the client's waits", () => {
  const stage = new ProxyStage();

  for (const [retryAfter, min, max] of [
    ["1", 1_000, 1_000],
    ["3600", 1_000, 1_000],
    ["Tue, 01 Jan 2030 00:00:01 GMT", 600, 600],
    ["Mon, 31 Dec 2029 00:00:00 GMT", 1, 50],
    ["soon", 1, 50],
  ] as const) {
    it(`last up to ${max} ms after Retry-After: ${retryAfter}`, async () => {
      const times: number[] = [];
      stage.rule = () => (times.push(stage.processes.clock.now()) === 1 ? { status: 429, retryAfter } : undefined);
      await stage.advance(400);
      await stage.finish(stage.connect().get("a"));
      expect(Number(times[1]) - Number(times[0])).to.be.within(min, max);
    });
  }

  it("end with TIMEOUT if the deadline passes before the first attempt", async () => {
    const blocked = stage.processes.add();
    // The write waits for the start of the watch.
    await using _watch = blocked.client.watch({ key: "a" });
    const put = failureOf(blocked.client.put("a", "1", { timeoutMs: 100 }));
    blocked.block(200);
    expect(await stage.finish(put)).to.include({ code: "TIMEOUT", outcome: "not-applied" });
    expect(blocked.requests).not.to.contain("PUT /key/a");
  });

  it("end with UNREACHABLE behind calls that reach no node", async () => {
    const cutOff = stage.processes.add();
    cutOff.request = async () => {
      await sleep(100, undefined, { clock: stage.processes.clock });
      throw new TransportError("ECONNREFUSED", false);
    };
    const calls = Array.from({ length: 200 }, () => failureOf(cutOff.client.get("a", { timeoutMs: 100 })));
    for (const failure of await stage.finish(Promise.all(calls))) expect(failure).to.include({ code: "UNREACHABLE" });
  });

  it("are not blamed on a buffering proxy while another watch of the client works", async () => {
    const watcher = stage.processes.add();
    const served = watcher.client.watch({ key: "a" });
    await stage.finish(served.started);
    const forward = watcher.request.bind(watcher);
    // A busy node serves its open connections long before it accepts new ones.
    watcher.request = (sent) =>
      sent.isStream === true
        ? new Promise((_, reject) => sent.cancellation.onEnd(() => reject(new TransportError("cancelled", true))))
        : forward(sent);
    await using _silent = watcher.client.watch({ key: "b" });
    expect(await warningsDuring(() => stage.advance(30_000))).to.deep.equal([]);
    const hasProbed = (): boolean => watcher.requests.some((request) => request.includes("probe"));
    expect(hasProbed()).to.equal(false);
    await served[Symbol.asyncDispose]();
    // Stops before the second timeout, whose warning a process prints only once.
    for (let step = 0; step < 100 && !hasProbed(); step++) await stage.advance(100);
    expect(hasProbed()).to.equal(true);
  });

  it("are blamed on a buffering proxy only if a watch is silent while reads work", async () => {
    const watcher = stage.processes.add();
    const forward = watcher.request.bind(watcher);
    let servesReads = false;
    watcher.request = (sent) =>
      servesReads && sent.isStream !== true
        ? forward(sent)
        : new Promise((_, reject) => sent.cancellation.onEnd(() => reject(new TransportError("cancelled", true))));
    await using _watch = watcher.client.watch({ key: "a" });
    expect(await warningsDuring(() => stage.advance(20_000))).to.deep.equal([]);
    servesReads = true;
    const warnings = await warningsDuring(() => stage.advance(30_000));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("proxy_buffering off");
  });
});
