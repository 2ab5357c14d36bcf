import { cp } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { newSecret } from "../../../src/base/tls/secret-credentials.ts";
import { adviceOnMissingNode } from "../../../src/cli/io/advice.ts";
import { findAloneNode } from "../../../src/cli/io/alone-node.ts";
import { type AutoInstance, type AutoOptions, auto } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("the command line in an app's folder", function () {
  this.timeout(60_000);
  const instances: AutoInstance[] = [];
  let cwd = "";

  beforeEach(() => {
    cwd = temporaryDirectory();
  });

  afterEach(async () => {
    for (const instance of instances.splice(0)) await instance.close();
  });

  async function start(name: string, options: Partial<AutoOptions> = {}): Promise<AutoInstance> {
    const instance = await auto({ name, data: join(cwd, ".balsa", name), log: () => undefined, ...options });
    instances.push(instance);
    return instance;
  }

  const find = async () => (await findAloneNode(cwd, {}, [])) ?? expect.fail("no node");

  it("finds the one node that runs, and needs no secret for it", async () => {
    const blog = await start("blog");
    const shop = await start("shop", { secret: newSecret() });
    expect(await find().catch(String)).to.match(/several nodes .* for \.balsa.blog, .* for \.balsa.shop$/);
    await blog.close();
    const node = await find();
    await using client = node.connect({});
    await client.put("greeting", "hello");
    expect(await shop.client.getText("greeting")).to.equal("hello");
    expect(await findAloneNode(cwd, {}, [new URL(node.url).host])).to.equal(undefined);
  });

  it("writes neither to the original of a copied project, nor to a cluster that takes the port", async () => {
    const shop = await start("shop");
    const node = await find();
    const copy = join(cwd, "copy");
    for (const file of ["local-access.json", "auto/instance.json", "auto/owner.json"])
      await cp(join(node.directory, file), join(copy, ".balsa", "shop", file));
    expect(await findAloneNode(copy, {}, [])).to.equal(undefined);
    await shop.close();
    const other = await start("other", { data: join(cwd, "other"), http: new URL(node.url).host });
    await using client = node.connect({});
    expect(await client.put("a", "1").catch(String)).to.include("another cluster");
    expect(await other.client.get("a")).to.equal(undefined);
    expect(await findAloneNode(cwd, {}, [])).to.equal(undefined);
    expect(adviceOnMissingNode(cwd)).to.match(/^is the app running\?/);
    expect(adviceOnMissingNode(join(cwd, "other"))).to.include(`run this command in ${cwd};`);
  });
});
