import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Child } from "../../../scripts/stage/child.ts";
import { Instances } from "../../support/cluster/instances.ts";

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../src/cluster/${path}`, import.meta.url).href);

describe("the final backup of an app whose process ends", () => {
  let instances: Instances;
  let directory: string;
  let app: Child | undefined;

  beforeEach(async () => {
    instances = await Instances.create(1);
    directory = join(instances.root, "backups");
  });

  afterEach(async () => {
    app?.process.kill("SIGKILL");
    await app?.exited;
    await instances.close();
  });

  /** The app writes without a pause, prints each acknowledged number, and runs `ending` after the twentieth. */
  function runApp(destination: "directory" | "store", ending: string): Child["exited"] {
    const options = { name: "shop", peers: instances.addresses(0), expect: 1, data: instances.data(0) };
    const path = JSON.stringify(directory);
    const file = join(instances.root, "app.mjs");
    writeFileSync(
      file,
      `import { auto } from ${urlOf("index.js")};
      import { directoryStore } from ${urlOf("auto/backups/destination.js")};
      const backups = { ${destination}: ${destination === "store" ? `directoryStore(${path})` : path}, restore: true };
      const balsa = await auto({ ...${JSON.stringify(options)}, backups });
      setInterval(() => {}, 1000);
      for (let n = 1; await balsa.client.put("count", String(n)).catch(() => null); n++) {
        console.log(n);
        if (n === 20) setImmediate(() => { ${ending} });
      }`,
    );
    app = new Child(process.execPath, [file]);
    return app.exited;
  }

  const midClose = `void balsa.close(); setInterval(() => balsa.role === "client" && process.exit(7), 1)`;
  for (const [title, destination, ending, outcome] of [
    ["process.exit", "directory", "process.exit(7)", 7],
    ["an exit while close() saves it", "directory", midClose, 7],
    ["SIGTERM without a listener", "directory", "process.kill(process.pid)", "SIGTERM"],
    ["SIGTERM without a listener", "store", "process.kill(process.pid)", "SIGTERM"],
  ] as const) {
    it(`reaches a ${destination} on ${title}, with every acknowledged write`, async () => {
      const { stdout, stderr, code } = await runApp(destination, ending);
      expect(app?.process.signalCode ?? code, stderr).to.equal(outcome);
      expect(readdirSync(directory).join(), stderr).to.match(/final-\w+-\w+\.balsa(,|$)/);
      rmSync(instances.data(0), { recursive: true });
      const backups = { directory, restore: true };
      const { client } = await instances.start(0, { peers: instances.addresses(0), expect: 1, backups });
      expect(Number(await client.getText("count"))).to.be.at.least(Number(stdout.trim().split("\n").at(-1)));
    });
  }

  it("cannot reach a store on process.exit, which stderr says", async () => {
    const { stderr, code } = await runApp("store", "process.exit(7)");
    expect(code).to.equal(7);
    expect(stderr).to.match(/no final backup was saved .* Await close\(\)/);
  });
});
