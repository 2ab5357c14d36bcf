import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { connect as connectSecure } from "node:tls";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { PortTls, TlsMode } from "../../../../src/base/tls/mode.ts";
import { makeCa, makeNodeCertificate } from "../../../support/certificates.ts";
import { FakeNode, memberAt } from "../../../support/server/fake-node.ts";

describe("http: redirects of a cluster that changes to TLS node by node", () => {
  const { cert, key } = makeNodeCertificate(makeCa(), "n1");
  const nodes: FakeNode[] = [];
  const realTimeout = Reflect.get(AbortSignal, "timeout");

  beforeEach(() => {
    // The probe of the leader's port gets its response, however slow the host is.
    AbortSignal.timeout = () => new AbortController().signal;
  });

  afterEach(async () => {
    AbortSignal.timeout = realTimeout;
    for (const node of nodes.splice(0)) await node.stop();
  });

  async function start(mode: TlsMode): Promise<FakeNode> {
    const httpTls: PortTls = mode === "off" ? { mode } : { mode, credentials: { cert, key } };
    const node = await FakeNode.start({ httpTls });
    nodes.push(node);
    return node;
  }

  async function redirectedTo(port: number, isSecure: boolean): Promise<string | undefined> {
    const socket: Socket = isSecure
      ? connectSecure({ port, host: "localhost", rejectUnauthorized: false })
      : connectPlain(port, "127.0.0.1");
    socket.write("GET /key/a?redirect HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const response = String((await once(socket, "data"))[0]);
    socket.destroy();
    return /^HTTP\/1\.1 307 [^]*Location: (\w+):/.exec(response)?.[1];
  }

  describe("use a scheme that the leader accepts", () => {
    let follower: FakeNode;

    beforeEach(async () => {
      follower = await start("both");
    });

    const expected: readonly (readonly [TlsMode, plain: string, secure: string])[] = [
      ["off", "http", "http"],
      ["both", "http", "https"],
      ["required", "https", "https"],
    ];
    for (const [mode, plain, secure] of expected) {
      it(`with TLS ${mode}`, async () => {
        const leader = await start(mode);
        const { members } = follower.configuration;
        follower.configuration = { ...follower.configuration, members: { ...members, n2: memberAt(leader.port) } };
        follower.leaderId = "n2";
        follower.sendLeadership();
        for (let times = 0; times < 2; times++) {
          expect(await redirectedTo(follower.port, false)).equal(plain);
          expect(await redirectedTo(follower.port, true)).equal(secure);
        }
      });
    }
  });
});
