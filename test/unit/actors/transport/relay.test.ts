/**
 * @module
 * Frames of the relay on real links.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { relayClusterVersion } from "../../../../src/storage/format/cluster-version.ts";
import { closeNodes, heartbeat, startNode } from "./harness.ts";

describe("links: the relay", () => {
  afterEach(closeNodes);

  async function connect(clusterVersionMax: number) {
    const sender = await startNode("n1", { clusterVersionMax: relayClusterVersion });
    const receiver = await startNode("n2", { clusterVersionMax });
    sender.connectTo(receiver);
    await sender.line("connected to peer n2");
    return { links: sender.links, receiver };
  }

  it("reaches only a peer that reads it", async () => {
    const bytes = Uint8Array.of(1);
    const firstAt = async (clusterVersionMax: number): Promise<unknown> => {
      const { links, receiver } = await connect(clusterVersionMax);
      links.relay("n2", bytes);
      links.sendMessages("n2", [heartbeat("n1", "n2", 1)]);
      return (await receiver.messages(1))[0];
    };
    expect(await firstAt(relayClusterVersion)).to.deep.equal({ kind: "service", message: { kind: "relay", bytes } });
    expect(await firstAt(relayClusterVersion - 1)).to.deep.equal(heartbeat("n1", "n2", 1));
  });

  it("leaves most of a stalled link's queue to Raft", async () => {
    const { links, receiver } = await connect(relayClusterVersion);
    receiver.links.pause();
    const bytes = new Uint8Array(2 ** 20);
    for (let count = 0; count < 80; count++) links.relay("n2", bytes);
    expect(links.queuedBytes()).to.be.within(bytes.length, 6 * bytes.length);
    expect(links.sendMessages("n2", [heartbeat("n1", "n2", 1)])).to.equal(true);
  });
});
