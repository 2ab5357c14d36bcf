import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { leavesMajority, partitionsOf } from "../../../scripts/prove/faults/partitions.ts";
import { PeerNetwork } from "../../../scripts/prove/faults/peer-network.ts";
import { encodeWithPrefix } from "../../../src/base/cbor/codec.ts";

/** The part of a handshake that the network reads. */
function handshakeOf(from: string): Uint8Array {
  const frame = encodeWithPrefix(4, ["balsa-peer", 1, "cluster", from, "n2"]);
  new DataView(frame.buffer).setUint32(0, frame.byteLength - 4);
  return frame;
}

/** A node that echoes every byte. */
class Echo {
  readonly server: Server;
  received = "";

  constructor() {
    this.server = createServer((socket) => {
      socket
        .on("error", () => undefined)
        .on("data", (chunk: Buffer) => {
          this.received += chunk.toString("latin1");
          socket.write(chunk);
        });
    });
  }

  async listen(): Promise<number> {
    this.server.listen(0, "127.0.0.1");
    await once(this.server, "listening");
    const address = this.server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }
}

interface Dialer {
  readonly socket: Socket;
  readonly read: () => string;
  /** Resolves once this is part of what was read. */
  readonly receive: (text: string) => Promise<void>;
}

function closeOf(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.once("close", () => resolve());
  });
}

describe("the network between nodes", () => {
  let echo: Echo;
  let network: PeerNetwork;
  let port = 0;
  const dialers: Socket[] = [];

  beforeEach(async () => {
    echo = new Echo();
    network = new PeerNetwork();
    port = await network.addProxy("n2", await echo.listen());
  });

  afterEach(async () => {
    for (const dialer of dialers.splice(0)) dialer.destroy();
    await network.close();
    await new Promise((resolve) => echo.server.close(resolve));
  });

  function dial(from: string): Dialer {
    const socket = connect(port, "127.0.0.1");
    let text = "";
    socket
      .on("error", () => undefined)
      .on("data", (chunk: Buffer) => {
        text += chunk.toString("latin1");
      });
    socket.write(handshakeOf(from));
    dialers.push(socket);
    const receive = async (wanted: string): Promise<void> => {
      while (!text.includes(wanted)) await once(socket, "data");
    };
    return { socket, read: () => text, receive };
  }

  it("forwards everything once, whatever is cut for other nodes meanwhile", async () => {
    const { socket, receive } = dial("n1");
    await receive("n1");
    network.cut([{ from: "n3", to: "n2" }]);
    network.cut([{ from: "n3", to: "n1" }]);
    socket.write("hello, once");
    await receive("hello, once");
    expect(echo.received).to.equal(`${Buffer.from(handshakeOf("n1")).toString("latin1")}hello, once`);
  });

  it("holds traffic on a cut link, in that direction only, and delivers it when the link resumes", async () => {
    const cut = dial("n1");
    const other = dial("n3");
    await Promise.all([cut.receive("n1"), other.receive("n3")]);
    network.cut([{ from: "n1", to: "n2" }]);
    cut.socket.write("late");
    other.socket.write("in time");
    await other.receive("in time");
    expect(echo.received).to.not.include("late");
    network.heal("resume");
    await cut.receive("late");
  });

  it("makes no connection across a cut until it heals", async () => {
    network.cut([{ from: "n1", to: "n2" }]);
    const cut = dial("n1");
    const other = dial("n3");
    await other.receive("n3");
    expect(cut.read()).to.equal("");
    network.heal("resume");
    await cut.receive("n1");
  });

  it("closes what was cut when it heals by reset, and nothing else", async () => {
    const cut = dial("n1");
    const other = dial("n3");
    await Promise.all([cut.receive("n1"), other.receive("n3")]);
    network.cut([{ from: "n1", to: "n2" }]);
    network.heal("reset");
    await closeOf(cut.socket);
    other.socket.write("still here");
    await other.receive("still here");
  });

  it("closes a connection that sends no handshake", async () => {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    dialers.push(socket);
    socket.resume().write(Buffer.from([0, 0, 0, 1, 0xff]));
    await closeOf(socket);
    expect(echo.received).to.equal("");
  });
});

describe("partitions", () => {
  const first = <T>(from: readonly T[]): T => {
    const [item] = from;
    if (item === undefined) throw new RangeError("nothing to pick from");
    return item;
  };

  it("have eight shapes, all of which leave a majority except a chain of five and silence", () => {
    for (const ids of [
      ["n1", "n2", "n3"],
      ["n1", "n2", "n3", "n4", "n5"],
    ]) {
      const partitions = partitionsOf(ids, "n2", first);
      expect(new Set(partitions.map(({ name }) => name))).to.have.property("size", 8);
      const without = partitions.filter(({ cut }) => !leavesMajority(ids, cut)).map(({ name }) => name);
      const chain = ids.length === 5 ? ["all in a chain"] : [];
      expect(without).to.deep.equal([...chain, "all links cut"]);
    }
  });

  it("cut off the leader in one direction or in both", () => {
    const shapes = new Map(partitionsOf(["n1", "n2", "n3"], "n2", first).map(({ name, cut }) => [name, cut]));
    expect(shapes.get("leader cannot send")).to.deep.equal([
      { from: "n2", to: "n1" },
      { from: "n2", to: "n3" },
    ]);
    expect(shapes.get("leader cannot receive")).to.deep.equal([
      { from: "n1", to: "n2" },
      { from: "n3", to: "n2" },
    ]);
    expect(shapes.get("leader alone")).to.have.length(4);
  });
});
