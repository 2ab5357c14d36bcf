import { once } from "node:events";
import { cp, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { Siblings } from "../../../src/auto/hand-over/siblings.ts";
import type { AutoInstance, Turn } from "../../../src/index.ts";
import { makeCa, makeNodeCertificate } from "../../support/certificates.ts";
import { Instances } from "../../support/cluster/instances.ts";
import { fetchJson } from "../../support/cluster/poll.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

const secret = `balsa-secret-${"ab".repeat(32)}`;

describe("instances of auto", () => {
  let instances: Instances;

  beforeEach(async () => {
    instances = await Instances.create(7);
  });

  afterEach(async () => {
    await instances.close();
  });

  function logged(text: string): Promise<void> {
    return untilTrue(`a line with "${text}"`, () => instances.lines.some((line) => line.includes(text)));
  }

  async function voterAddresses({ client }: AutoInstance): Promise<string[]> {
    const members = await client.members.list();
    return members.flatMap(({ role, httpAddr }) => (role === "voter" ? [httpAddr] : [])).sort();
  }

  async function nodeFilesOf(slot: number): Promise<string[]> {
    const names = [...(await readdir(instances.data(slot))), ...(await readdir(join(instances.data(slot), "auto")))];
    return names.flatMap((name) => /^(?:identity|dropped)/.exec(name) ?? []);
  }

  it("wait for all peers, found a secured cluster, and survive a restart of all at new addresses", async () => {
    const early = instances.startAll([0, 1], { secret });
    await logged(`waiting: 2 of 3 peers answer; ${instances.address(2)} refuses the connection`);
    const first = [await instances.start(2, { secret }), ...(await early)];
    expect(first.map(({ role }) => role)).to.eql(["voter", "voter", "voter"]);
    await first[0]?.client.put("greeting", "hello");
    expect((await fetch(`http://${instances.address(0)}/key/greeting`)).status).to.equal(400);

    await Promise.all(first.map((instance) => instance.close()));
    const peers = instances.addresses(3, 4, 5);
    const moved = [0, 1, 2].map((slot) => instances.start(slot + 3, { secret, peers, data: instances.data(slot) }));
    for (const instance of await Promise.all(moved))
      expect(await instance.client.getText("greeting")).to.equal("hello");
  });

  it("accept what needs the latest cluster version as soon as they are ready", async () => {
    const then = Array.from({ length: 129 }, (_, at) => ({ put: { key: `k${at}`, value: "" } }));
    const writes = [0, 1, 2].map(async (slot) => (await instances.start(slot, { secret })).client.txn({ then }));
    expect((await Promise.all(writes)).map(({ succeeded }) => succeeded)).to.eql([true, true, true]);
  });

  it("end their tasks, which make way, before their node stops", async () => {
    const options = { peers: instances.addresses(0), expect: 1 } as const;
    const first = await instances.start(0, options);
    await first.client.register("api", 1, { ttl: "1h" });
    await new Promise<void>((started) => {
      const run = async ({ signal }: Turn): Promise<void> => {
        started();
        await once(signal, "abort");
        await first.client.put("last", "words");
      };
      first.client.singleton("mailer", run, { ttl: "1h" });
    });
    await first.close();
    const { client } = await instances.start(0, options);
    expect(await client.getText("last")).to.equal("words");
    expect((await client.keysPage({ prefix: "balsa/" })).items).to.eql([]);
  });

  it("replace a voter that comes back with an empty disk, with certificate files", async () => {
    const ca = makeCa();
    const { cert, key } = makeNodeCertificate(ca, "shop");
    const files = { cert, key, ca: ca.cert };
    const options = { tls: files, peerTls: files, tokens: "required" } as const;
    const [old, staying] = await instances.startAll([0, 1, 2], options);
    await old?.client.put("greeting", "hello");
    const before = await staying?.client.members.list();
    await old?.close();
    await logged("stays a member: expect is 3");
    await rm(instances.data(0), { recursive: true });

    const newcomer = await instances.start(0, options);
    expect(newcomer.role).to.equal("voter");
    expect(await newcomer.client.getText("greeting")).to.equal("hello");
    const after = await newcomer.client.members.list();
    expect(after.map(({ httpAddr }) => httpAddr).sort()).to.eql(instances.addresses(0, 1, 2).sort());
    expect(after.filter(({ id }) => before?.some((member) => member.id === id))).to.have.length(2);
  });

  it("hand the cluster to a client when all five voters close at once", async () => {
    const slots = [0, 1, 2, 3, 4, 5];
    const all = await instances.startAll(slots, { peers: instances.addresses(...slots), expect: 1, standbys: 0 });
    const votersOf = (): AutoInstance[] => all.filter(({ role }) => role === "voter");
    await untilTrue("five vote", () => votersOf().length === 5);
    const staying = all.find(({ role }) => role === "client") ?? expect.fail();
    await staying.client.put("greeting", "hello");
    // The last voter needs the client.
    await Promise.all(votersOf().map((voter) => voter.close()));
    expect(instances.lines.filter((line) => line.includes("stays a member"))).to.eql([]);
    expect(await staying.client.getText("greeting")).to.equal("hello");
  });

  it("make the sixth a client, promote it when a voter closes, and take that one back as a client", async () => {
    const slots = [0, 1, 2, 3, 4, 5];
    const peers = (): string[] => instances.addresses(...slots);
    // On a busy machine, the successor's start can outlast the default wait of 20 s.
    const options = { peers, expect: 5, etcd: true, standbys: 0, grace: "60s" } as const;
    const all = await instances.startAll(slots, options);
    const [clientSlot, voterSlot] = [
      all.findIndex(({ role }) => role === "client"),
      all.findIndex(({ role }) => role === "voter"),
    ];
    const [client, voter] = [all[clientSlot] as AutoInstance, all[voterSlot] as AutoInstance];
    expect(all.filter(({ role }) => role === "voter")).to.have.length(5);
    expect(await nodeFilesOf(clientSlot)).to.eql([]);
    const warned = instances.lines.flatMap((line) => /^(\d) warn etcd's port .* stays closed/.exec(line)?.[1] ?? []);
    expect(warned).to.include(String(clientSlot));
    await client.client.put("greeting", "hello");

    await voter.close();
    expect(await nodeFilesOf(voterSlot)).to.eql(["dropped"]);
    await untilTrue("the client votes", () => client.role === "voter");
    expect(await voterAddresses(client)).to.eql(
      instances.addresses(...slots.filter((slot) => slot !== voterSlot)).sort(),
    );

    const returned = await instances.start(voterSlot, options);
    expect(returned.role).to.equal("client");
    expect(await returned.client.getText("greeting")).to.equal("hello");
    expect(await nodeFilesOf(voterSlot)).to.eql(["dropped"]);
    // The voters would wait for a listed client when all instances close.
    slots.splice(voterSlot, 1);
  }).timeout(120_000);

  it("keep the most recent instance as a standby, which takes over without copying again", async () => {
    const slots = [0, 1, 2, 3, 4];
    const options = { peers: () => instances.addresses(...slots), standbys: 1, tickMs: 100 };
    const [voter, staying] = (await instances.startAll(slots, options)) as [AutoInstance, AutoInstance];
    await voter.client.put("greeting", "hello");
    const addressesOf = async (wanted: string): Promise<string[]> =>
      (await staying.client.members.list()).flatMap(({ role, httpAddr }) => (role === wanted ? [httpAddr] : []));

    slots.push(5);
    const standby = await instances.start(5, options);
    expect(standby.role).to.equal("client");
    const copy = await fetch(`http://${instances.address(5)}/key/greeting?level=stale`);
    expect(await copy.text()).to.equal("hello");
    // Relayed messages reach a standby, and come from it.
    const heard: string[] = [];
    const channels = [standby, staying].map(({ client }) => client.channel<string>("news", { durable: false }));
    const subscriptions = await Promise.all(
      channels.map((channel, at) => channel.subscribe((text) => void heard.push(`${text} to ${at}`))),
    );
    await Promise.all(channels.map((channel, at) => channel.publish(`from ${at}`)));
    await untilTrue("both have both messages", () => heard.length >= 4);
    expect(heard).to.have.members(["from 0 to 0", "from 0 to 1", "from 1 to 0", "from 1 to 1"]);
    for (const subscription of subscriptions) await subscription.stop();

    slots.push(6);
    const newest = await instances.start(6, options);
    await until("the older standby has no files", async () => (await nodeFilesOf(5)).length === 0 || undefined);
    expect(await addressesOf("learner")).to.eql([instances.address(6)]);

    await voter.close();
    await untilTrue("the standby votes", () => newest.role === "voter");
    expect(instances.lines.filter((line) => line.startsWith("6 info joining"))).to.have.length(1);
  });

  it("stop on copies of the only voter's directory, and delete nothing", async () => {
    const listed = [0];
    const options = { peers: () => instances.addresses(...listed), expect: 1 } as const;
    await (await instances.start(0, options)).close();
    await cp(instances.data(0), instances.data(1), { recursive: true });
    const original = await instances.start(0, options);

    listed.push(1);
    expect(String(await failureOf(instances.start(1, options)))).to.match(/StartError.*copies of one/);
    await logged(`0 error ${instances.address(1)} runs the node`);
    await untilTrue("the original has stopped", () => original.role === "client");
    expect([await nodeFilesOf(0), await nodeFilesOf(1)]).to.eql([["identity"], ["identity"]]);
  });

  it("keep the voter that the others accept, and refuse its copy", async () => {
    const listed = [0, 1, 2];
    const options = { peers: () => instances.addresses(...listed) };
    const [first] = await instances.startAll(listed, options);
    await first?.close();
    await cp(instances.data(0), instances.data(3), { recursive: true });
    const original = await instances.start(0, options);

    listed.push(3);
    expect(String(await failureOf(instances.start(3, options)))).to.include("The other voters accept that one");
    await original.client.put("greeting", "hello");
    expect(await voterAddresses(original)).to.eql(instances.addresses(0, 1, 2).sort());
  });

  it("rejoin as a newcomer after they were removed, with the same client", async () => {
    const options = { peers: instances.addresses(0, 1), expect: 1 } as const;
    const [one, other] = (await instances.startAll([0, 1], options)) as [AutoInstance, AutoInstance];
    await one.client.put("greeting", "hello");
    const removed = (await one.client.members.list()).find(({ httpAddr }) => httpAddr === instances.address(1));
    await one.client.members.remove(removed?.id ?? "");
    await logged(`${removed?.id} was dropped`);
    await untilTrue("it votes again", () => other.role === "voter");
    expect(await other.client.getText("greeting")).to.equal("hello");
    await until("its old files are removed", async () =>
      (await nodeFilesOf(1)).join() === "identity" ? true : undefined,
    );
    expect((await other.client.members.list()).map(({ id }) => id))
      .to.have.length(2)
      .and.not.include(removed?.id);
  });

  it("join as a new member on a directory from before their node existed", async () => {
    const options = { peers: instances.addresses(0, 1), expect: 1 } as const;
    const { client } = await instances.start(0, { ...options, peers: instances.addresses(0), tokens: "off" });
    const ids = async (): Promise<string[]> => (await client.members.list()).map(({ id }) => id);
    await (await instances.start(1, options)).close();
    await cp(instances.data(1), instances.data(2), { recursive: true });
    await instances.start(1, options);

    // The copy has the same record as a directory that is rolled back, but the voter still runs.
    await instances.start(2, options);
    expect(await ids()).to.have.length(3);
  });

  it("repair a lost identity, and rejoin as a newcomer if they were dropped with damaged files", async () => {
    const options = { peers: instances.addresses(0, 1), expect: 1 } as const;
    const { client } = await instances.start(0, { ...options, peers: instances.addresses(0), tokens: "off" });
    await client.put("greeting", "hello");
    await (await instances.start(1, options)).close();
    const dropped = (await readdir(join(instances.data(1), "auto"))).find((name) => name.startsWith("dropped-"));
    for (const part of ["watermark", "begun"])
      await cp(join(instances.data(1), "auto", dropped ?? "", part), join(instances.data(1), part));

    const returned = await instances.start(1, options);
    await logged("it was restored from the watermark");
    expect(returned.role).to.equal("voter");
    expect(await returned.client.getText("greeting")).to.equal("hello");
  });

  it("rejoin as a newcomer after they lost both the identity and the watermark", async () => {
    const options = { peers: instances.addresses(0, 1), expect: 1 } as const;
    await instances.start(0, { ...options, peers: instances.addresses(0), tokens: "off" });
    await (await instances.start(1, options)).close();
    const auto = join(instances.data(1), "auto");
    const dropped = (await readdir(auto)).find((name) => name.startsWith("dropped-")) ?? "";
    await cp(join(auto, dropped, "log"), join(instances.data(1), "log"), { recursive: true });

    expect((await instances.start(1, options)).role).to.equal("voter");
    await logged("The node's files stay in");
  });

  it("share a directory: one runs the node, and another takes over", async () => {
    const options = { peers: instances.addresses(0), expect: 1, tokens: "off" } as const;
    const both = await instances.startAll([0, 0], options);
    const [follower, owner] = both.toSorted((one, other) => one.role.localeCompare(other.role)) as [
      AutoInstance,
      AutoInstance,
    ];
    expect([follower.role, owner.role]).to.eql(["client", "voter"]);
    await follower.client.put("greeting", "hello");
    expect(String(await failureOf(instances.start(0, { ...options, name: "blog" })))).to.match(/StartError.*"shop"/);

    await owner.close();
    await untilTrue("the other takes over", () => follower.role === "voter");
    expect(await follower.client.getText("greeting")).to.equal("hello");

    const peers = instances.addresses(0, 1, 2);
    expect(String(await failureOf(instances.start(1, { peers })))).to.match(/StartError.*expect 1, not 3/);
  });

  it("leave a shared directory to a newer process while that offers to take over", async () => {
    const options = { peers: instances.addresses(0), expect: 1 } as const;
    const owner = await instances.start(0, options);
    const older = await instances.start(0, options);
    // A real offer would lapse whenever a busy host stalls for a second.
    const real = Object.getOwnPropertyDescriptors(Siblings.prototype);
    let rounds = 0;
    Object.defineProperty(Siblings.prototype, "hasNewerOffer", { get: () => ++rounds > 0 });
    try {
      await owner.close();
      rounds = 0;
      await untilTrue("it passes over the free lock", () => rounds >= 3);
      expect(older.role).to.equal("client");
    } finally {
      Object.defineProperties(Siblings.prototype, real);
    }
    await untilTrue("it takes over", () => older.role === "voter");
  });

  it("warn if they cannot take over a shared directory", async () => {
    const options = { peers: instances.addresses(0), expect: 1 } as const;
    const owner = await instances.start(0, options);
    await instances.start(0, options);
    await writeFile(join(instances.data(0), "auto", "instance.json"), "damaged");
    await owner.close();
    const line = await until("the sibling logs the cause", () =>
      instances.lines.find((each) => each.includes("cannot run the instance")),
    );
    expect(line).to.match(/^0 warn .*instance\.json is damaged/);
  });

  it("raise an alarm when two clusters of one name meet, and keep their data apart", async () => {
    const lists = [instances.addresses(0), instances.addresses(1)];
    const both = await Promise.all(
      [0, 1].map((slot) => instances.start(slot, { expect: 1, peers: async () => lists[slot] ?? [] })),
    );
    await Promise.all(both.map(({ client }, slot) => client.put("owner", String(slot))));
    lists.fill(instances.addresses(0, 1));
    for (const [slot, { client }] of both.entries()) {
      await logged(`${slot} error alarm: 2 clusters have the name "shop"`);
      const { alarms } = await fetchJson(`http://${instances.address(slot)}/status`);
      expect(alarms).to.have.nested.property("[0].kind", "two-clusters");
      expect(await client.getText("owner")).to.equal(String(slot));
    }
  });

  it("serve probes and release the port while they wait, until the signal aborts", async () => {
    const cancellation = new AbortController();
    const options = { peers: instances.addresses(0), expect: 1, found: false, signal: cancellation.signal } as const;
    const waiting = instances.start(0, options);
    await logged("`found: false` forbids creating");
    const statusOf = async (path: string): Promise<number> =>
      (await fetch(`http://${instances.address(0)}${path}`)).status;
    expect(await Promise.all(["/livez", "/readyz", "/key/a"].map(statusOf))).to.eql([200, 503, 503]);
    const reason = new Error("enough");
    cancellation.abort(reason);
    expect(await failureOf(waiting)).to.equal(reason);
    expect(await failureOf(statusOf("/livez"))).to.be.instanceOf(TypeError);
  });
});
