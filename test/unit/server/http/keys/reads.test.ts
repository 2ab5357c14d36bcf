import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { systemServerClock } from "../../../../../src/base/async/server-clock.ts";
import { yieldToOthers } from "../../../../../src/server/service/reads.ts";
import { fakeClocks } from "../../../../support/fake-clock.ts";
import { sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { untilTrue } from "../../../../support/until.ts";

describe("http: long reads beside others", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start();
  });

  afterEach(() => node.stop());

  it("pause briefly at each step while another request waits for the backend", async () => {
    const clock = useFakeClock();
    let goesOn = false;
    const step = yieldToOthers({ waiting: 1, options: { clock: systemServerClock } }).then(() => {
      goesOn = true;
    });
    await new Promise(setImmediate);
    expect(goesOn).to.equal(false);
    clock.tick(1);
    await step;
  });

  it("continue at once when no request waits", async () => {
    const clock = useFakeClock();
    const step = yieldToOthers({ waiting: 0, options: { clock: systemServerClock } });
    expect(clock.countTimers()).to.equal(0);
    await step;
  });

  it("finish even if a write never does", async () => {
    const pairs = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`many/${at}`, "v"]));
    await sendRequest(node.port, "POST", "/key", { body: JSON.stringify(pairs) });
    let proposed = false;
    node.onMessage = ({ kind }) => {
      proposed ||= kind === "propose";
      return kind === "propose";
    };
    const write = sendRequest(node.port, "PUT", "/key/a", { body: "a", headers: { "balsa-timeout": "2s" } });
    await untilTrue("the write is proposed", () => proposed);
    const { status, body } = await sendRequest(node.port, "GET", "/keys?prefix=many/&limit=1000&level=stale");
    expect([status, JSON.parse(body.toString()).items.length]).to.deep.equal([200, 1_000]);
    expect((await write).status).to.be.oneOf([503, 504]);
  });
});
