/**
 * @module
 * `balsa status`, `health`, `member add`, `member transfer` and `token whoami`, in this process, against fake nodes.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { runMemberCommand } from "../../../src/cli/admin/member-command.ts";
import { runTokenCommand } from "../../../src/cli/admin/token-command.ts";
import { runDataCommand } from "../../../src/cli/data/data-command.ts";
import { leaderUrlOf } from "../../../src/cli/status/survey.ts";
import { captureOutput } from "../../support/captured-output.ts";
import { type FakeNode, problem, respondJson, startFakeNode, unusedEndpoint } from "../../support/client/fake-node.ts";

const plain = { NO_COLOR: "1" };
const policy = { expect: 3, dropAfterMs: 30_000 };
const mismatch = { kind: "state-mismatch", nodes: ["n1", "n2"], detail: "they differ\u001b[2J" };

describe("the commands that inspect a cluster", () => {
  let nodes: FakeNode[];
  /** The first node leads, and has these alarms. */
  let alarms: object[];
  let unhealthy: string[];
  let errors: Record<string, [status: number, code: string]>;
  let identity: object;
  /** Further fields of each node's status. */
  let extras: object[];
  /** By node: the error that `/cluster/status` has in place of its status. */
  let relayErrors: (object | undefined)[];

  const endpoints = (): string[] => nodes.map(({ endpoint }) => endpoint);
  const addressOf = (index: number): string => new URL(endpoints()[index] ?? "").host;

  function bodyOf(path: string, index: number): object {
    if (path === "/whoami") return identity;
    if (path === "/cluster/status") {
      const reportOf = (at: number) =>
        relayErrors[at] ? { error: relayErrors[at] } : { status: bodyOf("/status", at) };
      return { members: nodes.map((_, at) => ({ id: `n${at + 1}`, ...reportOf(at) })) };
    }
    const members = nodes.map((_, at) => {
      const id = `n${at + 1}`;
      const progress = { matchIndex: 5 + at, healthy: !unhealthy.includes(id) };
      return { id, httpAddr: addressOf(at), role: "voter", leader: at === 0, ...progress };
    });
    const own = { ...(index === 0 ? { role: "leader", alarms } : { role: "follower", alarms: [] }), ...extras[index] };
    const leader = { id: "n1", httpAddr: addressOf(0) };
    return { id: `n${index + 1}`, clusterId: "c", httpAddr: addressOf(index), term: 2, leader, members, ...own };
  }

  beforeEach(async () => {
    [alarms, unhealthy, errors, extras, relayErrors] = [[], [], {}, [], []];
    const start = (index: number): Promise<FakeNode> =>
      startFakeNode(({ path }, response) => {
        const error = errors[path];
        if (error === undefined) respondJson(response, 200, bodyOf(path, index));
        else problem(response, ...error, "not-applied");
      });
    nodes = await Promise.all([0, 1, 2].map(start));
  });

  afterEach(() => Promise.all(nodes.map((node) => node.close())));

  const run = (name: "status" | "health", flags = {}, terminal?: Record<string, string>) =>
    captureOutput(() => runDataCommand(name, [], { endpoints: endpoints(), ...flags }), terminal);

  describe("status", () => {
    it("keeps alarms out of piped stdout", async () => {
      alarms = [mismatch];
      const { result, stdout, stderr } = await run("status", { endpoints: endpoints().slice(0, 1) });
      const fields = "id=n1 role=leader term=2 leader=n1 commitIndex=- appliedIndex=- revision=- version=-";
      expect([result, stdout]).to.deep.equal([0, `${endpoints()[0]} ${fields}\n`]);
      expect(stderr).to.match(
        /^balsa: alarm state-mismatch \(n1, n2\): .*What to do: .*balsa member replace ID\. See \S+symptoms\.md, "An alarm"\n$/,
      );
    });

    it("shows a table and the leader's alarms on a terminal, also if only a follower is named", async () => {
      alarms = [mismatch];
      const { stdout } = await run("status", { endpoints: endpoints().slice(1, 2) }, plain);
      expect(stdout).to.match(/^endpoint +id +role.*\n[- ]+\n\S+ +n2 +follower.*\n\nalarm state-mismatch \(n1, n2\)\n/);
      expect(stdout).to.include("they differ\\u001b[2J\n  What to do: ").and.include('symptoms.md, "An alarm"');
    });

    it("asks the leader only where the members' addresses are known to be valid", () => {
      const urlOf = (endpoint: string, httpAddr: string, leaderAddr: string) =>
        leaderUrlOf({ endpoint: new URL(endpoint), status: { httpAddr, leader: { httpAddr: leaderAddr } } })?.href;
      expect(urlOf("https://a:1", "a:1", "b:1")).to.equal("https://b:1/");
      expect(urlOf("http://localhost:1", "127.0.0.1:1", "127.0.0.1:2")).to.equal("http://127.0.0.1:2/");
      expect(urlOf("http://127.0.0.1:9", "127.0.0.1:1", "127.0.0.1:2"), "a forwarded port").to.equal(undefined);
      expect(urlOf("https://a:1/balsa", "a:1", "b:1"), "a proxy").to.equal(undefined);
      expect(urlOf("http://127.0.0.1:1", "127.0.0.1:1", "b:1"), "plain text").to.equal(undefined);
    });
  });

  describe("health", () => {
    it("is 0 for a healthy cluster, also beside an endpoint that is no member", async () => {
      const captured = await run("health", { endpoints: [...endpoints(), await unusedEndpoint()] });
      expect(captured).to.deep.equal({ result: 0, stdout: "healthy: n1 leads; healthy members: 3 of 3\n", stderr: "" });
    });

    it("notes an even number of voters, and is 0", async () => {
      await nodes.pop()?.close();
      const { result, stderr } = await run("health");
      expect(result).to.equal(0);
      expect(stderr).to.match(/^balsa: 2 voters survive the loss of 0, as 1 does: with one more, .* of 1\n$/);
    });

    it("does not claim what an even number of voters survives while one is down", async () => {
      await nodes.pop()?.close();
      unhealthy = ["n2"];
      expect(await run("health")).to.include({ result: 3, stderr: "" });
    });

    it("is 3 for an alarm that only the leader has", async () => {
      alarms = [mismatch];
      const { result, stdout } = await run("health", { endpoints: endpoints().slice(2), output: "json" });
      expect([result, JSON.parse(stdout).health]).to.deep.equal([3, "degraded"]);
      expect(JSON.parse(stdout).problems[0]).to.deep.include(mismatch);
    });

    it("is 3 for a member that is down, and reports it once", async () => {
      unhealthy = ["n3"];
      expect((await run("health")).stdout).to.match(/^degraded: .* 2 of 3\nmember-down \(n3\): .*\n$/);
      alarms = [{ kind: "voter-unreachable", nodes: ["n3"], detail: "start it" }];
      const { result, stdout } = await run("health");
      expect([result, stdout.split("\n").slice(1)]).to.deep.equal([3, ["voter-unreachable (n3): start it", ""]]);
    });

    it("advises member replace for fixed members, and a new instance under auto", async () => {
      unhealthy = ["n3"];
      expect((await run("health")).stdout).to.include("balsa member replace n3");
      extras = [{ policy }];
      expect((await run("health")).stdout)
        .to.include("start a new instance")
        .and.not.include("balsa member");
    });

    it("is 3 for a member that does not respond, before the leader has noticed", async () => {
      await nodes[2]?.close();
      const { result, stdout } = await run("health");
      expect([result, stdout.includes("member-down (n3)")]).to.deep.equal([3, true]);
    });

    it("is 3 if an endpoint belongs to another cluster", async () => {
      const stranger = await startFakeNode((_, response) => respondJson(response, 200, { clusterId: "other" }));
      const { result, stdout } = await run("health", { endpoints: [...endpoints(), stranger.endpoint] });
      await stranger.close();
      expect([result, stdout.includes("mixed-endpoints")]).to.deep.equal([3, true]);
    });

    it("is 1 without a quorum, although the nodes still name a leader", async () => {
      errors = { "/cluster/endpoints": [503, "NO_LEADER"] };
      const { result, stdout } = await run("health", { timeoutMs: "300" });
      expect(result).to.equal(1);
      expect(stdout).to.match(/^unavailable: .*\nno-quorum: .*slow disks.*balsa recover\n$/);
    });

    it("points to /readyz first while no instance runs a node", async () => {
      const waiting = await startFakeNode((_, response) => problem(response, 503, "NO_LEADER", "not-applied"));
      const { result, stdout } = await run("health", { endpoints: [waiting.endpoint], timeoutMs: "300" });
      await waiting.close();
      expect(result).to.equal(1);
      expect(stdout).to.match(/\nno-quorum: .*still forming, GET \/readyz .* Otherwise, start a majority/);
    });

    it("is 1 if no endpoint responds", async () => {
      const { result, stdout } = await run("health", { endpoints: [await unusedEndpoint()] });
      expect(result).to.equal(1);
      expect(stdout).to.match(/^unavailable: the cluster cannot be reached from here\nunreachable: /);
    });

    it("gives no verdict without permission", async () => {
      errors = { "/cluster/members": [403, "FORBIDDEN"] };
      const { result, stdout, stderr } = await run("health");
      expect([result, stdout, stderr.includes("FORBIDDEN")]).to.deep.equal([1, "", true]);
    });
  });

  describe("certificates and settings", () => {
    for (const port of ["http", "peer"]) {
      it(`reports an expired ${port} certificate, also of a member that is no endpoint`, async () => {
        extras = [{}, { tls: { [port]: { expiresAt: "2020-01-01T00:00:00.000Z" } } }];
        const flags = { endpoints: endpoints().slice(0, 1) };
        const { result, stdout } = await run("health", flags);
        expect(result).to.equal(3);
        expect(stdout).to.match(/\ncertificate-expired \(n2\): .* expired at 2020-01-01.*\n$/);
        expect((await run("status", flags)).stderr).to.include("certificate-expired (n2)");
      });
    }

    it("exits 0 for an expired certificate of a port that also serves clients without TLS", async () => {
      extras = [{ tls: { http: { mode: "both", expiresAt: "2020-01-01T00:00:00.000Z" } } }];
      const { result, stderr } = await run("health");
      expect(result).to.equal(0);
      expect(stderr).to.include("expired at 2020-01-01");
    });

    it("gives notices for an expiring certificate and for reported settings that differ, and exits 0", async () => {
      const expiresAt = "2999-01-01T00:00:00.000Z";
      extras = [
        { settings: { tokens: "off", tickMs: 100, valueBytesMax: 5 }, tls: { peer: { expiresAt, expiring: true } } },
        { settings: { tokens: "required", tickMs: 100 }, tls: { peer: { expiresAt } } },
      ];
      for (const name of ["health", "status"] as const) {
        const { result, stderr } = await run(name);
        expect(result).to.equal(0);
        expect(stderr).to.match(
          /^balsa: the certificate of n1 .* expires at 2999.*\nbalsa: the nodes differ in --tokens: n1 has off, n2 has required\n$/,
        );
      }
    });

    it("is healthy if the other members' statuses cannot be fetched", async () => {
      errors = { "/cluster/status": [404, "ROUTE_NOT_FOUND"] };
      expect(await run("health", { endpoints: endpoints().slice(0, 1) })).to.include({ result: 0, stderr: "" });
    });

    it("names the members whose certificates it has not checked, and exits 0", async () => {
      extras = [{ tls: { http: { expiresAt: "2999-01-01T00:00:00.000Z" } } }];
      relayErrors = [undefined, { kind: "failed", detail: "expired\u001b" }, { kind: "silent", detail: "" }];
      const flags = { endpoints: endpoints().slice(0, 1) };
      for (const name of ["health", "status"] as const) {
        const { result, stderr } = await run(name, flags);
        expect(result).to.equal(0);
        expect(stderr).to.match(/^balsa: .* not checked for expiry: n2 \(expired\\u001b\), n3\n$/);
      }
      expect(await run("health")).to.include({ result: 0, stderr: "" });
      errors = { "/cluster/status": [404, "ROUTE_NOT_FOUND"] };
      expect((await run("health", flags)).stderr).to.match(/ not checked for expiry: n2, n3\n$/);
    });

    it("reports the expired certificate that keeps an endpoint from fetching a member's status", async () => {
      relayErrors = [undefined, { kind: "failed", detail: "certificate has expired" }];
      const flags = { endpoints: endpoints().slice(0, 1) };
      const { result, stdout, stderr } = await run("health", flags);
      expect([result, stderr]).to.deep.equal([3, ""]);
      expect(stdout).to.match(/\ncertificate-expired \(n2\): .* has expired/);
      extras = [{ tls: { http: { mode: "both" } } }];
      expect(await run("health", flags)).to.include({ result: 0 });
    });

    it("does not name a stopped member of a cluster without TLS", async () => {
      relayErrors = [undefined, { kind: "stopped", detail: "" }, { kind: "failed", detail: "it speaks TLS" }];
      const { stderr } = await run("health", { endpoints: endpoints().slice(0, 1) });
      expect(stderr).to.match(/ not checked for expiry: n3 \(it speaks TLS\)\n$/);
    });

    it("prints a voter's TLS error, and does not advise a replacement", async () => {
      const { stdout } = await run("health", { endpoints: [endpoints()[0], `https://${addressOf(1)}`] });
      expect(stdout).to.match(/member-down \(n2\): .*speaks plain HTTP.*do not replace it/);
    });
  });

  describe("member add that times out", () => {
    const addresses = { http: "127.0.0.1:8094", raft: "127.0.0.1:9094" };

    async function add(members: object[]): Promise<string> {
      const node = await startFakeNode(({ method }, response) => {
        if (method === "GET") respondJson(response, 200, { members });
        else problem(response, 504, "TIMEOUT", "unknown");
      });
      const flags = { endpoints: [node.endpoint], timeoutMs: "300", ...addresses };
      const { result, stderr } = await captureOutput(() => runMemberCommand("add", "n4", flags));
      await node.close();
      expect([result, stderr.includes("TIMEOUT")]).to.deep.equal([1, true]);
      return stderr;
    }

    const learner = { id: "n4", httpAddr: addresses.http, raftAddr: addresses.raft, role: "learner" };

    it("says that a listed member is added, and how to start its node", async () => {
      expect(await add([learner])).to.match(/n4 is added\. .* balsa serve --id n4 --http 127.0.0.1:8094/);
    });

    it("does not say so of a member that is not listed at that address", async () => {
      expect(await add([])).to.not.include("is added");
      expect(await add([{ ...learner, raftAddr: "127.0.0.1:9095" }])).to.not.include("is added");
    });
  });

  describe("member replace", () => {
    it("changes nothing under auto, and says what to do", async () => {
      extras = nodes.map(() => ({ policy }));
      const { result, stderr } = await captureOutput(() =>
        runMemberCommand("replace", "n3", { endpoints: endpoints() }),
      );
      expect(result).to.equal(1);
      expect(stderr).to.include("start one with the same settings");
      expect(nodes.flatMap(({ requests }) => requests).filter(({ method }) => method !== "GET")).to.deep.equal([]);
    });
  });

  describe("member transfer", () => {
    async function transfer(id: string): Promise<unknown[]> {
      const { result } = await captureOutput(() => runMemberCommand("transfer", id, { endpoints: endpoints() }));
      const sent = nodes.flatMap(({ requests }) => requests).findLast(({ path }) => path === "/cluster/transfer");
      return [result, sent && JSON.parse(String(sent.body)).to];
    }

    it("goes to the named member, or to the healthy voter with the longest log", async () => {
      expect(await transfer("n2")).to.deep.equal([0, "n2"]);
      expect(await transfer("")).to.deep.equal([0, "n3"]);
      unhealthy = ["n3"];
      expect(await transfer("")).to.deep.equal([0, "n2"]);
    });

    it("fails without another healthy voter", async () => {
      unhealthy = ["n2", "n3"];
      expect(await transfer("")).to.deep.equal([1, undefined]);
    });
  });

  describe("token whoami", () => {
    const whoami = () => captureOutput(() => runTokenCommand("whoami", "", { endpoints: endpoints() }));

    it("prints the token's permissions and expiry", async () => {
      identity = { kind: "token", name: "ci", read: ["a/"], expiresAt: "2030-01-01T00:00:00.000Z", tokens: "required" };
      const fields = 'read="a/" write=- observe=false admin=false expiresAt=2030-01-01T00:00:00.000Z';
      expect(await whoami()).to.include({ result: 0, stdout: `ci ${fields} kind=token tokens=required\n` });
    });

    it("fails without a token only if one is required", async () => {
      identity = { kind: "anonymous", name: null, admin: true, tokens: "off" };
      expect((await whoami()).result).to.equal(0);
      identity = { kind: "anonymous", name: null, admin: false, tokens: "required" };
      const { result, stderr } = await whoami();
      expect([result, stderr.includes("--token-file")]).to.deep.equal([1, true]);
    });
  });
});
