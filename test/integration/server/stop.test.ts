import { expect } from "chai";
import { fakeClocks } from "../../support/fake-clock.ts";
import { RawConnection } from "../../support/server/client.ts";
import { FakeNode } from "../../support/server/fake-node.ts";

describe("ingress that stops with no time for open requests", () => {
  const useFakeClock = fakeClocks();

  it("cuts off an upload", async () => {
    const node = await FakeNode.start();
    const upload = new RawConnection(node.port);
    upload.socket.write("PUT /key/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    await upload.until("100 Continue");
    const clock = useFakeClock();
    const stopped = node.stop(0);
    clock.tick(100);
    await stopped;
    expect(await upload.closed()).to.not.match(/HTTP\/1\.1 2/);
  });
});
